package core

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	stopsFirst = `"update":{"stop_first":true}`
	canary     = `"update":{"strategy":"canary","steps":[{"instances":1,"bake":"1h"}]}`
	quorum     = withData + `,"instances":3,"limits":{"host":1},"availability":{"min":2}`
)

func TestStopFirst_KeepsATaskWhoseReplacementCannotStart(t *testing.T) {
	t.Parallel()
	const pair = withData + `,"instances":2,` + onFirst
	for _, test := range []struct {
		before, after string
		cpus          float64
		want          string
	}{
		{stopsFirst, stopsFirst, 500, "its new task could not start: insufficient cpus on"},
		{`"per_agent":true`, `"per_agent":true`, 500, "its new task could not start: insufficient cpus on a0"},
		{withData, withData + "," + strings.ReplaceAll(fixedPort, "31432", "5432"), 1, "needs 5432 among the ports"},
		{withData + "," + onFirst, withData + "," + fixedPort, 1, "has assigned 31432 to " + replica},
		{onFirst, onFirst + `,"volumes":[` + dataOf("95GiB") + "]", 1,
			"its new task could not start: insufficient disk on a0"},
		{pair, pair + `,"limits":{"host":1}`, 1, "at most 1 per host"},
		{pair, pair + `,"apart":{"` + replica + `":"host"}`, 1, "must not be on the same host"},
	} {
		t.Run(test.want, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.service(replica, 1, withData, fixedPort, onFirst))
			c.must(c.service(database, 1, test.before))
			serving := c.ready(database)
			c.must(c.service(database, test.cpus, test.after))
			require.Contains(t, c.jobRecord(database).Wait.Describe(), test.want)
			c.run(600)
			require.Equal(t, serving, c.ready(database))
			require.Equal(t, deployRolledBack, c.core.jobByKey[database].latest().rec.State)
			require.Empty(t, c.jobRecord(database).Wait.Describe())
		})
	}
}

func TestStopFirst_CountsFreeCapacityOnce(t *testing.T) {
	c, fields := parallelCluster(t, 1), `"instances":4,"update":{"stop_first":true,"batch":"100%"},`+onFirst
	c.must(c.service(database, 3, fields))
	c.must(c.service(database, 6, fields))
	require.Len(t, c.ready(database), 4)
	require.EqualValues(t, 2, c.ready(database)[0].Deploy)
}

func TestStopFirst_ARestartWaitsForAnAgent(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, stopsFirst, onFirst))
	old := c.ready(database)[0].Id
	c.must(HoldAgents{Hosts: []string{"a0"}})
	c.must(RestartInstance{Job: database})
	require.Equal(t, old, c.ready(database)[0].Id)
	c.must(ReleaseAgents{Hosts: []string{"a0"}})
	require.NotEqual(t, old, c.ready(database)[0].Id)
}

// watchAvailability returns the fewest serving instances of the database from now on.
func (c *storageCluster) watchAvailability() *int {
	fewest := len(c.ready(database))
	c.seen = func(Ready) { fewest = min(fewest, len(c.ready(database))) }
	return &fewest
}

func (c *storageCluster) crash(t *record.Task) {
	c.end(c.agent(t.Agent), t.Id, MesosFailed)
	c.run(20)
}

func TestStopFirst_ABrokenInstanceIsReplacedFirst(t *testing.T) {
	c := parallelCluster(t, 2)
	c.must(c.service(database, 1, quorum))
	c.fails = func(deploy uint32) bool { return deploy == 1 }
	c.crash(c.ready(database)[2])
	fewest := c.watchAvailability()
	c.submit(c.service(database, 2, quorum))
	c.run(30)
	require.Equal(t, deploySucceeded, c.core.jobByKey[database].latest().rec.State)
	require.Equal(t, 2, *fewest)
}

func TestStopFirst_ACancelledCanaryReturnsInSteps(t *testing.T) {
	const fields = `"instances":4,"update":{"stop_first":true,"strategy":"canary",` +
		`"steps":[{"instances":1},{"instances":3},{"instances":4,"bake":"1h"}]}`
	c := parallelCluster(t, 2)
	c.must(c.service(database, 1, fields))
	c.must(c.service(database, 2, fields))
	require.EqualValues(t, 2, c.ready(database)[3].Deploy)
	fewest := c.watchAvailability()
	c.submit(SteerDeploy{Job: database, Action: SteerCancel})
	c.run(30)
	require.Equal(t, deployCancelled, c.core.jobByKey[database].latest().rec.State)
	require.Equal(t, 2, *fewest)
}

