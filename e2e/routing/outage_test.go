package routing

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// outage is real Mesos with three agents, which the master gives up on after ten seconds.
type outage struct {
	*e2e.World
	cluster *e2e.Cluster
}

func beginOutage(t *testing.T) outage {
	e2e.RequireRealMesos(t)
	t.Parallel()
	c := e2e.StartCluster(t, "outage", mesostest.Options{
		Agents: e2e.Agents(3), MasterFlags: []string{"--agent_ping_timeout=2secs", "--max_agent_ping_timeouts=5"},
	})
	s, err := c.StartScheduler(t.Context(), "outage", "--stages-production", "test")
	require.NoError(t, err)
	return outage{e2e.NewWorld(t, s.URL), c}
}

// signalAgents suspends or resumes all agents. To the master, that is a network that drops packets.
func (w outage) signalAgents(signal syscall.Signal) {
	for _, a := range w.cluster.Real.Agents {
		require.NoError(w, syscall.Kill(a.PID(), signal))
	}
}

func (w outage) awaitShown(job, command, text string) {
	w.Helper()
	w.Await(job, command+" says "+text, func() bool { return strings.Contains(w.CLI(command, job).Stdout, text) })
}

func TestCutOffMaster(t *testing.T) {
	w := beginOutage(t)
	job := w.JobName("shop")
	w.Must("deploy", "--yes", w.JobFile("shop", e2e.Shop+"unreachable: {replace_after: 3s}\n"))
	before, _ := w.LiveTasks(job)
	url := w.Balance(job)

	w.signalAgents(syscall.SIGSTOP)
	w.Await(job, "all tasks are being replaced", func() bool { return w.GetJob(job).Tasks.Pending == len(before) })
	require.Equal(t, len(before), strings.Count(w.Must("endpoint", "list", job), "(unconfirmed)"))
	require.Contains(t, w.Must("explain", job), "check the network of the Mesos master")
	users := w.StartLoad(url)
	users.AwaitOnly("v1")

	for _, a := range w.cluster.Real.Agents {
		unreachable := w.GetJob(job).Tasks.Unreachable
		require.NoError(t, syscall.Kill(a.PID(), syscall.SIGCONT))
		w.Await(job, "an agent is back", func() bool { return w.GetJob(job).Tasks.Unreachable < unreachable })
	}
	w.AwaitReady(job, len(before))
	users.RequireNoErrors()
	for _, task := range w.AllTasks(job) {
		require.Equal(t, slices.Contains(before, task.ID), task.Ready, "only the first tasks serve: %s", task.ID)
		require.Equal(t, task.Ready, task.Host != "", "no replacement was launched: %s", task.ID)
	}
}

func TestCutOffMaster_KeepsStopFirstTasksWithoutAPlace(t *testing.T) {
	w := beginOutage(t)
	const rest = "1000\ninstances: 3\nlimits: {host: 1}\nunreachable: {replace_after: 3s}\n"
	exclusive, ordinary := w.JobName("exclusive"), w.JobName("ordinary")
	w.Must("deploy", "--yes", w.JobFile("exclusive", sleeper+rest+"update: {stop_first: true}\n"))
	w.Must("deploy", "--yes", w.JobFile("ordinary", sleeper+rest))
	before, _ := w.LiveTasks(exclusive)

	for _, a := range w.cluster.Real.Agents[1:] {
		require.NoError(t, syscall.Kill(a.PID(), syscall.SIGSTOP))
	}
	w.Await(ordinary, "replace_after has passed", func() bool { return w.GetJob(ordinary).Tasks.Pending == 2 })
	require.Equal(t, 2, w.GetJob(exclusive).Tasks.Unreachable)

	w.signalAgents(syscall.SIGCONT)
	w.AwaitReady(exclusive, len(before))
	after, _ := w.LiveTasks(exclusive)
	require.ElementsMatch(t, before, after)
}

