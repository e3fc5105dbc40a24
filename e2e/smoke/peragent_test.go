package smoke

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

func TestPerAgent_FollowsDrainsDeploysAndAgents(t *testing.T) {
	t.Parallel()
	const first, second = "127.0.0.1", "127.0.0.2"
	three := e2e.Agents(3)
	three[2].Attributes = "logs:off"
	c := e2e.StartCluster(t, "peragent", mesostest.Options{Agents: three})
	s, err := c.StartScheduler(t.Context(), "peragent")
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	job := w.JobName("logs")
	shipper := strings.Replace(e2e.Service, "instances: 2", "per_agent: true\nconstraints: ['logs != off']", 1)
	require.Contains(t, w.Must("deploy", w.JobFile("logs", shipper)), "2 of 2 instances ready")
	before := w.AwaitOnePerHost(job, 2)
	require.Contains(t, w.Must("status", job), "2/2 ready, one per agent")
	require.Contains(t, w.CLI("scale", job, "5").Stderr, "change its constraints")
	resp, err := http.Get(s.URL + "/ui/jobs/" + job)
	require.NoError(t, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Contains(t, string(page), "one instance per matching agent")

	w.Must("agent", "drain", first, "--reason", "new kernel")
	require.NoError(t, s.Restart(t.Context()))
	require.Equal(t, before[second].ID, w.AwaitOnePerHost(job, 1)[second].ID)

	require.Contains(t, w.Must("deploy", w.JobFile("logs", shipper+"labels: {v: two}\n")), "1 of 1 instances ready")
	w.Must("agent", "activate", first)
	after := w.AwaitOnePerHost(job, 2)
	for host, task := range after {
		require.EqualValues(t, 2, task.Deploy)
		require.Equal(t, before[host].Instance, task.Instance)
	}
	if c.Real == nil {
		return // only a real agent can be set up anew
	}
	require.NoError(t, c.Real.Agent(first).Replace())
	w.Await(job, "the new agent has an instance", func() bool {
		return slices.ContainsFunc(w.AllTasks(job), func(task api.Task) bool {
			return task.Ready && task.Host == first && task.Agent != after[first].Agent
		})
	})
	require.Equal(t, after[second].ID, w.AwaitOnePerHost(job, 2)[second].ID)
}