func TestDrain_KeepsAQuorum(t *testing.T) {
	t.Parallel()
	for _, op := range []HoldAgents{{Batch: 1, DrainTimeout: 2000}, {Batch: 3, DrainTimeout: 2000}, {Batch: 1}, {}} {
		c := newStorageCluster(t, 2)
		c.must(c.put("service", database, 1, quorum, `"ready":{"after":"12s"}`))
		c.must(c.service(replica, 1, quorum))
		fewest, rebooted := c.watchAvailability(), 0
		op.Drain, op.Hosts = true, []string{"a0", "a1", "a2", "a3"}
		c.submit(op)
		for second := range 120 {
			for _, a := range c.agents {
				if m := c.core.holds.byHost[a.name]; m != nil && m.rec.DrainedAt != 0 && m.rec.DrainedAt+3000 < c.now {
					require.Empty(t, a.tasks)
					c.submit(ReleaseAgents{Hosts: []string{a.name}})
					rebooted++
				}
			}
			if second%10 == 9 {
				c.failOver()
			}
			c.run(1)
		}
		require.Equal(t, []int{2, 4, 3}, []int{*fewest, rebooted, len(c.ready(database))}, "%+v", op)
	}
}

func TestDrain_RestartsTheOnlyInstanceUntilItIsKilled(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, onFirst))
	c.must(HoldAgents{Hosts: []string{"a0", "a1"}, Drain: true, Batch: 1})
	for _, interrupt := range []func(){
		func() { c.crash(c.ready(database)[0]) },
		func() { c.must(RestartInstance{Job: database}) },
		func() { c.must(c.service(database, 2, withData, canary)) },
		func() { c.must(SteerDeploy{Job: database, Action: SteerCancel}) },
	} {
		old := c.ready(database)[0].Id
		interrupt()
		require.NotEqual(t, old, c.ready(database)[0].Id)
		require.Equal(t, database, c.core.holds.byHost["a0"].rec.Awaits)
	}
	c.must(KillTask{Task: c.ready(database)[0].Id})
	require.Empty(t, c.ready(database))
	require.NotZero(t, c.core.holds.byHost["a0"].rec.DrainedAt)

	c.fails = func(uint32) bool { return true }
	c.must(ReleaseAgents{Hosts: []string{"a0"}})
	require.True(t, c.waitsForTurn("a1"), "until the instance has recovered")
	c.fails = func(uint32) bool { return false }
	c.run(60)
	require.NotZero(t, c.core.holds.byHost["a1"].rec.DrainedAt)
}

func TestDrain_ForPlannedMaintenanceRestartsAnInstanceUntilShortlyBefore(t *testing.T) {
	c := parallelCluster(t, 2)
	c.must(c.service(database, 1, quorum))
	a := c.agent(c.ready(database)[0].Agent)
	c.maintenance[a] = placement.Window{From: c.now + 20*minute}
	c.run(1)
	require.True(t, c.core.placer.IsDraining(a.name))
	c.crash(c.ready(database)[0])
	c.run(14 * 60)
	require.Len(t, c.ready(database), 3)
	c.run(60)
	require.Empty(t, a.tasks)
	delete(c.maintenance, a)
	c.run(20)
	require.Len(t, c.ready(database), 3)
}

func TestDrain_OfAPerAgentCanaryLeavesOneCanary(t *testing.T) {
	c := parallelCluster(t, 2)
	c.must(c.service(database, 1, `"per_agent":true`))
	c.must(c.service(database, 2, `"per_agent":true`, canary))
	c.must(HoldAgents{Hosts: []string{"a0"}, Drain: true})
	c.must(ReleaseAgents{Hosts: []string{"a0"}})
	byDeploy := map[uint32]int{}
	for _, task := range c.ready(database) {
		byDeploy[task.Deploy]++
	}
	require.Equal(t, map[uint32]int{1: 3, 2: 1}, byDeploy)
}
