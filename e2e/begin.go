package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// BeginWithEngine returns the world of a cluster with one agent and its own Docker engine.
func BeginWithEngine(t *testing.T, agent mesostest.AgentOptions, flags ...string) (*World, *dockertest.Engine) {
	t.Helper()
	agent.Docker = dockertest.New(t)
	c := StartCluster(t, "docker", mesostest.Options{Agents: []mesostest.AgentOptions{agent}})
	s, err := c.StartScheduler(t.Context(), "docker", flags...)
	require.NoError(t, err)
	w := NewWorld(t, s.URL)
	w.Cluster = c
	return w, agent.Docker
}

// StartRacks starts a separate cluster with two agents in each of two racks.
func StartRacks(t *testing.T) *World {
	t.Helper()
	t.Parallel()
	four := Agents(4)
	for i := range four {
		four[i].Attributes = fmt.Sprintf("rack:r%d;kernel:v5.10", i/2+1)
		four[i].Resources = "cpus:4;mem:4096;disk:10240"
	}
	s, err := StartCluster(t, "racks", mesostest.Options{Agents: four}).StartScheduler(t.Context(), "racks")
	require.NoError(t, err)
	return NewWorld(t, s.URL)
}

// BeginExecInDocker returns a world whose jobs run in Docker, in an image with a shell and some tools.
func BeginExecInDocker(t *testing.T) *World {
	t.Helper()
	RequireDocker(t)
	w := SharedDocker.Begin(t)
	w.UseCommands("sh cat sleep id tr touch stty tty grep nohup setsid")
	return w
}

// BeginWithoutPublicURL returns a world whose agents can download the executor, but do not reach api.public_url.
func BeginWithoutPublicURL(t *testing.T) *World {
	t.Parallel()
	c := &Cluster{} // never real Mesos, which cannot do this with cgroups v2, nor clusterd without a flag
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	name := program.UniqueName("hidden")
	require.NoError(t, c.startDevcluster(name, mesostest.Options{
		Dir: filepath.Join(Built.Dir, name), Agents: []mesostest.AgentOptions{{Images: CheckImages() == nil}},
	}))
	listen := testport.Address(t)
	s, err := program.Start(Built.Dir, program.UniqueName("hidden"), Built.Perigee, "scheduler",
		"--config", os.DevNull, "--api-listen", listen, "--api-public-url", "http://"+testport.Address(t),
		"--mesos-master", c.Master, "--mesos-failover-timeout", "1m",
		"--journal-url", "file://"+t.TempDir(), "--history-url", "none", "--new-cluster",
		"--executor-url", "http://"+listen+api.ExecutorPath, "--executor-cache-dir", filepath.Join(Built.Dir, "cache"))
	require.NoError(t, err)
	w := NewWorld(t, "http://"+listen)
	t.Cleanup(func() { w.RemoveAll(); require.NoError(t, s.End(w.Ctx, syscall.SIGTERM)) })
	require.NoError(t, AwaitSchedulerReady(w.Ctx, w.URL))
	return w
}

// BeginOwn returns the world of a test with its own scheduler on the shared cluster. Its tasks end with the test.
func BeginOwn(t *testing.T, name string, flags ...string) (*World, *Scheduler) {
	t.Helper()
	t.Parallel()
	return BeginAlone(t, name, flags...)
}

// BeginAlone is BeginOwn for a test that must not run in parallel with others.
func BeginAlone(t *testing.T, name string, flags ...string) (*World, *Scheduler) {
	t.Helper()
	require.NoError(t, Shared.Open())
	s := Shared.OwnScheduler(t, name, flags...)
	return NewWorld(t, s.URL), s
}
