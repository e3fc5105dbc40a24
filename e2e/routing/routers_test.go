package routing

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// balanceByNginx is like balance, but with nginx.
func balanceByNginx(w *e2e.World, job string) string {
	w.Helper()
	nginxProgram := testenv.Program(w, "nginx")
	dir := w.TempDir()
	address := testport.Address(w)
	config, upstreams := filepath.Join(dir, "nginx.conf"), filepath.Join(dir, "upstreams.conf")
	require.NoError(w,
		os.WriteFile(config, fmt.Appendf(nil, e2e.NginxConfig, dir, nginxServer(w, job, address)), 0o644))
	w.Must("endpoint", "list", job, "--template", "nginx", "--file", upstreams)
	p, err := program.StartDetached(dir, "nginx", exec.Command(nginxProgram, "-p", dir, "-e", "stderr", "-c", config))
	require.NoError(w, err)
	var keeper *program.Lines
	w.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), e2e.Timeout)
		defer cancel()
		require.NoError(w, p.End(ctx, syscall.SIGTERM))
		if w.Failed() {
			w.Logf("nginx wrote:\n%s\nand perigee endpoint list:\n%s", p.Stderr, keeper)
		}
	})
	require.Eventually(w, func() bool {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
		}
		return err == nil
	}, e2e.Timeout, 5*time.Millisecond, "nginx listens")
	keeper = w.StartCommand("endpoint", "list", job, "--port", "http", "--watch", "--template", "nginx", "--file", upstreams,
		"--exec", fmt.Sprintf("kill -HUP %d", p.Cmd.Process.Pid))
	return "http://" + address
}

// startKillableCluster starts a separate cluster with three agents. kill kills one of them.
func startKillableCluster(t *testing.T) (w *e2e.World, kill func(host string)) {
	t.Helper()
	t.Parallel()
	var c *e2e.Cluster
	var killAgent func(index int)
	if mesostest.Enabled() {
		c = e2e.StartCluster(t, "killable", mesostest.Options{
			Agents: e2e.Agents(3), MasterFlags: []string{"--agent_ping_timeout=1secs", "--max_agent_ping_timeouts=5"},
		})
		killAgent = func(index int) { require.NoError(t, c.Real.Agents[index].Kill()) }
	} else {
		c, killAgent = killableDevcluster(t)
	}
	s, err := c.StartScheduler(t.Context(), "killable")
	require.NoError(t, err)
	return e2e.NewWorld(t, s.URL), func(host string) {
		t.Helper()
		var number int
		_, err := fmt.Sscanf(host, "127.0.0.%d", &number)
		require.NoError(t, err)
		killAgent(number - 1)
	}
}

func killableDevcluster(t *testing.T) (own *e2e.Cluster, killAgent func(index int)) {
	t.Helper()
	remote := filepath.Join(e2e.Built.Dir, program.UniqueName("agents"))
	require.NoError(t, program.Build("../..", map[string]string{remote: "./e2e/agents"}))
	args := []string{remote + ".d"}
	for range 3 {
		args = append(args, e2e.WithPorts("cpus:4;mem:4096;disk:10240", testport.ClaimFor(t, 20)))
	}
	c := exec.Command(remote, args...)
	orders, err := c.StdinPipe()
	require.NoError(t, err)
	p, err := program.StartWith(e2e.Built.Dir, filepath.Base(remote), c)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, orders.Close())
		select {
		case <-p.Ended:
		case <-time.After(e2e.Timeout):
			t.Error("the cluster does not end")
			_ = p.Cmd.Process.Kill()
		}
	})
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Timeout)
	defer cancel()
	line, err := p.Stdout.Await(ctx, "agents ")
	require.NoError(t, err)
	agents := strings.Fields(strings.Trim(strings.TrimPrefix(line, "agents "), "[]"))
	line, err = p.Stdout.Await(ctx, "master ")
	require.NoError(t, err)
	own = &e2e.Cluster{Master: strings.TrimPrefix(line, "master ")}
	t.Cleanup(func() { require.NoError(t, own.Close()) })
	return own, func(index int) {
		t.Helper()
		_, err := io.WriteString(orders, agents[index]+"\n")
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(context.Background(), e2e.Timeout)
		defer cancel()
		_, err = p.Stdout.Await(ctx, "killed "+agents[index]+" <nil>")
		require.NoError(t, err)
	}
}

// While users send requests through HAProxy and nginx, a new version is rolled out and an agent is
// killed. No request may be lost.
func TestRouters_LoseNoRequest(t *testing.T) {
	w, kill := startKillableCluster(t)
	job := w.JobName("shop")
	const replaced = "unreachable: {replace_after: 1s}\nspread: host\n"
	w.Must("deploy", w.JobFile("shop", e2e.Shop+replaced))
	users := []*e2e.Load{w.StartLoad(w.Balance(job)), w.StartLoad(balanceByNginx(w, job))}
	for _, u := range users {
		u.AwaitOnly("v1")
	}
	w.Must("deploy", w.JobFile("shop", e2e.ShopVersion("{VERSION: v2}")+replaced))
	for _, u := range users {
		u.AwaitOnly("v2")
	}
	serving, err := w.Endpoints(w.Ctx, job)
	require.NoError(t, err)
	victim := serving.Endpoints[0].Host
	kill(victim)
	w.Await(job, "other agents have taken over", func() bool {
		now, err := w.Endpoints(w.Ctx, job)
		require.NoError(t, err)
		for _, e := range now.Endpoints {
			if e.Host == victim {
				return false
			}
		}
		return len(now.Endpoints) == 4
	})
	for _, u := range users {
		u.AwaitOnly("v2")
		u.RequireNoErrors()
	}
	require.Equal(t, api.DeploySucceeded, w.GetDeploy(job, 2).State)
}

// The backend of a removed service stays, even while nobody watches: nginx rejects a configuration that refers to a
// missing one.
func TestRouters_KeepRemovedBackends(t *testing.T) {
	w := e2e.Begin(t)
	job, upstreams := w.JobName("shop"), filepath.Join(t.TempDir(), "upstreams.conf")
	write := func() (output string) {
		t.Helper()
		r := w.CLI("endpoint", "list", w.Team+"/*/*", job, "--template", "nginx", "--file", upstreams)
		require.Zero(t, r.Code, r.Stderr)
		return r.Stderr
	}
	w.Must("deploy", w.JobFile("shop", e2e.Shop))
	require.Empty(t, write())
	w.Must("job", "remove", job, "--yes")
	w.Await(job, "it is removed", func() bool { return strings.Contains(write(), job+" is gone") })
	text, err := os.ReadFile(upstreams)
	require.NoError(t, err)
	require.Contains(t, string(text),
		"upstream "+strings.ReplaceAll(job, "/", "_")+"_http {\n    server 127.0.0.1:1 down;\n}")
}
