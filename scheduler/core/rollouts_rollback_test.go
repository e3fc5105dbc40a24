package core

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const stopsOneByOne = `"instances":3,"update":{"stop_first":true,"batch":1,"retries":1}`

// newReleased returns a cluster in which deploy 2 has succeeded deploy 1.
func newReleased(t *testing.T, fields ...string) *storageCluster {
	c := parallelCluster(t, 1)
	for _, cpus := range []float64{1, 2} {
		c.must(c.service(frontend, cpus, fields...))
		c.run(30)
	}
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
	return c
}

// failInstances makes the tasks that some instances are about to start fail, for a number of seconds.
func (c *storageCluster) failInstances(seconds int, numbers ...uint32) {
	for range seconds {
		c.run(1)
		for _, a := range c.agents {
			c.reoffer(a)
		}
		for _, number := range numbers {
			for _, t := range slices.Clone(c.core.jobByKey[frontend].slot(number).live) {
				if t.rec.State == taskRunning && t.rec.ReadyAt == 0 {
					c.end(c.agent(t.rec.Agent), t.rec.Id, MesosFailed)
				}
			}
		}
	}
}

func (c *storageCluster) runUntil(holds func() bool) {
	c.t.Helper()
	for seconds := 0; !holds(); seconds++ {
		require.Less(c.t, seconds, 300)
		c.run(1)
	}
}

func TestRollback_SkipsAnInstanceThatFailsAndContinuesWhenRepeated(t *testing.T) {
	c := newReleased(t, `"instances":3,"update":{"batch":1,"retries":1}`)
	c.submit(RollBack{Job: frontend})
	c.failInstances(60, 0)
	require.Equal(t, []uint32{2, 3, 3}, c.servedDeploys(frontend))
	require.Equal(t, deployFailed, c.latestOf(frontend).State)
	require.Contains(t, c.latestOf(frontend).Reason, "the rollback has skipped 1 instance: instance 0 failed 2 times")

	c.crash(c.ready(frontend)[0])
	require.Equal(t, []uint32{2, 3, 3}, c.servedDeploys(frontend), "it restarts on what it has served")
	c.must(RollBack{Job: frontend, To: 1})
	c.run(30)
	require.Equal(t, []uint32{4, 3, 3}, c.servedDeploys(frontend))
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
}

func TestRollback_StopsAtTheDisruptionBudget(t *testing.T) {
	c := newReleased(t, stopsOneByOne)
	c.failDeploys(3)
	c.submit(RollBack{Job: frontend})
	c.run(60)
	require.Contains(t, c.latestOf(frontend).Reason, "can skip no more instances within the disruption budget")
	require.Contains(t, c.latestOf(frontend).Reason, "first check that its version can start")
	require.Equal(t, []uint32{2, 2}, c.servedDeploys(frontend))
	c.crash(c.ready(frontend)[0])
	require.Equal(t, []uint32{2, 2}, c.servedDeploys(frontend))
}

func TestRollback_AnInstanceThatWasDownUsesNoBudget(t *testing.T) {
	for name, fields := range map[string]string{"stop first": stopsOneByOne, "per agent": `"per_agent":true`} {
		t.Run(name, func(t *testing.T) {
			c := newReleased(t, fields)
			others := len(c.ready(frontend)) - 1
			broken := c.ready(frontend)[0]
			c.end(c.agent(broken.Agent), broken.Id, MesosFailed)
			c.failInstances(20, 0)
			c.submit(RollBack{Job: frontend})
			c.failInstances(120, 0)
			require.Len(t, c.ready(frontend), others)
			require.NotContains(t, c.servedDeploys(frontend), uint32(2))
			require.Contains(t, c.latestOf(frontend).Reason, "the rollback has skipped 1 instance: instance 0")
		})
	}
}

func TestRollback_ToAVersionThatFailsEverywhereEndsEarly(t *testing.T) {
	c := newReleased(t, `"instances":6,"update":{"batch":1,"retries":0}`)
	c.failDeploys(3)
	c.submit(RollBack{Job: frontend})
	c.run(60)
	require.Equal(t, deployFailed, c.latestOf(frontend).State)
	require.NotContains(t, c.latestOf(frontend).Reason, "instance 2 failed")
	require.Equal(t, []uint32{2, 2, 2, 2, 2, 2}, c.servedDeploys(frontend))
}

func TestRollback_IsNotUndoneByACancelOrALaterFailure(t *testing.T) {
	c := newReleased(t, `"instances":2,"update":{"batch":1,"retries":1}`)
	c.submit(RollBack{Job: frontend})
	c.runUntil(func() bool { return c.ready(frontend)[0].Deploy == 3 })
	c.submit(SteerDeploy{Job: frontend, Action: SteerCancel})
	c.run(30)
	require.Equal(t, []uint32{3, 2}, c.servedDeploys(frontend))

	c.failDeploys(4)
	c.submit(c.service(frontend, 3, `"instances":2`))
	c.run(90)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
	require.Equal(t, []uint32{1, 1}, c.servedDeploys(frontend))
}

