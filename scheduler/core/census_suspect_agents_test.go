package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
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

func TestSuspect_NotAfterASharedOutageOfPackedRuns(t *testing.T) {
	c := newBrokenCluster(t, 10)
	c.broken["a0"] = exitsWith1
	for i := range 6 {
		c.startRun(fmt.Sprint("test", i%3), `"retries":1,"restart":{"min":"10s"},"prefer":["host = a0"]`)
		c.pass(300)
	}
	clear(c.broken)
	c.pass(minute)
	for i := range 3 {
		require.NotNil(t, c.core.jobByKey[fmt.Sprint("ci/prod/test", i)].rec.Results.GetLast(), "a retry has succeeded")
	}
	require.Empty(t, c.suspects())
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

// makeSuspect makes an agent suspect for a day.
func (c *brokenCluster) makeSuspect(agent string) {
	c.core.census.known[agent].Suspicion = &record.Suspicion{Until: c.now + 24*60*minute}
	c.core.suspicion.agents[agent] = true
	c.core.placer.SetSuspect(agent, true)
}

func TestBrokenSpareAgent_FailsNoDeploy(t *testing.T) {
	for name, tc := range map[string]struct {
		failure   Update
		isSuspect bool
		update    string
	}{
		"full disk": {hasFullDisk, false, `{"retries":0}`},
		"suspect":   {exitsWith1, true, `{"retries":0}`},
		"in turns":  {hasFullDisk, false, `{"retries":0,"batch":5,"max_unavailable":1}`},
	} {
		t.Run(name, func(t *testing.T) {
			c := newBrokenCluster(t, 6)
			settings := `"instances":5,"limits":{"host":1},"stop":{"drain":"1m"},"update":` + tc.update
			c.submit(c.service(frontend, 1, settings))
			c.pass(minute)
			spare := c.agents[slices.IndexFunc(c.agents, func(a *clusterAgent) bool { return len(a.tasks) == 0 })].name
			c.broken[spare] = tc.failure
			if tc.isSuspect {
				c.makeSuspect(spare)
			}
			c.submit(c.service(frontend, 2, settings))
			c.pass(20 * minute)
			require.Equal(t, deploySucceeded, c.latestOf(frontend).State, c.launches)
		})
	}
}

func TestBrokenSpareAgent_TakesNoServiceDown(t *testing.T) {
	c := newBrokenCluster(t, 2)
	c.submit(c.service(frontend, 10))
	c.pass(minute)
	old := c.ready(frontend)
	c.breakAllBut("", hasFullDisk)
	c.submit(c.service(frontend, 11))
	c.pass(20 * minute)
	require.Equal(t, 1, c.countStillReady(old))
}

func TestRebalance_TowardsABrokenAgentRestartsNothing(t *testing.T) {
	for name, failure := range map[string]Update{"full disk": hasFullDisk, "exit 1": exitsWith1} {
		t.Run(name, func(t *testing.T) {
			c := newBrokenCluster(t, 4)
			c.broken["a0"] = failure
			c.agent("a2").up = false // a0 is alone in its rack
			c.play(c.list())
			c.submit(c.service(frontend, 1, `"instances":2,"spread":"rack"`))
			c.pass(minute)
			serving := c.ready(frontend)
			c.launches = nil
			c.pass(30 * minute)
			require.Contains(t, c.launches, "a0")
			require.Less(t, len(c.launches), 10)
			require.Equal(t, 2, c.countStillReady(serving))
		})
	}
}

func TestSuspect_AttractsNoRebalancing(t *testing.T) {
	c := newBrokenCluster(t, 4)
	c.broken["a0"] = hasFullDisk
	c.makeSuspect("a0")
	c.agent("a2").up = false // a0 is alone in its rack
	c.play(c.list())
	c.submit(c.service(frontend, 1, `"instances":8,"spread":"rack"`))
	c.pass(minute)
	require.Len(t, c.ready(frontend), 8)
	c.launches = nil
	c.pass(60 * minute)
	require.Empty(t, c.launches)
}

func TestSuspect_IsUsedIfOnlyItHasTheArtifact(t *testing.T) {
	c := newBrokenCluster(t, 4)
	c.submit(c.service(frontend, 1,
		`"artifacts":[{"uri":"https://example.com/a.pex","sha256":"`+strings.Repeat("a", 64)+`"}]`))
	c.pass(minute)
	home := c.launches[0]
	c.breakAllBut(home, lacksArtifact)
	c.makeSuspect(home)
	c.crashOn(home)
	c.pass(minute)
	require.Contains(t, c.launches, home)
}
