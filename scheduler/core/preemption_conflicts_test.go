package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const single = `"instances":1`

// rivalries has the fields of toy and of database that keep the two off the same host.
var rivalries = map[string][2]string{
	"fixed port":   {fixedPort, fixedPort},
	"checked port": {`"health":{"tcp":{"port":"9190"}}`, `"health":{"tcp":{"port":"9190"}}`},
	"apart":        {single, `"apart":{"` + toy + `":"host"}`},
	"repelled":     {`"apart":{"` + database + `":"host"}`, single},
}

// forEachRivalry runs a test with and without reservations on either side. Both jobs want the first agent.
func forEachRivalry(t *testing.T, test func(t *testing.T, c *storageCluster, rival, base, rule string)) {
	t.Parallel()
	kinds := map[string]string{"task": onFirst, "reservation": onFirst + "," + withData}
	for name, fields := range rivalries {
		for rivalKind, rival := range kinds {
			for kind, base := range kinds {
				t.Run(name+" of a "+rivalKind+" for a "+kind, func(t *testing.T) {
					test(t, parallelCluster(t, 1), rival+","+fields[0], base, fields[1])
				})
			}
		}
	}
}

// runningTasks is like ready, but does not need the results of checks.
func (c *cluster) runningTasks(job string) (all []*record.Task) {
	for _, s := range c.core.jobByKey[job].slots {
		for _, t := range s.live {
			if t.rec.State == taskRunning {
				all = append(all, t.rec)
			}
		}
	}
	return all
}

// requireDisplaced checks that production runs in place of toy, through a failover and a restart, until it leaves.
func (c *storageCluster) requireDisplaced() {
	c.t.Helper()
	require.Len(c.t, c.runningTasks(database), 1)
	first := c.runningTasks(database)[0].Id
	c.failOver()
	c.run(200)
	require.Empty(c.t, c.runningTasks(toy))
	require.Equal(c.t, first, c.runningTasks(database)[0].Id)
	require.Empty(c.t, c.jobRecord(database).Misplaced)
	require.Equal(c.t, database, c.core.Observe().Holders[DeployOf{toy, 1}][0].Job)
	c.must(RestartInstance{Job: database})
	require.NotEqual(c.t, first, c.runningTasks(database)[0].Id)
	c.must(RemoveJob{Job: database})
	require.Len(c.t, c.runningTasks(toy), 1)
}

func TestPreempt_Rivals(t *testing.T) {
	forEachRivalry(t, func(t *testing.T, c *storageCluster, rival, base, rule string) {
		c.must(c.service("lab/devel/bystander", 0.5, onFirst))
		c.must(c.service(toy, 1, rival))
		bystander := c.runningTasks("lab/devel/bystander")[0].Id
		c.must(c.service(database, 1, base, rule))
		require.Contains(t, c.pendingReason(), "tasks with a lower priority may be stopped for it after 1m")
		c.run(60)
		require.Equal(t, bystander, c.runningTasks("lab/devel/bystander")[0].Id)
		c.requireDisplaced()
	})
}

func TestPreempt_RivalsThatAreIdle(t *testing.T) {
	forEachRivalry(t, func(t *testing.T, c *storageCluster, rival, base, rule string) {
		c.must(c.service(toy, 1, rival, `"restart":{"min":"1h","max":"1h"}`))
		c.end(c.agent("a0"), c.runningTasks(toy)[0].Id, MesosFailed)
		c.must(c.service(database, 1, base, rule))
		c.run(60)
		require.Len(t, c.runningTasks(database), 1)
	})
}

func TestPreempt_RivalsThatCameDuringAScaleDown(t *testing.T) {
	forEachRivalry(t, func(t *testing.T, c *storageCluster, rival, base, rule string) {
		c.must(c.service(database, 1, base, rule))
		c.must(ScaleJob{Job: database})
		c.must(c.service(toy, 1, rival))
		require.Len(t, c.runningTasks(toy), 1)
		c.must(ScaleJob{Job: database, Instances: 1})
		c.run(70)
		c.requireDisplaced()
	})
}

func TestStopFirst_CountsOnPreemptingRivals(t *testing.T) {
	forEachRivalry(t, func(t *testing.T, c *storageCluster, rival, base, rule string) {
		if rule == single {
			return // the rival's own rule keeps it from starting beside the old task
		}
		c.must(c.service(database, 1, base))
		c.must(c.service(toy, 1, rival))
		c.must(c.service(database, 1, base, rule, stopsFirst))
		require.Len(t, c.runningTasks(database), 1)
		require.EqualValues(t, 2, c.runningTasks(database)[0].Deploy)
		require.Empty(t, c.runningTasks(toy))
	})
}

func TestPreempt_RivalsInProductionOnlyByPriority(t *testing.T) {
	t.Parallel()
	for priority, wins := range map[string]bool{`"priority":0`: false, `"priority":5`: true} {
		t.Run(priority, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.service(replica, 1, fixedPort, `"instances":2`))
			c.must(c.service(database, 1, fixedPort, priority))
			c.run(70)
			require.Equal(t, wins, len(c.runningTasks(database)) == 1)
			require.Equal(t, wins, len(c.runningTasks(replica)) == 1)
		})
	}
}

func TestPreempt_RivalsTogetherWithVictimsForCapacity(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 1, onFirst, fixedPort))
	c.must(c.service("lab/devel/large", 14, onFirst))
	c.must(c.service(database, 8, onFirst, fixedPort))
	c.run(60)
	require.Len(t, c.runningTasks(database), 1)
}

func TestPreempt_ARivalDoesNotReturnToTheRack(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 1, `"apart":{"`+database+`":"rack"}`, `"prefer":["host = a0"]`))
	c.must(c.service(database, 1, onFirst))
	c.run(60)
	c.requireDisplaced()
}

func TestTrial_KnowsThatABareReservationYieldsToProduction(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 1, withData, onFirst, `"apart":{"shop/*/db":"host"}`))
	fits := func(job string) bool {
		spec := &api.Spec{Job: job, Kind: api.KindService, Constraints: []string{"host = a0"}}
		trial, err := placement.NewTrial(c.core.Observe().Agents, nil, placement.Amounts{}, spec, placement.Runtime{})
		require.NoError(t, err)
		return trial.Place()
	}
	require.False(t, fits(database))
	c.must(PauseJob{Job: toy})
	require.True(t, fits(database))
	require.False(t, fits("shop/test/db"))
}
