package endpoints

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/render"
)

// TestHAProxy_Map checks that a real HAProxy sends requests to the servers in the map, and picks up
// changes without a reload or a lost request.
func TestHAProxy_Map(t *testing.T) {
	t.Parallel()
	needHAProxy(t)
	examples, err := filepath.Abs("../../examples/haproxy")
	require.NoError(t, err)
	dir := t.TempDir()
	file, admin, front := filepath.Join(dir, "map"), filepath.Join(dir, "admin"), filepath.Join(dir, "front")
	config, err := os.ReadFile(filepath.Join(examples, "map.cfg"))
	require.NoError(t, err)
	text := strings.NewReplacer("/etc/haproxy/checkout.map", file, "/run/haproxy/admin.sock", admin, "bind :80",
		"bind unix@"+front).Replace(string(config))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "cfg"), []byte(text), 0o600))

	first, second := startBackend(t, 0), startBackend(t, 1)
	keeper := Writer{Template: builtin(t, "haproxy-map"), File: file}
	show := func(i ...discovery.Instance) {
		t.Helper()
		require.NoError(t, keeper.Once([]render.Service{httpService("web/prod/checkout", i...)}))
	}
	show()
	for _, command := range []string{"reload " + admin, "load-map " + admin + " " + file} {
		output, err := exec.Command("/bin/sh", "-c", examples+"/"+command).CombinedOutput()
		require.Error(t, err)
		require.Equal(t, "HAProxy does not answer at "+admin+": [Errno 2] No such file or directory. Is it running?\n",
			string(output))
	}
	c := startHAProxy(t, filepath.Join(dir, "cfg"), front)
	get := func() (int, string) {
		t.Helper()
		resp, err := c.Get("http://shop/")
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return resp.StatusCode, string(body)
	}
	code, _ := get()
	require.Equal(t, http.StatusServiceUnavailable, code, "nobody serves")

	keeper.Command, keeper.Output = fmt.Sprintf("%s/load-map %s %s", examples, admin, file), os.Stderr
	show(first, second)
	seen := map[string]int{}
	for range 60 {
		code, body := get()
		require.Equal(t, http.StatusOK, code)
		seen[body]++
	}
	require.Len(t, seen, 2, "both serve")
	show(second)
	for range 20 {
		code, body := get()
		require.Equal(t, http.StatusOK, code)
		require.Equal(t, "instance 1", body, "the first is withdrawn")
	}
}

// TestHAProxy_Servers checks that HAProxy only loses the servers of a host name that does not resolve,
// not its whole configuration.
func TestHAProxy_Servers(t *testing.T) {
	t.Parallel()
	needHAProxy(t)
	dir := t.TempDir()
	file, front := filepath.Join(dir, "cfg"), filepath.Join(dir, "front")
	lost := startBackend(t, 0)
	lost.Host = strings.Repeat("x", 64) + ".example" // too long for a DNS query
	keeper := Writer{Template: builtin(t, "haproxy-servers"), File: filepath.Join(dir, "servers")}
	require.NoError(t, keeper.Once([]render.Service{httpService("web/prod/shop", lost, startBackend(t, 1))}))
	servers, err := os.ReadFile(keeper.File)
	require.NoError(t, err)
	const config = `
defaults
    mode http
    timeout connect 2s
    timeout client 60s
    timeout server 60s
frontend web
    bind unix@%s
    default_backend web_prod_shop_http
%s`
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, config, front, servers), 0o600))
	c := startHAProxy(t, file, front)
	for range 4 {
		resp, err := c.Get("http://shop/")
		require.NoError(t, err)
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, "instance 1", string(body))
	}
}

// Up to 2.4, HAProxy's list of processes has another column before the reloads.
func TestHAProxy_ReloadOfOldVersions(t *testing.T) {
	testenv.Program(t, testenv.Python)
	t.Parallel()
	socket := filepath.Join(t.TempDir(), "master")
	l, err := net.Listen("unix", socket)
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for reloads := 7; ; {
			c, err := l.Accept()
			if err != nil {
				return
			}
			command, _ := io.ReadAll(c)
			switch string(command) {
			case "reload\n":
				reloads++
			case "show proc\n":
				fmt.Fprintf(c, "%-16s%-16s%-16s%-16s%-16s%s\n", "#<PID>", "<type>", "<relative PID>", "<reloads>",
					"<uptime>", "<version>")
				fmt.Fprintf(c, "%-16d%-16s%-16d%-16d%-16s%s\n# workers\n",
					310, "master", 0, reloads, "0d00h02m07s", "2.4.22")
				fmt.Fprintf(c, "%-16d%-16s%-16d%-16d%-16s%s\n# old workers\n",
					355, "worker", 1, 0, "0d00h00m00s", "2.4.22")
				fmt.Fprintf(c, "%-16d%-16s%-16s%-16d%-16s%s\n# programs\n\n",
					311, "worker", "[was: 1]", 1, "0d00h02m07s", "2.4.22")
			}
			c.Close()
		}
	}()
	output, err := exec.Command("../../examples/haproxy/reload", socket).CombinedOutput()
	require.NoError(t, err, string(output))
}

// httpService returns a service with a port http.
func httpService(job string, instances ...discovery.Instance) render.Service {
	return render.NewService(&discovery.Service{Job: job, Ports: []string{"http"}, Instances: instances}, "", 7)
}

func needHAProxy(t *testing.T) {
	t.Helper()
	testenv.Program(t, "haproxy")
	testenv.Program(t, testenv.Python) // for examples/haproxy
}

// startHAProxy starts HAProxy and returns a client for its listener at the socket front.
func startHAProxy(t *testing.T, config, front string) *http.Client {
	t.Helper()
	p := testenv.Command("haproxy", "-db", "-f", config)
	var log bytes.Buffer
	p.Stdout, p.Stderr = &log, &log
	require.NoError(t, p.Start())
	t.Cleanup(func() {
		_ = p.Process.Signal(syscall.SIGTERM)
		_ = p.Wait()
		if t.Failed() {
			t.Log(log.String())
		}
	})
	return awaitSocket(t, front)
}

// unixClient returns a client that connects to a Unix socket.
func unixClient(t *testing.T, socket string) *http.Client {
	c := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

// startBackend starts an HTTP server and returns it as an instance.
func startBackend(t *testing.T, n int) discovery.Instance {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "instance %d", n)
	}))
	t.Cleanup(s.Close)
	host, port, err := net.SplitHostPort(s.Listener.Addr().String())
	require.NoError(t, err)
	number, err := strconv.ParseUint(port, 10, 32)
	require.NoError(t, err)
	return discovery.Instance{
		Instance: n,
		Task:     fmt.Sprint("t-", n),
		Deploy:   1,
		Host:     host,
		Ports:    map[string]uint32{"http": uint32(number)},
		ReadyAt:  time.Unix(1, 0),
	}
}
