package core

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// withUnreadyOldSet returns a cluster in which a rollback from three instances to two waits for the old set.
func withUnreadyOldSet(t *testing.T) *storageCluster {
	c := parallelCluster(t, 1)
	c.deployChecked(1, 2, blueGreen)
	c.deployChecked(2, 3, blueGreen)
	c.reportReady(1, false)
	c.must(RollBack{Job: frontend})
	require.Equal(t, []uint32{2, 2, 2}, c.endpoints())
	return c
}

func TestBlueGreen_RollbackWaitsForTheOldSet(t *testing.T) {
	c := withUnreadyOldSet(t)
	c.failOver()
	c.run(5)
	c.crash(c.core.jobByKey[frontend].slot(0).onVersion(2).rec)
	c.reportReady(2, true)
	c.reportReady(1, true, 1)
	require.Equal(t, []uint32{2, 2, 2}, c.endpoints())
	c.reportReady(1, true)
	require.Equal(t, []uint32{1, 1}, c.endpoints())
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
}

func TestBlueGreen_RollbackRestartsTheOldSet(t *testing.T) {
	c := parallelCluster(t, 1)
	c.deployChecked(1, 1, blueGreen)
	c.deployChecked(2, 1, blueGreen)
	c.crash(c.core.jobByKey[frontend].slot(0).onVersion(1).rec)
	c.must(RollBack{Job: frontend})
	require.Equal(t, []uint32{2}, c.endpoints())
	c.reportReady(1, true)
	require.Equal(t, []uint32{1}, c.endpoints())
}

func TestBlueGreen_RollbackSwitchesOnceTheOldSetMeetsItsAvailability(t *testing.T) {
	const fields = blueGreen + `,"availability":{"min":3}`
	c := parallelCluster(t, 1)
	c.deployChecked(1, 4, fields)
	c.deployChecked(2, 4, fields)
	c.reportReady(1, false, 2, 3)
	c.must(RollBack{Job: frontend})
	require.Equal(t, []uint32{2, 2, 2, 2}, c.endpoints())
	c.reportReady(1, true, 2)
	require.Equal(t, []uint32{1, 1, 1}, c.endpoints())
}

func TestBlueGreen_OldSetNeedNotDoBetterThanTheNewOne(t *testing.T) {
	c := withUnreadyOldSet(t)
	c.reportReady(1, true, 0)
	c.reportReady(2, false, 1, 2)
	require.Equal(t, []uint32{2}, c.endpoints(), "the outage may be brief")
	c.run(16)
	require.Equal(t, []uint32{1}, c.endpoints())
}

func TestBlueGreen_RollbackDoesNotWaitIfNeitherSetServes(t *testing.T) {
	c := withUnreadyOldSet(t)
	c.reportReady(2, false)
	require.Equal(t, deployRollingBack, c.latestOf(frontend).State, "the outage may be brief")
	c.run(16)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
}

func TestBlueGreen_RollbackStopsIfTheOldSetStaysUnready(t *testing.T) {
	c := withUnreadyOldSet(t)
	c.run(65)
	require.Equal(t, deployFailed, c.latestOf(frontend).State)
	require.Contains(t, c.latestOf(frontend).Reason, "instances 0 to 2 run deploy 2; its set was incomplete")
	c.crash(c.ready(frontend)[0])
	c.must(ScaleJob{Job: frontend, Instances: 4})
	c.run(5)
	c.reportReady(1, true)
	c.reportReady(2, true)
	require.Equal(t, []uint32{2, 2, 2, 2}, c.endpoints())
	c.must(RollBack{Job: frontend})
	require.EqualValues(t, 1, c.latestOf(frontend).Of, "it can be tried again")
}

func TestBlueGreen_AWaitingRollbackIsSuperseded(t *testing.T) {
	c := withUnreadyOldSet(t)
	c.deployChecked(3, 3, blueGreen)
	require.Equal(t, []uint32{3, 3, 3}, c.endpoints())
	require.Nil(t, c.core.jobByKey[frontend].rollout, "no task of deploy 1 is left to keep")
}

func TestBlueGreen_AWaitingRollbackEndsWithAPause(t *testing.T) {
	c := withUnreadyOldSet(t)
	c.must(PauseJob{Job: frontend})
	j := c.jobRecord(frontend)
	require.Equal(t, []uint32{1, 2}, []uint32{j.Deploy, j.Instances})
}