func TestRollback_OfAPausedJobIsNotUndoneByALaterFailure(t *testing.T) {
	c := newReleased(t, `"instances":2`)
	c.must(PauseJob{Job: frontend})
	c.must(RollBack{Job: frontend})
	c.failDeploys(4)
	c.must(c.service(frontend, 3, `"instances":2`))
	c.must(ResumeJob{Job: frontend})
	c.run(90)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
	require.Equal(t, []uint32{1, 1}, c.servedDeploys(frontend))
}

func TestRollback_IsNotUndoneByADeployThatFailsToResumeItsJob(t *testing.T) {
	c := newReleased(t, `"instances":2`)
	c.must(PauseJob{Job: frontend})
	c.must(RollBack{Job: frontend})
	c.failDeploys(4)
	op := c.service(frontend, 3, `"instances":2`)
	op.Resume = true
	c.must(op)
	c.run(90)
	require.True(t, c.jobRecord(frontend).Paused)
	c.must(ResumeJob{Job: frontend})
	c.run(30)
	require.Equal(t, []uint32{1, 1}, c.servedDeploys(frontend))
}

func TestRollback_GoesOnAfterAFailedHookWhateverOnFailureSays(t *testing.T) {
	c := newReleased(t, `"instances":2`)
	c.must(PauseJob{Job: frontend})
	c.must(RollBack{Job: frontend})
	const update = `"update":{"on_failure":"stop","before":{"command":"m"},"deadline":"1m"}`
	c.must(c.service(frontend, 3, `"instances":2`, update))
	c.must(ResumeJob{Job: frontend})
	c.run(200)
	require.Equal(t, deployFailed, c.latestOf(frontend).State)
	require.Equal(t, []uint32{1, 1}, c.servedDeploys(frontend))
}

func TestRollback_ToALaterDeployThatHasFailedLeavesTheStableOneToReturnTo(t *testing.T) {
	c := newReleased(t, `"instances":2`)
	c.fails = func(deploy uint32) bool { return deploy >= 3 }
	for _, op := range []Op{c.service(frontend, 3, `"instances":2`), RollBack{Job: frontend, To: 3}} {
		c.must(op)
		c.run(90)
	}
	require.Equal(t, deployFailed, c.latestOf(frontend).State)
	c.must(ScaleJob{Job: frontend, Instances: 3})
	require.Equal(t, []uint32{2, 2, 2}, c.servedDeploys(frontend))
	c.must(c.service(frontend, 4, `"instances":3`))
	c.run(90)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
	require.Equal(t, []uint32{2, 2, 2}, c.servedDeploys(frontend))
}

func TestRollback_GetsFurtherWithEachRepetition(t *testing.T) {
	c := newReleased(t, `"instances":4,"update":{"batch":1,"retries":1}`)
	for _, want := range [][]uint32{{2, 2, 2, 2}, {2, 2, 4, 4}} {
		c.submit(RollBack{Job: frontend})
		c.failInstances(100, 0, 1)
		require.Equal(t, want, c.servedDeploys(frontend))
	}
}

func TestRollback_SkipsACanaryThatWasDown(t *testing.T) {
	c := newReleased(t, withCanary(`"bake":"5s","checks":{"failures":0}`))
	broken := c.ready(frontend)[0]
	c.end(c.agent(broken.Agent), broken.Id, MesosFailed)
	c.failInstances(20, 0)
	c.submit(RollBack{Job: frontend})
	c.failInstances(300, 0)
	require.Equal(t, []uint32{3}, c.servedDeploys(frontend))
}

func TestRollback_ACrashOfTheVersionThatItLeavesUsesNoBudget(t *testing.T) {
	c := newReleased(t, `"instances":4,"update":{"batch":1,"retries":1},"availability":{"min":"100%"}`)
	c.submit(RollBack{Job: frontend})
	for !c.core.jobByKey[frontend].rollout.isOutOfRetries(0) {
		c.failInstances(1, 0)
	}
	c.run(3)
	c.crash(c.ready(frontend)[0])
	c.run(60)
	require.Equal(t, []uint32{2, 3, 3, 3}, c.servedDeploys(frontend))
}

func TestRollback_StopsDespiteOnFailurePause(t *testing.T) {
	c := newReleased(t, `"instances":2,"update":{"batch":1,"retries":1,"on_failure":"pause"}`)
	c.submit(RollBack{Job: frontend})
	c.failInstances(60, 0)
	require.Equal(t, deployFailed, c.latestOf(frontend).State)
	c.must(RollBack{Job: frontend})
	require.Equal(t, []uint32{4, 3}, c.servedDeploys(frontend))
}