func TestPowerCut(t *testing.T) {
	const fillers = 21 // enough for replacements to be slowed down
	w := beginOutage(t)
	job, filler := w.JobName("shop"), w.Team+"/devel/filler"
	w.DeployText(fmt.Sprintf("job: %s\nkind: service\ninstances: %d\ncommand: exec sleep 1000\n"+
		"resources: {cpus: 0.05, memory: 16MiB}\n", filler, fillers))
	w.Must("deploy", "--yes", w.JobFile("shop", e2e.Shop))
	url := w.Balance(job)

	w.signalAgents(syscall.SIGSTOP)
	w.Await(filler, "all tasks are unreachable", func() bool { return w.GetJob(filler).Tasks.Unreachable == fillers })
	poweredOn := time.Now()
	for _, a := range w.cluster.Real.Agents {
		require.NoError(t, a.Reboot())
	}
	w.AwaitReady(job, w.GetJob(job).Instances)
	t.Logf("production is ready %s after the agents' start", time.Since(poweredOn))
	w.StartLoad(url).AwaitOnly("v1")
	w.AwaitReady(filler, fillers)
	require.NotContains(t, w.Must("event", "list", "--type", "task.pending"), "replaced slowly")
}

const sleeper = "job: JOB\nkind: service\nresources: {cpus: 0.1, memory: 16MiB}\ncommand: exec sleep "

func TestSilentPartition_PassesNoDeploy(t *testing.T) {
	w := beginOutage(t)
	job := w.JobName("quiet")
	w.Must("deploy", "--yes", "--detach", w.JobFile("quiet", sleeper+"1000\nready: {after: 6s}\n"))
	w.Await(job, "the task runs", func() bool { return w.GetJob(job).Tasks.Running == 1 })
	w.signalAgents(syscall.SIGSTOP)
	w.Await(job, "the task is unreachable", func() bool { return w.GetJob(job).Tasks.Unreachable == 1 })
	require.Equal(t, api.DeployInProgress, w.GetDeploy(job, 1).State)
	w.signalAgents(syscall.SIGCONT)
	w.AwaitDeployEnd(job, 1, api.DeploySucceeded)
}

func TestWithoutMaster_ViewsSaySinceWhen(t *testing.T) {
	const warning = "not connected to a Mesos master, since "
	w := beginOutage(t)
	job := w.JobName("quiet")
	w.Must("deploy", "--yes", w.JobFile("quiet", sleeper+"1000\n"))
	w.Must("deploy", "--yes", w.JobFile("batch", strings.Replace(sleeper, "service", "batch", 1)+"1000\n"))
	waiter := w.StartCommand("run", w.JobName("batch"), "--wait")
	require.NoError(t, w.cluster.Real.KillMaster())
	w.awaitShown(job, "status", warning)
	w.awaitShown(job, "explain", warning)
	require.Contains(t, w.CLI("job", "list").Stderr, warning)
	w.Await(job, "run --wait warns", func() bool { return strings.Contains(fmt.Sprint(waiter), warning) })
}

func TestDeactivatedAgent_KeepsItsTask(t *testing.T) {
	w := beginOutage(t)
	const settings = "\ninstances: 3\nlimits: {host: 1}\nupdate: {stop_first: true}\n"
	job := w.JobName("single")
	w.Must("deploy", "--yes", w.JobFile("single", sleeper+"1000"+settings))
	for _, task := range w.AllTasks(job) {
		err := w.cluster.Operate(map[string]any{"type": "DEACTIVATE_AGENT",
			"deactivate_agent": map[string]any{"agent_id": map[string]string{"value": task.Agent}}}, nil)
		require.NoError(t, err)
	}
	w.Must("deploy", "--yes", "--detach", w.JobFile("single", sleeper+"2000"+settings))
	w.awaitShown(job, "explain", "keeps its old task")
	require.Equal(t, 3, w.GetJob(job).Tasks.Ready)
}
