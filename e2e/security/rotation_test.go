package security

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
)

// The old CA is removed at once, so the running task learns of the new one when it no longer trusts the scheduler.
func TestTLS_TasksFollowANewCA(t *testing.T) {
	t.Parallel()
	// With a download over HTTP, the agents' trust store need not change.
	programs := httptest.NewServer(http.FileServer(http.Dir(filepath.Dir(e2e.Built.Perigee))))
	t.Cleanup(programs.Close)
	g := e2e.StartSecureCluster(t, 1,
		newIssuerSite(t).flags("--identity-ttl", "1m", "--executor-url", programs.URL+"/perigee-executor")...)
	s := g.Schedulers[0]
	line, err := s.Stderr.Await(g.Ctx, "there is no token yet")
	require.NoError(t, err)
	admin := g.Must(s, "", "token", "init", "--code", e2e.InitCode.FindStringSubmatch(line)[1])
	job := filepath.Join(t.TempDir(), "site.yaml")
	require.NoError(t, os.WriteFile(job, []byte(`
job: web/devel/site
kind: service
command: exec sleep 1000
identity: {api: true}
ready: {after: 100ms}
resources: {cpus: 0.1, memory: 64MiB}
`), 0o600))
	g.Must(s, admin, "deploy", job)

	next := tlstest.NewAuthority(t, t.TempDir())
	ca, err := os.ReadFile(next.File)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(g.Authority.File, ca, 0o644))
	next.Issue(filepath.Join(g.Dir, "cert-0.pem"), filepath.Join(g.Dir, "key-0.pem"))
	require.NoError(t, e2e.AwaitSchedulerReady(g.Ctx, s.URL, client.WithAuthorities(next.Pool)))

	readFile := func(variable string) string {
		return g.Must(s, admin, "exec", "web/devel/site/0", "--", "sh", "-c", "cat $"+variable)
	}
	require.Equal(t, strings.TrimSpace(string(ca)), readFile("PERIGEE_CA"))
	token := readFile("PERIGEE_TOKEN_FILE")
	g.Must(s, admin, "scale", "web/devel/site", "2")
	require.Eventually(t, func() bool {
		return strings.Contains(g.Must(s, admin, "status", "web/devel/site"), "2/2 ready")
	}, e2e.Timeout, time.Second, "a new task gets its identity")
	require.Eventually(t, func() bool { return readFile("PERIGEE_TOKEN_FILE") != token },
		e2e.Timeout, time.Second, "the old task renews its token")
	require.NotContains(t, s.Stderr.String(), "exec falls back")
	require.NotContains(t, g.Must(s, admin, "job", "list", "--attention"), "web/devel/site")
}
