package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// overtakenInQuota returns a cluster whose team has 8 CPUs, and a pending run that small ones have just overtaken.
func overtakenInQuota(t *testing.T) (c *cluster, large *run) {
	t.Parallel()
	c = newSizedCluster(t, 2)
	c.do("quota ci production=8")
	c.addSmallRuns(15)
	c.submit(StartRuns{Job: sizedJob, Runs: []NewRun{{Resources: &api.RunResources{CPUs: new(7.0)}}}})
	return c, c.core.jobByKey[sizedJob].runs.last
}

// addSmallRuns starts a run of one CPU each second, which is more than the quota lets finish.
func (c *cluster) addSmallRuns(seconds int) {
	for range seconds {
		c.submit(StartRuns{Job: sizedJob, Runs: make([]NewRun, 1)})
		c.pass(1000)
	}
}

func TestQuotaHold_LetsALargeRunStart(t *testing.T) {
	c, large := overtakenInQuota(t)
	explained := false
	for range 60 {
		c.addSmallRuns(1)
		small := c.core.jobByKey[sizedJob].runs.last.task
		explained = explained || c.core.offers.explainTask(small) == "the rest of the quota of team ci in production "+
			"is kept for a run that has waited longer, and needs 7 CPUs, 1GiB memory"
	}
	require.Equal(t, runSucceeded, large.rec.State)
	require.True(t, explained)
	c.finishRuns()
}

func TestQuotaHold_EndsWithItsRun(t *testing.T) {
	c, large := overtakenInQuota(t)
	for start := c.now; c.core.budgetOf(large.job).Running.CPUs > 4000; {
		require.Less(t, c.now-start, int64(minute))
		c.addSmallRuns(1)
	}
	c.submit(CancelRun{Job: sizedJob, Run: large.rec.Id})
	c.addSmallRuns(2)
	require.EqualValues(t, 8000, c.core.budgetOf(large.job).Running.CPUs)
}

func TestQuotaHold_NotForARunThatFitsOnNoAgent(t *testing.T) {
	t.Parallel()
	c := newSizedCluster(t, 2)
	c.do("quota ci production=8")
	c.addSmallRuns(15)
	c.deploy(`{"job":"ci/prod/nowhere","kind":"batch","constraints":["rack = none"],"resources":{"cpus":7,"memory":"1GiB"}}`)
	c.submit(StartRuns{Job: "ci/prod/nowhere", Runs: make([]NewRun, 1)})
	for range 60 {
		c.addSmallRuns(1)
		require.GreaterOrEqual(t, c.core.budgetOf(c.core.jobByKey[sizedJob]).Running.CPUs, int64(7000))
	}
}

// The large run has to wait for a long one in any case.
func TestQuotaHold_IsBackfilled(t *testing.T) {
	t.Parallel()
	c := newSizedCluster(t, 2)
	c.do("quota ci production=8")
	c.deploy(`{"job":"ci/prod/long","kind":"batch","resources":{"cpus":2,"memory":"1GiB"}}`)
	c.runTime = 60 * minute
	c.submit(StartRuns{Job: "ci/prod/long", Runs: make([]NewRun, 1)})
	c.pass(10 * minute)
	c.runTime = 10_000
	c.addSmallRuns(15)
	c.submit(StartRuns{Job: sizedJob, Runs: []NewRun{{Resources: &api.RunResources{CPUs: new(7.0)}}}})
	large := c.core.jobByKey[sizedJob].runs.last
	c.addSmallRuns(90)
	require.Contains(t, c.core.offers.explainTask(large.task), "the quota is kept for it")
	budget := c.core.Observe().Budgets[BudgetKey{"ci", true}]
	require.GreaterOrEqual(t, budget.Running.CPUs, int64(7000))
	require.EqualValues(t, 7000, budget.Held.CPUs)
}
