package operations

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// beginProbes starts a scheduler, and returns the arguments with which the doctor probes its agents.
func beginProbes(t *testing.T, c *e2e.Cluster) (*e2e.World, []string) {
	s, err := c.StartScheduler(t.Context(), "probes")
	require.NoError(t, err)
	return e2e.NewWorld(t, s.URL),
		append([]string{"doctor", "--probe", "--api-listen", strings.TrimPrefix(s.URL, "http://")}, s.Args[1:]...)
}

// pushShell returns an image that has no other program.
func pushShell(t *testing.T) string {
	name, _ := registrytest.Start(t).Push("shell:1", program.ImageWithCommands(t, "/bin/sh"))
	return name
}

func requireNoProbes(w *e2e.World) {
	w.Helper()
	page, err := w.Jobs(w.Ctx, client.JobFilter{})
	require.NoError(w, err)
	require.Empty(w, page.Items)
	require.Empty(w, w.AllVolumes())
}

func requireProbesWork(w *e2e.World, r e2e.Result, where string) {
	w.Helper()
	for _, name := range []string{"a task", "the memory limit", "a sidecar", "a volume", "exec"} {
		require.Contains(w, r.Stdout, where+": "+name+" works", r.Stderr)
	}
}

func TestProbe_EverythingWorks(t *testing.T) {
	e2e.RequireMemoryLimits(t)
	t.Parallel()
	agent := mesostest.AgentOptions{Images: true}
	w, doctor := beginProbes(t, e2e.ClusterOf(t, agent, agent))
	r := w.CLI(append(doctor, "--probe-image", pushShell(t))...)
	require.Zero(t, r.Code, r.Stdout+r.Stderr)
	require.Contains(t, r.Stdout, "stands for 2 agents")
	requireProbesWork(w, r, "without an image")
	requireProbesWork(w, r, "in an image (mesos)")
	require.Contains(t, r.Stdout, "a sidecar with its own image works")
	require.NotRegexp(t, `\dm0s|\d{5}KiB`, r.Stdout)
	requireNoProbes(w)
}

func TestProbe_WithDocker(t *testing.T) {
	testtier.Require(t, testtier.All)
	e2e.RequireDocker(t)
	t.Parallel()
	require.NoError(t, e2e.SharedDocker.Open())
	w, doctor := beginProbes(t, &e2e.SharedDocker)
	requireProbesWork(w, w.CLI(append(doctor, "--probe-image", pushShell(t))...), "in an image (docker)")
	requireNoProbes(w)
}

func TestProbe_NamesMissingFlags(t *testing.T) {
	t.Parallel()
	w, doctor := beginProbes(t, e2e.ClusterOf(t, e2e.Agents(1)...))
	r := w.CLI(append(doctor, "--probe-image", pushShell(t))...)
	require.Equal(t, 1, r.Code, r.Stdout+r.Stderr)
	require.Regexp(t,
		`memory limit fails: a task with 64MiB used 192MiB.*\n.*cgroups/mem.*--agent_subsystems=cpu,memory`, r.Stdout)
	require.Regexp(t, `runs no images\n.*--image_providers=docker`, r.Stdout)
	require.Contains(t, r.Stdout, "exec works")
	requireNoProbes(w)
}

func TestProbe_CleansUpWhenInterrupted(t *testing.T) {
	t.Parallel()
	w, args := beginProbes(t, e2e.ClusterOf(t, e2e.Agents(1)...))
	doctor := e2e.BoundedCommand(w, e2e.Built.Perigee, args...)
	doctor.Env = program.Environment(w.URL)
	require.NoError(t, doctor.Start())
	require.Eventually(t, func() bool { return len(w.AllVolumes()) > 0 }, e2e.Timeout, 20*time.Millisecond)
	require.NoError(t, doctor.Process.Signal(os.Interrupt))
	require.Error(t, doctor.Wait())
	requireNoProbes(w)
}

func TestProbe_TimesOutOnAFullAgent(t *testing.T) {
	t.Parallel()
	w, doctor := beginProbes(t, e2e.ClusterOf(t, mesostest.AgentOptions{Resources: "cpus:1;mem:80;disk:100"}))
	require.Regexp(t, `failed +probe .*\n.*raise --timeout if the machine needs more than 3s`,
		w.CLI(append(doctor, "--timeout", "3s")...).Stdout)
	requireNoProbes(w)
}
