package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// runJobs runs three jobs several times each.
func (c *brokenCluster) runJobs(times int) {
	for i := range 3 * times {
		c.startRun(fmt.Sprint("test", i%3), `"retries":5,"isolation":"fresh"`)
		c.pass(12_000)
	}
}

func (c *brokenCluster) suspects() (agents []string) {
	for _, a := range c.agents {
		if c.core.census.known[a.name].GetSuspicion() != nil {
			agents = append(agents, a.name)
		}
	}
	return agents
}

func newClusterWithSuspect(t *testing.T) *brokenCluster {
	c := newBrokenCluster(t, 4)
	c.broken["a0"] = exitsWith1
	c.runJobs(3)
	require.Equal(t, []string{"a0"}, c.suspects())
	return c
}

func TestSuspect_IsAvoidedAcrossAFailoverAndExpires(t *testing.T) {
	c := newClusterWithSuspect(t)
	c.do("fail over")
	c.play(c.list())
	c.runJobs(1)
	require.NotContains(t, c.launches, "a0")
	c.pass(10 * minute)
	require.NotEmpty(t, c.suspects())
	c.pass(5 * minute)
	require.Empty(t, c.suspects())
}

func TestSuspect_IsALastResortAndRecoversWithSuccesses(t *testing.T) {
	c := newClusterWithSuspect(t)
	clear(c.broken)
	for range 5 {
		require.NotEmpty(t, c.suspects())
		c.startRun("pinned", `"constraints":["host = a0"]`)
		c.pass(10_000)
	}
	require.Empty(t, c.suspects())
}

func TestSuspect_ReturnsAfterOneMoreFailure(t *testing.T) {
	c := newClusterWithSuspect(t)
	c.pass(suspectFor)
	require.Empty(t, c.suspects())
	c.startRun("test0", `"retries":5,"isolation":"fresh"`)
	c.pass(1000)
	require.Equal(t, []string{"a0"}, c.suspects())
}

func TestSuspect_AtMostATenthOfTheAgents(t *testing.T) {
	c := newBrokenCluster(t, 20)
	for _, name := range []string{"a0", "a1", "a2"} {
		c.broken[name] = exitsWith1
		c.runJobs(4)
	}
	require.Len(t, c.suspects(), 2)
	c.rack("r10", false)
	c.pass(1000)
	require.Len(t, c.suspects(), 1)
}