func TestBlueGreen_UndoingTheDeployThatReplacedARollbackSwitchesAsASet(t *testing.T) {
	c := withUnreadyOldSet(t)
	c.must(c.put("service", frontend, 3, readyCheck, blueGreen, `"instances":3`))
	c.must(SteerDeploy{Job: frontend, Action: SteerCancel})
	c.run(5)
	c.reportReady(1, true, 0, 1)
	c.failOver()
	c.run(5)
	require.Equal(t, []uint32{2, 2, 2}, c.endpoints())
	c.reportReady(1, true)
	require.Equal(t, []uint32{1, 1, 1}, c.endpoints())
	require.Equal(t, deployCancelled, c.latestOf(frontend).State)
}

func TestBlueGreen_AStoppedRollbackLeavesOneSet(t *testing.T) {
	c := withUnreadyOldSet(t)
	c.run(65)
	require.Contains(t, c.try(Bounce{Job: frontend}), "beside the blue-green set of deploy 2")
	c.must(PauseJob{Job: frontend})
	c.must(ScaleJob{Job: frontend, Instances: 4})
	c.must(ResumeJob{Job: frontend})
	c.reportReady(1, true)
	c.reportReady(2, true)
	require.Equal(t, []uint32{2, 2, 2, 2}, c.endpoints())
}

func TestBlueGreen_ARepeatedRollbackHasAllInstancesOfItsVersion(t *testing.T) {
	c := parallelCluster(t, 1)
	c.deployChecked(1, 4, blueGreen)
	c.deployChecked(2, 1, blueGreen)
	c.reportReady(1, false)
	c.must(RollBack{Job: frontend})
	c.run(65)
	c.must(RollBack{Job: frontend})
	c.reportReady(3, true)
	require.Equal(t, []uint32{3, 3, 3, 3}, c.endpoints())
}

func TestBlueGreen_TheOldSpecReplacesAWaitingRollback(t *testing.T) {
	c := parallelCluster(t, 1)
	const rolling = `"update":{"strategy":"rolling"}`
	c.deployChecked(1, 2, rolling)
	c.deployChecked(2, 2, blueGreen)
	c.reportReady(1, false)
	c.must(RollBack{Job: frontend})
	c.must(c.put("service", frontend, 1, readyCheck, rolling, `"instances":2`))
	c.reportReady(3, true, 0)
	require.Equal(t, []uint32{3, 2}, c.endpoints())
}

func TestBlueGreen_RollbackDoesNotWaitForInstancesThatOnlyAutoscalingHasAdded(t *testing.T) {
	c := parallelCluster(t, 1)
	c.core.cfg.PrometheusTeams = []string{"shop"}
	c.must(c.service(frontend, 1, blueGreen, `"instances":2`))
	c.must(c.service(frontend, 2, blueGreen, between(2, 8)))
	c.run(30)
	c.must(Autoscale{Job: frontend, Revision: c.jobRecord(frontend).Revision, From: 2, To: 6, Reason: "load"})
	c.run(30)
	require.Len(t, c.endpoints(), 6)
	c.submit(RollBack{Job: frontend})
	require.Equal(t, []uint32{1, 1}, c.endpoints())
}

func TestBlueGreen_RollbackToAPerAgentVersionGoesOneByOne(t *testing.T) {
	c := parallelCluster(t, 2)
	c.must(c.service(frontend, 1, `"per_agent":true`))
	c.must(c.service(frontend, 2, blueGreen, `"instances":4`))
	c.run(30)
	c.end(c.agents[0], c.core.jobByKey[frontend].slot(0).onVersion(1).rec.Id, MesosFailed)
	c.end(c.agents[1], c.core.jobByKey[frontend].slot(1).onVersion(1).rec.Id, MesosFailed)
	c.run(3)
	c.must(RollBack{Job: frontend})
	c.run(200)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
	require.Equal(t, []uint32{1, 1, 1, 1}, c.endpoints())
}

func TestBlueGreen_AWaitingRollbackOfTheLastReleaseRestartsTheSetThatServes(t *testing.T) {
	c := parallelCluster(t, 1)
	c.deployChecked(1, 1, blueGreen)
	c.deployChecked(2, 1, blueGreen)
	c.reportReady(1, false)
	c.must(RollBack{Job: frontend})
	released := proto.CloneOf(c.jobRecord(frontend))
	released.SettledThrough = 2
	c.records[record.JobKey(frontend)] = released
	c.upgradeRollout(func(*record.Rollout) {})
	c.run(5)
	c.end(c.agents[0], c.core.jobByKey[frontend].slot(0).onVersion(2).rec.Id, MesosFailed)
	c.reoffer(c.agents[0])
	c.run(5)
	c.reportReady(2, true)
	require.Equal(t, []uint32{2}, c.endpoints())
}
