package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
)

const (
	readyCheck = `"ports":["http"],"ready":{"http":{"port":"http","path":"/ready"},"after":"0s"}`
	blueGreen  = `"update":{"strategy":"blue-green","keep":"1h","deadline":"1m"}`
)

// reportReady reports the result of the readiness check for a deploy's tasks: for some instances, or else for all.
func (c *storageCluster) reportReady(deploy uint32, passes bool, instances ...uint32) {
	j := c.core.jobByKey[frontend]
	if instances == nil {
		for i := range j.rec.Instances {
			instances = append(instances, i)
		}
	}
	for _, i := range instances {
		t := j.slot(i).onVersion(reconcile.Version(deploy))
		if t == nil {
			continue
		}
		c.sendUpdate(c.agent(t.rec.Agent), t.rec.Id, MesosRunning)
		u := c.waiting[len(c.waiting)-1].(Update)
		u.Healthy = &passes
		if !passes {
			u.Report = &api.Report{Phase: api.PhaseRun, ReadyCheck: "503", ReadyFailures: 3}
		}
		c.waiting[len(c.waiting)-1] = u
	}
	c.run(1)
}

// endpoints returns the deploy of each endpoint.
func (c *storageCluster) endpoints() (deploys []uint32) {
	for _, t := range c.ready(frontend) {
		if t.StopAt == 0 && getsTraffic(c.core.taskByID[t.Id]) {
			deploys = append(deploys, t.Deploy)
		}
	}
	return deploys
}

// deployChecked deploys a service with a readiness check, which passes.
func (c *storageCluster) deployChecked(deploy uint32, instances int, update string) {
	c.must(c.put("service", frontend, float64(deploy), readyCheck, update, fmt.Sprintf(`"instances":%d`, instances)))
	c.reportReady(deploy, true)
}

// withUnreadyOldSet returns a cluster in which a rollback of three instances finds none of the old set ready.
func withUnreadyOldSet(t *testing.T) *storageCluster {
	c := parallelCluster(t, 1)
	c.deployChecked(1, 3, blueGreen)
	c.deployChecked(2, 3, blueGreen)
	c.reportReady(1, false)
	c.must(RollBack{Job: frontend})
	require.Equal(t, []uint32{2, 2, 2}, c.endpoints())
	return c
}

func TestBlueGreen_RollbackSharesTheTrafficUntilTheOldSetIsReady(t *testing.T) {
	c := withUnreadyOldSet(t)
	c.failOver()
	c.run(5)
	c.reportReady(1, true, 1)
	require.Equal(t, []uint32{2, 1, 2}, c.endpoints())
	c.reportReady(1, true)
	require.Equal(t, []uint32{1, 1, 1}, c.endpoints())
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
}

func TestBlueGreen_RollbackLetsBothSetsRecover(t *testing.T) {
	const fields = blueGreen + `,"availability":{"min":3}`
	c := parallelCluster(t, 1)
	c.deployChecked(1, 4, fields)
	c.deployChecked(2, 4, fields)
	c.reportReady(1, false, 1, 2, 3)
	c.reportReady(2, false, 1, 2, 3)
	c.submit(RollBack{Job: frontend})
	c.reportReady(2, true, 1, 2, 3)
	require.Equal(t, []uint32{1, 2, 2, 2}, c.endpoints())
}

func TestBlueGreen_RollbackStopsIfTheOldSetStaysUnready(t *testing.T) {
	c := withUnreadyOldSet(t)
	c.run(65)
	require.Equal(t, deployFailed, c.latestOf(frontend).State)
	require.Contains(t, c.latestOf(frontend).Reason, "instances 0 to 2 run deploy 2")
	c.crash(c.ready(frontend)[0])
	c.reportReady(2, true)
	require.Equal(t, []uint32{2, 2, 2}, c.endpoints())
	c.must(RollBack{Job: frontend})
	require.EqualValues(t, 1, c.latestOf(frontend).Of, "it can be tried again")
}

func TestBlueGreen_AWaitingRollbackIsSuperseded(t *testing.T) {
	c := withUnreadyOldSet(t)
	c.deployChecked(3, 3, blueGreen)
	require.Equal(t, []uint32{3, 3, 3}, c.endpoints())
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

func TestBlueGreen_NoSwitchIfEveryFailureIsTolerated(t *testing.T) {
	c := parallelCluster(t, 1)
	c.deployChecked(1, 1, blueGreen)
	c.fails = func(deploy uint32) bool { return deploy == 2 }
	c.must(c.put("service", frontend, 2, readyCheck, `"update":{"strategy":"blue-green","retries":0,"failures":1}`))
	require.Equal(t, []uint32{1}, c.endpoints())
	require.Equal(t, deployRolledBack, c.core.jobByKey[frontend].latest().rec.State)
}

func TestStopFirst_NamesTheInstanceThatIsNotReady(t *testing.T) {
	const update = `"update":{"stop_first":true,"batch":1,"max_unavailable":1,"deadline":"1m"}`
	const cause = "instance 2 is running, but its readiness check fails"
	c := parallelCluster(t, 1)
	c.deployChecked(1, 3, update)
	c.reportReady(1, false, 2)
	c.must(c.put("service", frontend, 2, readyCheck, update))
	c.reportReady(2, false, 2)
	c.run(65)
	require.Contains(t, c.core.jobByKey[frontend].latest().rec.Reason, cause)
	c.reportReady(1, false, 2)
	c.run(70)
	require.Regexp(t, "has stopped.*"+cause, c.core.jobByKey[frontend].latest().rec.Reason)
}

func TestBlueGreen_KeptSetYieldsToEachAddedInstance(t *testing.T) {
	c := parallelCluster(t, 1) // has capacity for four of these tasks
	c.must(c.service(frontend, 7, blueGreen, `"instances":2`))
	c.run(5)
	c.must(c.service(frontend, 7.5, blueGreen, `"instances":2`))
	c.run(120) // until no timer of the deploy is left
	c.must(ScaleJob{Job: frontend, Instances: 3})
	c.run(20)
	require.Equal(t, []uint32{2, 2, 2}, c.endpoints())
	c.must(ScaleJob{Job: frontend, Instances: 4})
	c.run(20)
	require.Equal(t, []uint32{2, 2, 2, 2}, c.endpoints())
}
