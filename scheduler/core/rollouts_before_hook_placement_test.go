package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const withMigration = `"update":{"deadline":"2h","before":{"command":"migrate"}}`

// migrationOf returns the task of a service's unfinished update.before.
func (c *cluster) migrationOf(job string) *task {
	return c.core.jobByKey[api.PartKey(job, api.BeforeTask)].runs.first.task
}

func TestBefore_BorrowsTheQuotaOfItsService(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(SetQuota{Team: "shop", Production: &record.Allowance{Cpus: new(int64(2000))}})
	for _, job := range []string{database, replica} {
		c.must(c.service(job, 0.5, twoOfThem, withMigration))
		require.True(t, c.migrationOf(job).launched(), job)
	}
	const greedy = "shop/prod/greedy"
	c.must(SetQuota{Team: "shop", Production: &record.Allowance{Cpus: new(int64(3000))}})
	c.must(c.service(greedy, 1, `"update":{"before":{"command":"migrate","resources":{"cpus":2,"memory":"1GiB"}}}`))
	require.False(t, c.migrationOf(greedy).launched())
	require.Contains(t, c.migrationOf(greedy).Class().OverBudgetReason(), "borrows from its service")

	done := c.migrationOf(database).rec
	c.end(c.agent(done.Agent), done.Id, MesosFinished)
	c.run(5)
	c.must(StartRuns{Job: done.Job, Runs: make([]NewRun, 1)})
	require.False(t, c.migrationOf(database).launched(), "no deploy waits for this run")
}

func TestBefore_IsPreemptedLast(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 7, onFirst, withMigration))
	c.must(c.service("lab/devel/site", 4, onFirst, twoOfThem))
	running := c.migrationOf(toy)
	for _, job := range []string{database, replica} {
		require.True(t, running.live())
		c.must(c.service(job, 7, onFirst))
		c.run(70)
		require.Len(t, c.ready(job), 1)
	}
	require.False(t, running.live())
}

func TestBefore_OutlastsADrainUntilItsDeadline(t *testing.T) {
	t.Parallel()
	const deadline = 20 * minute
	hold := func(op HoldAgents) func(*storageCluster) {
		op.Hosts, op.DrainTimeout = []string{"a0"}, deadline
		return func(c *storageCluster) { c.submit(op) }
	}
	plan := func(delays ...int64) func(*storageCluster) {
		return func(c *storageCluster) {
			for _, delay := range delays {
				c.maintenance[c.agent("a0")] = placement.Window{From: c.now + delay}
				c.run(1)
			}
		}
	}
	for name, drain := range map[string]func(*storageCluster){
		"drain":                 hold(HoldAgents{Drain: true}),
		"batch":                 hold(HoldAgents{Drain: true, Batch: 1}),
		"decommission":          hold(HoldAgents{Decommission: true}),
		"maintenance":           plan(deadline),
		"postponed maintenance": plan(deadline/2, deadline),
		"advanced maintenance":  plan(2*deadline, deadline),
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.service(database, 1, onFirst, withMigration))
			running := c.migrationOf(database)
			drain(c)
			c.pass(deadline - minute)
			require.Empty(t, running.rec.GetStopReason())
			c.pass(2 * minute)
			require.Contains(t, running.rec.GetStopReason(), "the deadline has passed")
			require.Contains(t, c.core.jobByKey[database].latest().rec.Reason, running.rec.GetStopReason())
		})
	}
}
