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
