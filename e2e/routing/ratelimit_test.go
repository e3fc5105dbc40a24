package routing

import (
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// Mesos gives up the first dead agent, and queues each of the others for 20 minutes.
func TestAgentRemovalRateLimit(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	c := e2e.StartCluster(t, "ratelimit", mesostest.Options{Agents: e2e.Agents(4), MasterFlags: []string{
		"--agent_ping_timeout=2secs", "--max_agent_ping_timeouts=5", "--agent_removal_rate_limit=1/20mins",
	}})
	s, err := c.StartScheduler(t.Context(), "ratelimit")
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	job := w.JobName("site")
	w.DeployText("job: " + job + "\nkind: service\ninstances: 4\ncommand: exec sleep 1000\n" +
		"resources: {cpus: 0.05, memory: 16MiB}\nunreachable: {replace_after: 3s}\n")

	var dead []string
	lose := func(how string, fault func(*mesostest.Agent) error) *mesostest.Agent {
		tasks := w.AllTasks(job)
		host := tasks[slices.IndexFunc(tasks, func(t api.Task) bool { return t.Ready })].Host
		agent := c.Real.Agent(host)
		require.NoError(t, fault(agent))
		dead = append(dead, host)
		w.Await(job, "the instances have left a "+how+" agent", func() bool {
			servesOnDead := func(t api.Task) bool { return t.Ready && slices.Contains(dead, t.Host) }
			return !slices.ContainsFunc(w.AllTasks(job), servesOnDead) && w.GetJob(job).Tasks.Ready == 4
		})
		return agent
	}
	freeze := func(a *mesostest.Agent) error { return syscall.Kill(a.PID(), syscall.SIGSTOP) }
	first := lose("frozen", freeze)
	queued := lose("frozen and queued", freeze)
	for _, a := range []*mesostest.Agent{first, queued} {
		require.NoError(t, syscall.Kill(a.PID(), syscall.SIGCONT))
	}
	dead = nil
	w.Await(job, "the returned agents have stopped their replaced tasks", func() bool {
		live, _ := w.LiveTasks(job)
		return len(live) == 4 && w.GetJob(job).Tasks.Unreachable == 0
	})
	lose("disconnected and queued", (*mesostest.Agent).Kill)
}
