package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// recordQueries returns the number of explicit queries for each task from now on.
func (c *cluster) recordQueries() map[string]int {
	queries := map[string]int{}
	c.seen = func(r Ready) {
		for _, call := range r.Calls {
			if reconcile, ok := call.(Reconcile); ok {
				for _, t := range reconcile.Tasks {
					queries[t.Task]++
				}
			}
		}
	}
	return queries
}

func TestUnreachableTasks_AreQueriedEachMinute(t *testing.T) {
	c := newCluster(t, 2)
	c.submit(c.service(frontend, 1, `"unreachable":{"never":true}`))
	c.pass(minute)
	task := c.ready(frontend)[0]
	c.cutOff(c.agent(task.Agent).rack, true)
	c.pass(1000)
	queries := c.recordQueries()
	c.pass(3 * minute)
	require.InDelta(t, 3, queries[task.Id], 1)
}

func TestTasksOfARemovedAgent_AreQueriedIfMesosHasNotReportedThem(t *testing.T) {
	c := newCluster(t, 2)
	c.submit(c.service(frontend, 1))
	c.pass(minute)
	task, queries := c.ready(frontend)[0], c.recordQueries()
	c.play(AgentRemoved{Agent: task.Agent})
	require.Equal(t, map[string]int{task.Id: 1}, queries)
}
