package cli_test

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// world is a real scheduler in fake time, for tests whose output depends on what the API responds. Its agent is
// simulated: tasks run until they are killed.
type world struct {
	*testing.T
	*client.Client
}

// begin starts a world, inside a bubble; change may adjust the scheduler's settings.
func begin(t *testing.T, change ...func(*config.Server)) *world {
	t.Helper()
	bubble.Require(t)
	eventually := func(what string, isMet func() bool) { bubble.Eventually(t, what, isMet) }
	return &world{T: t, Client: startScheduler(t, eventually, change...)}
}

// startScheduler starts a scheduler with a simulated agent, and waits with eventually until it is ready.
func startScheduler(t testing.TB, eventually func(string, func() bool), change ...func(*config.Server)) *client.Client {
	t.Helper()
	dir, quiet := t.TempDir(), slog.New(slog.DiscardHandler)
	cluster, err := devcluster.Open(devcluster.Options{
		Dir: t.TempDir(), Listen: "127.0.0.1:0", Ephemeral: true, AllocationInterval: time.Second, Logger: quiet,
		Agents: []devcluster.AgentOptions{
			{Resources: "cpus:100;mem:100000;disk:100000;ports:[31000-32000]", Simulated: &devcluster.Simulation{}},
		},
	})
	require.NoError(t, err)
	serve(t, cluster.Run)

	c, _, err := config.LoadServer("", nil, nil)
	require.NoError(t, err)
	c.API.Listen, c.Mesos.Master, c.Defaults.User = "127.0.0.1:0", cluster.MasterAddr(), "nobody"
	c.Journal.URL, c.History.URL = "file://"+dir+"/journal", "sqlite://"+dir+"/history.db"
	c.Executor.Path = filepath.Join(dir, "executor")
	require.NoError(t, os.WriteFile(c.Executor.Path, []byte("#!/bin/sh\n"), 0o755))
	for _, apply := range change {
		apply(c)
	}
	urls := make(chan string, 1)
	o := daemon.Options{Config: c, Log: quiet, NewCluster: true, Listening: func(url string) { urls <- url }}
	serve(t, func(ctx context.Context) error { return daemon.Run(ctx, o) })
	eventually("the scheduler listens", func() bool { return len(urls) == 1 })
	scheduler, err := client.New(<-urls, client.WithHTTPClient(http.DefaultClient))
	require.NoError(t, err)
	eventually("the scheduler is ready", func() bool { return scheduler.Ready(t.Context()) == nil })
	return scheduler
}

// serve runs a server until the test ends.
func serve(t testing.TB, run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-ended)
	})
}

type result struct {
	code           int
	stdout, stderr string
}

// run executes a command line, and waits for quiescence.
func (w *world) run(args ...string) result {
	ctx, cancel := context.WithTimeout(w.Context(), bubble.Timeout)
	defer cancel()
	var out, errs bytes.Buffer
	code := cli.Run(ctx, args, cli.Streams{
		In: strings.NewReader(""), Out: &out, Err: &errs, Environ: []string{"PERIGEE_API=" + w.Base()},
	})
	bubble.Wait()
	return result{code, out.String(), errs.String()}
}

// must runs a command that must succeed, and returns its output.
func (w *world) must(args ...string) string {
	w.Helper()
	r := w.run(args...)
	require.Zero(w, r.code, "perigee %v: %s%s", args, r.stdout, r.stderr)
	return r.stdout
}

const service = "job: JOB\nkind: service\ninstances: 4\ncommand: ./serve\nresources: {cpus: 0.05, memory: 64MiB}\n"

// oversized returns a service that fits on no agent, so that its deploy fails at the deadline.
func oversized(text string) string { return strings.Replace(text, "cpus: 0.05", "cpus: 1000", 1) }

// jobFile writes a job file, in which JOB stands for shop/test/NAME.
func (w *world) jobFile(name, text string) string {
	w.Helper()
	return jobFile(w.T, strings.ReplaceAll(text, "JOB", "shop/test/"+name))
}

func (w *world) job(name string) *api.Job {
	w.Helper()
	j, err := w.Job(w.Context(), name)
	require.NoError(w, err)
	return j
}

func (w *world) deploy(job string, number uint32) *api.Deploy {
	w.Helper()
	d, err := w.Deploy(w.Context(), job, number)
	require.NoError(w, err)
	return d
}

// awaitDeployEnd waits until a deploy has ended, and requires the given state.
func (w *world) awaitDeployEnd(job string, number uint32, state api.DeployState) *api.Deploy {
	w.Helper()
	d, err := w.AwaitDeploy(w.Context(), job, number, bubble.Timeout)
	require.NoError(w, err)
	require.Equal(w, state, d.State, d.Reason)
	return d
}