func TestReturn_RisksNoQuorumForAVersionThatHasNotWorked(t *testing.T) {
	c := newDatabase(t)
	c.submit(c.versionOf(2))
	c.runUntil(func() bool { return slices.Equal(c.servedDeploys(database), []uint32{2, 2}) })
	c.fails = func(deploy uint32) bool { return deploy != 2 } // the old version cannot read the new data
	c.submit(SteerDeploy{Job: database, Action: SteerCancel})
	c.run(700)
	require.Equal(t, deployFailed, c.latestOf(database).State)
	require.Equal(t, []uint32{2, 2}, c.servedDeploys(database), "the quorum")
	c.must(RollBack{Job: database})
	c.run(700)
	require.Contains(t, c.latestOf(database).Reason, "once its version works on the instances that are down")
	require.Equal(t, []uint32{2, 2}, c.servedDeploys(database))

	c.failOver()
	c.repairAll()
	c.run(600)
	c.must(RollBack{Job: database})
	c.run(120)
	require.Equal(t, deploySucceeded, c.latestOf(database).State)
	require.Len(t, c.ready(database), 3)
	require.NotContains(t, c.servedDeploys(database), uint32(2))
}

func TestReturn_CountsTheInstanceThatAnEarlierRollbackHasTakenDown(t *testing.T) {
	c := newReleased(t, stopsOneByOne)
	c.fails = func(deploy uint32) bool { return deploy != 2 }
	c.must(RollBack{Job: frontend})
	c.run(120)
	c.submit(c.service(frontend, 3, stopsOneByOne))
	c.run(800)
	require.Equal(t, deployFailed, c.latestOf(frontend).State)
	require.Equal(t, []uint32{2, 2}, c.servedDeploys(frontend))
}

func TestReturn_GoesOnWithoutTheInstanceThatHasFailedItsDeploy(t *testing.T) {
	for name, fields := range map[string]string{
		"per agent": `"per_agent":true`, "stop first": `"instances":6,"update":{"stop_first":true,"batch":1}`,
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 3)
			c.must(c.service(frontend, 1, fields))
			c.submit(c.service(frontend, 2, fields))
			c.failInstances(1200, 5)
			require.Equal(t, []uint32{1, 1, 1, 1, 1}, c.servedDeploys(frontend))
			require.Equal(t, deployFailed, c.latestOf(frontend).State)
			require.Contains(t, c.latestOf(frontend).Reason, "it has skipped 1 instance: instance 5")
		})
	}
}

func TestRollback_DoesNotWaitOutTheBackoffOfAnInstanceThatWasDown(t *testing.T) {
	c := newReleased(t, `"instances":3,"update":{"stop_first":true,"batch":1}`)
	c.submit(RollBack{Job: frontend})
	c.failInstances(900, 1)
	require.Equal(t, []uint32{3, 2}, c.servedDeploys(frontend))
	c.submit(RollBack{Job: frontend})
	c.failInstances(900, 1)
	require.NotContains(t, c.servedDeploys(frontend), uint32(2))
}

func TestReturn_ThatStopsFailsItsGroup(t *testing.T) {
	c := parallelCluster(t, 3)
	const fields = `"instances":2,"update":{"batch":1,"retries":0,"deadline":"1m"}`
	c.must(c.service(frontend, 1, fields))
	c.submit(groupOf(c.service(firstMember, 1), c.service(frontend, 2, fields)))
	c.runUntil(func() bool { return c.core.jobByKey[frontend].isReadyOn(0, 2) })
	c.failInstances(300, 0, 1)
	require.Equal(t, []uint32{2, 1}, c.servedDeploys(frontend))
	require.Equal(t, deployFailed, c.lastGroup().State)
}

func TestReturn_OutlastsAFaultThatPassesBeforeItsDeadline(t *testing.T) {
	c := parallelCluster(t, 1)
	const fields = `"instances":4,"update":{"strategy":"canary","steps":[{"instances":2,"manual":true}]}`
	c.must(c.service(frontend, 1, fields))
	c.must(c.service(frontend, 2, fields))
	c.fails = func(uint32) bool { return true }
	c.submit(RollBack{Job: frontend})
	c.run(60)
	c.repairAll()
	c.run(120)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
	require.Equal(t, []uint32{1, 1, 1, 1}, c.servedDeploys(frontend))
}

func TestReturn_OfTheLastReleaseForgetsTheFailuresOfItsDeploy(t *testing.T) {
	c := parallelCluster(t, 1)
	fields := withCanary(`"manual":true`)
	c.must(c.service(frontend, 1, fields))
	c.must(c.service(frontend, 2, fields))
	c.submit(RollBack{Job: frontend})
	c.upgradeRollout(func(r *record.Rollout) { r.Failures = map[uint32]uint32{0: 3} })
	require.Empty(t, c.core.jobByKey[frontend].rollout.rec.Failures)
	c.run(60)
	require.Equal(t, []uint32{1, 1}, c.servedDeploys(frontend))
}
