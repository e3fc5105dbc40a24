// Package vaulttest runs Vault servers for tests.
//
// The server is HashiCorp's from conda-forge, which scripts/deps installs.
package vaulttest

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/internal/vaultapi"
)

// rootToken is the token that may do everything.
const rootToken = "root-of-tests"

// Leased makes KV version 1 give each reader a lease with the secret's ttl, as database engines do.
const Leased = "-dev-leased-kv"

// Server is a running server, with everything in memory. Version 2 of the KV engine is at secret, and version 1 at kv.
type Server struct {
	URL string

	t       testing.TB
	flags   []string
	log     string
	process *exec.Cmd
	ended   chan struct{}
}

// Start starts a server that ends with the test. It skips the test if there is no Vault.
func Start(t testing.TB, flags ...string) *Server {
	t.Helper()
	ports := testport.ClaimFor(t, 2) // the second is for other servers of its cluster
	s := &Server{URL: "http://" + ports.Address(), t: t, flags: flags, log: filepath.Join(t.TempDir(), "log")}
	s.Restart()
	t.Cleanup(s.Stop)
	return s
}

// Restart starts the server again after Stop, with empty storage.
func (s *Server) Restart() {
	s.t.Helper()
	path := testenv.Program(s.t, "vault")
	log, err := os.Create(s.log)
	require.NoError(s.t, err)
	defer log.Close()
	s.process = exec.Command(path, append([]string{"server", "-dev", "-dev-no-store-token",
		"-dev-root-token-id", rootToken,
		"-dev-listen-address", s.URL[len("http://"):]}, s.flags...)...)
	s.process.Env = []string{"HOME=" + filepath.Dir(s.log)}
	s.process.Stdout, s.process.Stderr = log, log
	s.process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	s.ended = make(chan struct{})
	started := make(chan error)
	go func(process *exec.Cmd, ended chan struct{}) {
		// A process with Pdeathsig dies with the thread that started it, so hold that thread.
		defer close(ended)
		runtime.LockOSThread()
		defer runtime.UnlockOSThread() // ending the thread would kill the processes that it started earlier
		err := process.Start()
		started <- err
		if err == nil {
			_ = process.Wait() // killed by Stop
		}
	}(s.process, s.ended)
	require.NoError(s.t, <-started)
	s.await()
	s.Write("sys/mounts/kv", map[string]any{"type": "kv", "options": map[string]string{"version": "1"}})
	s.Write("sys/auth/approle", map[string]any{"type": "approle"})
}

// await waits until the server has its engines, and has printed its unseal key.
func (s *Server) await() {
	s.t.Helper()
	for timeout := time.After(time.Minute); ; {
		_, err := s.client().Do(s.t.Context(), http.MethodGet, "sys/mounts/secret", nil)
		if err == nil && s.unsealKey() != "" {
			return
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-s.ended:
			text, _ := os.ReadFile(s.log)
			require.FailNow(s.t, "Vault ended by itself", "%s", text)
		case <-timeout:
			require.FailNow(s.t, "Vault does not respond")
		}
	}
}

// Stop kills the server.
func (s *Server) Stop() {
	_ = s.process.Process.Kill() // fails if it has ended
	<-s.ended
}

func (s *Server) client() *vaultapi.Client {
	return &vaultapi.Client{URL: s.URL, Token: rootToken, HTTP: http.DefaultClient}
}

// Write writes to a path, with all rights, and returns the response.
func (s *Server) Write(path string, body any) *vaultapi.Response {
	s.t.Helper()
	resp, err := s.client().Do(s.t.Context(), http.MethodPost, path, body)
	require.NoError(s.t, err)
	return resp
}

// Do sends a request without a body as root.
func (s *Server) Do(method, path string) *vaultapi.Response {
	s.t.Helper()
	resp, err := s.client().Do(s.t.Context(), method, path, nil)
	require.NoError(s.t, err)
	return resp
}

// Shell runs a script in which the vault command is logged in as root, and returns its standard output.
func (s *Server) Shell(script string, env ...string) string {
	s.t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(s.t.Context(), "bash", "-euc", script)
	cmd.Dir, cmd.Stderr = filepath.Dir(s.log), &stderr
	cmd.Env = append(env, "VAULT_ADDR="+s.URL, "VAULT_TOKEN="+rootToken, "HOME="+cmd.Dir,
		"PATH="+filepath.Dir(s.process.Path)+":"+os.Getenv("PATH"))
	out, err := cmd.Output()
	require.NoError(s.t, err, "%s\n%s", script, &stderr)
	return string(out)
}

// Role creates an AppRole that may read and update everything below paths, and returns its role_id and secret_id.
func (s *Server) Role(name string, ttl, maximum time.Duration, paths ...string) (role, secret string) {
	s.t.Helper()
	var policy bytes.Buffer
	for _, path := range paths {
		fmt.Fprintf(&policy, "path %q { capabilities = [\"read\", \"update\"] }\n", path+"/*")
	}
	s.Write("sys/policies/acl/"+name, map[string]string{"policy": policy.String()})
	s.Write("auth/approle/role/"+name, map[string]string{"token_policies": name,
		"token_ttl": ttl.String(), "token_max_ttl": maximum.String()})
	resp, err := s.client().Do(s.t.Context(), http.MethodGet, "auth/approle/role/"+name+"/role-id", nil)
	require.NoError(s.t, err)
	text := func(a *vaultapi.Response, field string) string { return string(bytes.Trim(a.Data[field], `"`)) }
	return text(resp, "role_id"), text(s.Write("auth/approle/role/"+name+"/secret-id", nil), "secret_id")
}

// Access logs in with a role, like a scheduler for a task.
func (s *Server) Access(role, secret string) (*api.VaultAccess, error) {
	const valid = time.Minute
	token, err := s.client().WrappedLogin(s.t.Context(), "auth/approle/login",
		map[string]string{"role_id": role, "secret_id": secret}, valid)
	return &api.VaultAccess{URL: s.URL, Token: token, Valid: api.Duration(valid)}, err
}

// Seal seals the server until the returned function is called.
func (s *Server) Seal() (unseal func()) {
	s.t.Helper()
	key := s.unsealKey()
	s.Write("sys/seal", nil)
	return func() { s.Write("sys/unseal", map[string]string{"key": key}) }
}

// unsealKey returns the key from the server's output, "" if it is not there yet.
func (s *Server) unsealKey() string {
	s.t.Helper()
	log, err := os.ReadFile(s.log)
	require.NoError(s.t, err)
	_, rest, _ := strings.Cut(string(log), "Unseal Key: ")
	if key, _, ok := strings.Cut(rest, "\n"); ok {
		return key
	}
	return ""
}

// Logins returns how many logins are valid, not counting that of the tests.
func (s *Server) Logins() int {
	s.t.Helper()
	resp, err := s.client().Do(s.t.Context(), "LIST", "auth/token/accessors", nil)
	require.NoError(s.t, err)
	return bytes.Count(resp.Data["keys"], []byte(",")) // one less than the number of tokens, which excludes root's
}
