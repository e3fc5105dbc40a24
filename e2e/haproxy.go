package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// haproxyConfig is the configuration without the backend. HAProxy inherits its listener, so that it can
// use any free port and keeps it when it reloads.
const haproxyConfig = `
global
    maxconn 500
    hard-stop-after 30s
    log stdout format raw local0
defaults
    log global
    mode http
    option httplog
    option dontlog-normal
    timeout connect 5s
    timeout client 60s
    timeout server 60s
    retries 3
    option redispatch
    option idle-close-on-response
frontend shop
    bind fd@3
    default_backend %s
`

// Balance starts HAProxy in front of a job with ready instances, and returns its URL. `perigee endpoint list
// --watch` writes the list of servers.
func (w *World) Balance(job string) string {
	w.Helper()
	backends := filepath.Join(w.TempDir(), "backends.cfg")
	w.Must("endpoint", "list", job, "--template", "haproxy-servers", "--file", backends)
	url, reload := w.StartHAProxy(job, backends)
	keeper := w.StartCommand("endpoint", "list", job, "--watch", "--template", "haproxy-servers", "--file", backends,
		"--exec", strings.Join(reload, " "))
	w.Cleanup(func() {
		if w.Failed() {
			w.Logf("perigee endpoint list wrote:\n%s", keeper)
		}
	})
	return url
}

// StartHAProxy starts HAProxy in front of a job whose servers are in a file, and returns its URL and the command
// that reloads it.
func (w *World) StartHAProxy(job, backends string) (url string, reload []string) {
	w.Helper()
	testenv.Program(w, testenv.Python) // for examples/haproxy/reload
	haproxyProgram := testenv.Program(w, "haproxy")
	dir := w.TempDir()
	config := filepath.Join(dir, "haproxy.cfg")
	require.NoError(w, os.WriteFile(config, fmt.Appendf(nil, haproxyConfig, Backend(job)), 0o644))

	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(w, err)
	f, err := l.(*net.TCPListener).File()
	require.NoError(w, err)
	master := filepath.Join(dir, "master.sock")
	c := exec.Command(haproxyProgram, "-W", "-S", master, "-f", config, "-f", backends)
	c.ExtraFiles = []*os.File{f}
	p, err := program.StartDetached(dir, "haproxy", c)
	require.NoError(w, err)
	require.NoError(w, f.Close())
	require.NoError(w, l.Close())
	w.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), Timeout)
		defer cancel()
		require.NoError(w, p.End(ctx, syscall.SIGTERM))
		if w.Failed() {
			w.Logf("HAProxy wrote:\n%s%s", p.Stdout, p.Stderr)
		}
	})
	return "http://" + l.Addr().String(), []string{filepath.Join(Built.Examples, "haproxy/reload"), master}
}

// Backend returns the name that routers have for a job's port http.
func Backend(job string) string { return strings.ReplaceAll(job, "/", "_") + "_http" }
