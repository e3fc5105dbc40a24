package routing

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// faultSwitch lets a server fail.
type faultSwitch struct {
	fault  func(w http.ResponseWriter, r *http.Request, repaired <-chan struct{})
	isDown atomic.Bool
	// repaired ends with the outage.
	repaired context.Context
}

func refuse(w http.ResponseWriter, _ *http.Request, _ <-chan struct{}) {
	http.Error(w, "{}", http.StatusServiceUnavailable)
}

func hang(_ http.ResponseWriter, r *http.Request, repaired <-chan struct{}) {
	select {
	case <-r.Context().Done():
	case <-repaired:
	}
	panic(http.ErrAbortHandler)
}

func (s *faultSwitch) wrap(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s.isDown.Load() && s.repaired.Err() == nil {
			s.fault(w, r, s.repaired.Done())
		} else {
			next(w, r)
		}
	}
}

func (s *faultSwitch) serve(t *testing.T, handler http.HandlerFunc) (url string) {
	server := httptest.NewServer(s.wrap(handler))
	t.Cleanup(server.Close)
	return server.URL
}

// These start a system, and return the scheduler's flags and the lines of a job file that use it.

func startOutputStore(t *testing.T, s *faultSwitch) (flags []string, spec string) {
	url := s.serve(t, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })
	return []string{"--outputs-url", url + "/logs", "--outputs-logs"}, readyAfter
}

func startVault(t *testing.T, s *faultSwitch) (flags []string, spec string) {
	url := s.serve(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"wrap_info": {"token": "wrapped"}, "data": {"key": "from-vault"},
			"auth": {"client_token": "token", "lease_duration": 3600, "renewable": true}}`)
	})
	logins, key := filepath.Join(t.TempDir(), "logins"), filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(logins, []byte(outageTeam+": {role_id: role, secret_id: secret}"), 0o600))
	require.NoError(t, e2e.BoundedCommand(t, e2e.Built.Perigee, "secret", "key", key).Run())
	return []string{"--secrets-vault-url", url, "--secrets-vault-logins", logins, "--secrets-key", key},
		readyAfter + "secrets: {KEY: 'vault:kv/shop#key'}\n"
}

func startBalancerAPI(t *testing.T, s *faultSwitch) (flags []string, spec string) {
	routes := http.NewServeMux()
	routes.HandleFunc("/", startBalancer(t).serveAPI)
	routes.HandleFunc("/state", http.NotFound) // it can list only one service
	return []string{"--balancer-url", s.serve(t, routes.ServeHTTP) + "/request?authkey=key"},
		readyAfter + "ports: [http]\nbalancer: {groups: [test], path: /NAME, timeout: 4s}\n"
}

func startRegistry(t *testing.T, s *faultSwitch) (flags []string, spec string) {
	e2e.RequireImages(t)
	r := registrytest.Start(t)
	name, digest := r.Push("tools:1", e2e.ImageWithShell(t))
	r.Intercept(s.wrap(r.Forward))
	return nil, readyAfter + "image: " + name + "@" + digest + "\n"
}

func startArtifactServer(t *testing.T, s *faultSwitch) (flags []string, spec string) {
	url := s.serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, t.Name()) })
	return nil, readyAfter + fmt.Sprintf("artifacts: [{uri: %s/file, sha256: %x}]\n", url, sha256.Sum256([]byte(t.Name())))
}

// startDatabase starts a server that all readiness checks query.
func startDatabase(t *testing.T, s *faultSwitch) (flags []string, spec string) {
	url := s.serve(t, func(http.ResponseWriter, *http.Request) {})
	socket := strings.NewReplacer("http://", "/dev/tcp/", ":", "/").Replace(url)
	check := `bash -c 'exec <>` + socket + `; printf "GET / HTTP/1.0\r\n\r\n" >&0; read _ status _; test $status = 200'`
	return nil, fmt.Sprintf("ready: {command: %q, after: 2s, interval: 2s, timeout: 2s, failures: 2}\n", check)
}
