package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// A burst of runs is spread over all agents. None gets more than it can start in time, however slow it is, and none is
// idle for long while runs are pending.
func TestBurst_NoExecutorWaitsInVain(t *testing.T) {
	t.Parallel()
	const runs = 300
	for _, start := range []int64{10, 100, 500, 2000} {
		t.Run(fmt.Sprint(start, " ms each"), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 2)
			c.core.cfg.MaxPending, c.start = runs, start
			// One agent has capacity for all.
			c.deploy(`{"job":"etl/prod/sum","kind":"batch","resources":{"cpus":0.01,"memory":"10MiB"}}`)
			c.submit(StartRuns{Job: "etl/prod/sum", Runs: make([]NewRun, runs)})
			began := c.now
			for c.core.jobByKey["etl/prod/sum"].live > 0 {
				c.pass(max(start, 100))
				for _, a := range c.agents {
					require.Less(t, a.busy-c.now, int64(minute*2/3), "how long executors wait on %s", a.name)
				}
				require.Less(t, c.now-began, runs*start, "time that one agent would take for all")
			}
			require.Zero(t, c.timeouts)
			require.Less(t, c.now-began, runs*start/int64(len(c.agents))*5/4+1000, "agents were idle")
		})
	}
}

// Short runs take turns on a few executors, and are over sooner than if each started its own. Long
// ones do not wait for each other.
func TestBurst_ShortRunsShareExecutors(t *testing.T) {
	t.Parallel()
	const runs, start = 300, 200
	for _, tt := range []struct {
		lasts, within int64
		least, limit  int
	}{
		{lasts: 20, least: 4, limit: 25, within: 3000},
		{lasts: 5 * minute, least: runs, limit: runs, within: 5*minute + runs*start},
	} {
		t.Run(fmt.Sprint(tt.lasts, " ms each"), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 1)
			c.core.cfg.MaxPending, c.start, c.runTime = runs, start, tt.lasts
			c.deploy(`{"job":"etl/prod/sum","kind":"batch","resources":{"cpus":0.01,"memory":"10MiB"}}`)
			c.submit(StartRuns{Job: "etl/prod/sum", Runs: make([]NewRun, runs)})
			began := c.now
			for c.core.jobByKey["etl/prod/sum"].live > 0 {
				c.pass(100)
				require.Less(t, c.now-began, tt.within)
			}
			require.GreaterOrEqual(t, c.started, tt.least)
			require.LessOrEqual(t, c.started, tt.limit)
		})
	}
}

// A start writes the record of its agent only if it changes the expected time per start.
func TestStarts_WriteOnlyChangedEstimates(t *testing.T) {
	t.Parallel()
	for start, want := range map[int64]bool{10: false, 20_000: true} {
		c := newCluster(t, 1)
		written := 0
		c.seen = func(r Ready) {
			for _, w := range r.Writes {
				if strings.HasPrefix(w.Key, record.AgentKey("")) {
					written++
				}
			}
		}
		c.start = start
		c.deploy(`{"job":"etl/prod/sum","kind":"batch"}`)
		c.submit(StartRuns{Job: "etl/prod/sum", Runs: make([]NewRun, 4)})
		c.pass(3 * minute)
		require.Zero(t, c.core.jobByKey["etl/prod/sum"].live)
		require.Equal(t, want, written > 0, "%d writes of agents, %d ms a start", written, start)
	}
}

// Consecutive runs start immediately on the previous run's executor. Unused resources go back to Mesos.
func TestRuns_InARowStartImmediately(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.start, c.runTime, c.needsRevive = 300, 5, true
	c.deploy(`{"job":"etl/prod/sum","kind":"batch","resources":{"cpus":0.01,"memory":"10MiB"}}`)
	c.submit(StartRuns{Job: "etl/prod/sum", Runs: make([]NewRun, 1)})
	c.pass(1000)
	for i := range 20 {
		first, atOnce := true, false
		c.seen = func(r Ready) {
			if first {
				atOnce = slices.ContainsFunc(r.Calls, func(c Call) bool { _, ok := c.(Accept); return ok })
			}
			first = false
		}
		c.submit(StartRuns{Job: "etl/prod/sum", Runs: make([]NewRun, 1)})
		require.True(t, atOnce, "run %d waited for an offer", i)
		c.seen = nil
		c.pass(200)
	}
	require.Equal(t, 1, c.started)
	c.pass(holdIdle)
	require.Zero(t, c.core.placer.NumOffers(), "offers are held without need")
}

// When a fifth of the agents are gone at once, the runs that were there start again elsewhere, soon and without using a
// retry.
func TestBurst_SurvivesLostAgents(t *testing.T) {
	t.Parallel()
	const runs, lasts = 300, 5000
	c := newCluster(t, 10)
	c.core.cfg.MaxPending, c.start, c.runTime = runs, 100, lasts
	c.deploy(`{"job":"ci/prod/test","kind":"batch","resources":{"cpus":0.99,"memory":"10MiB"}}`)
	c.submit(StartRuns{Job: "ci/prod/test", Runs: make([]NewRun, runs)})
	c.pass(3000)
	lost := 0
	for _, a := range c.agents {
		if a.rack == "r1" || a.rack == "r2" {
			lost += len(a.tasks)
		}
	}
	require.Greater(t, lost, runs/10)
	c.rack("r1", false)
	c.rack("r2", false)
	began := c.now
	for c.core.jobByKey["ci/prod/test"].live > 0 {
		c.pass(100)
		require.Less(t, c.now-began, int64(minute), "runs still wait")
	}
	attempts := 0
	for _, r := range c.core.retention.runs.all {
		require.Equal(t, runSucceeded, r.rec.State)
		require.Zero(t, r.rec.Failures)
		attempts += int(r.rec.Attempts)
	}
	require.Equal(t, runs+lost, attempts)
}

// If other frameworks use an agent's free resources, core sends one REVIVE for each run that ends, not a stream of
// them.
func TestRuns_ReviveOnceForTheNextOffer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.start, c.runTime, c.needsRevive = 300, 5, true
	c.deploy(`{"job":"etl/prod/sum","kind":"batch","resources":{"cpus":0.01,"memory":"10MiB"}}`)
	c.submit(StartRuns{Job: "etl/prod/sum", Runs: make([]NewRun, 1)})
	for _, a := range c.agents {
		a.cpus = 0
	}
	revives := 0
	c.seen = func(r Ready) {
		for _, call := range r.Calls {
			if _, ok := call.(Revive); ok {
				revives++
			}
		}
	}
	c.pass(minute)
	require.Equal(t, 1, revives)
}
