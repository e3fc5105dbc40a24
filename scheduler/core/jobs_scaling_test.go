package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const scaledJob = "web/prod/site"

// scalingCluster has room for 30 instances of scaledJob.
type scalingCluster struct{ *cluster }

// newScalingCluster returns a cluster in which two instances serve.
func newScalingCluster(t *testing.T, fields ...string) scalingCluster {
	c := scalingCluster{newCluster(t, 1)}
	c.submit(c.file(2, fields...))
	c.pass(minute)
	return c
}

func (c scalingCluster) file(instances int, fields ...string) PutJob {
	return c.service(scaledJob, 1, append(fields, fmt.Sprintf(`"instances":%d`, instances))...)
}

func (c scalingCluster) latest() *record.Deploy { return c.core.jobByKey[scaledJob].latest().rec }

func (c scalingCluster) scaling() *record.Scaling { return c.jobRecord(scaledJob).Scaling }

func (c scalingCluster) startGroup(first, second PutJob) *deployGroup {
	c.submit(PutGroup{Jobs: []*admit.Job{first.Job, second.Job}})
	return c.core.deployGroups.byID[sortedKeys(c.core.deployGroups.byID)[len(c.core.deployGroups.byID)-1]]
}

func (c scalingCluster) failNewTasks(fails bool) { c.fails = func(uint32) bool { return fails } }

func TestScaling_FailsUntilTheInstancesRun(t *testing.T) {
	t.Parallel()
	c := newScalingCluster(t)
	c.failNewTasks(true)
	c.submit(c.file(3))
	require.Equal(t, deployInProgress, c.scaling().GetState())
	c.pass(minute)
	c.submit(c.file(3))
	require.Equal(t, "1 of 3 instances keep failing", c.scaling().Reason)
	c.failNewTasks(false)
	c.pass(10 * minute)
	require.Equal(t, deploySucceeded, c.scaling().State)
	require.EqualValues(t, 1, c.latest().Number)
}

func TestScaling_MissesItsDeadlineAfterAFailover(t *testing.T) {
	t.Parallel()
	c := newScalingCluster(t)
	c.submit(ScaleJob{Job: scaledJob, Instances: 40})
	c.submit(c.file(40)) // it changes nothing
	c.pass(minute)
	c.do("fail over")
	c.pass(9 * minute)
	require.Equal(t, deployInProgress, c.scaling().GetState())
	c.pass(2 * minute)
	require.Contains(t, c.scaling().Reason, "within 10m: 30 of 40 are; instance 30 is pending")
}

func TestScaling_DecidesItsGroup(t *testing.T) {
	t.Parallel()
	c := newScalingCluster(t)
	for _, attempt := range []struct {
		instances int
		want      record.DeployState
	}{{3, deploySucceeded}, {40, deployFailed}, {40, deployFailed}, {4, deploySucceeded}} {
		g := c.startGroup(c.file(attempt.instances), c.put("batch", "web/prod/other", 1))
		c.pass(15 * minute)
		require.Equal(t, attempt.want, g.rec.State, attempt)
	}
}

func TestScaling_GroupWaitsForADeployOfTheSameSpec(t *testing.T) {
	t.Parallel()
	c := newScalingCluster(t)
	c.failNewTasks(true)
	bad := c.file(2, `"env":{"V":"2"}`)
	c.submit(bad)
	g := c.startGroup(bad, c.put("batch", "web/prod/other", 1))
	c.pass(15 * minute)
	require.Contains(t, g.rec.Reason, "deploy 2 was rolled back")
}

func TestInPlace_WaitsForAddedInstances(t *testing.T) {
	t.Parallel()
	for _, fields := range []string{
		`"instances":%d,"owners":["ann"]`,
		`"instances":%d,"update":{"strategy":"blue-green"}`,
		`"autoscale":{"min":%d,"max":50,"cpu":"70%%"}`,
	} {
		c := newScalingCluster(t)
		first := c.ready(scaledJob)[0].Id
		c.submit(c.service(scaledJob, 1, fmt.Sprintf(fields, 3)))
		require.Equal(t, deployInProgress, c.latest().State, fields)
		c.pass(minute)
		require.Equal(t, deploySucceeded, c.latest().State, fields)
		for range 2 {
			c.submit(c.service(scaledJob, 1, fmt.Sprintf(fields, 40), `"availability":{"min":1}`))
			c.pass(15 * minute)
			require.Equal(t, deployRolledBack, c.latest().State, fields)
		}
		require.EqualValues(t, 4, c.latest().Number)
		require.Equal(t, first, c.ready(scaledJob)[0].Id)
	}
}

func TestScaleDown_KeepsTheLastEndpointUntilTheRollback(t *testing.T) {
	t.Parallel()
	const stopFirst = `"update":{"stop_first":true,"retries":100}`
	c := newScalingCluster(t, stopFirst)
	c.fails = func(deploy uint32) bool { return deploy == 2 }
	c.submit(c.file(2, stopFirst, `"env":{"VERSION":"2"}`))
	c.pass(5000)
	c.submit(ScaleJob{Job: scaledJob, Instances: 1})
	for range 15 * 60 {
		c.pass(1000)
		require.Len(t, c.ready(scaledJob), 1)
	}
	require.Equal(t, deployRolledBack, c.latest().State)
	require.Zero(t, c.ready(scaledJob)[0].Instance)
}

func TestInPlace_NamesUnreadyInstances(t *testing.T) {
	c := parallelCluster(t, 1)
	c.deployChecked(1, 2, `"owners":["ann"]`)
	c.reportReady(1, false, 1)
	c.must(c.put("service", frontend, 1, readyCheck, `"owners":["bob"]`, `"instances":2`))
	d := c.core.jobByKey[frontend].latest().rec
	require.Equal(t, deploySucceeded, d.State)
	require.Contains(t, d.Reason, "1 of 2 instances are not ready, regardless of this change: "+
		"instance 1 is running on a1: its readiness check fails")
}

func TestScaling_FailsForLackOfRoomBesideALostMachine(t *testing.T) {
	t.Parallel()
	const never = `"unreachable":{"never":true}`
	c := scalingCluster{newCluster(t, 3)}
	c.submit(c.file(6, never))
	c.pass(minute)
	c.cutOff("r1", true)
	c.pass(60 * minute)
	c.submit(c.file(200, never))
	c.pass(12 * minute)
	require.Equal(t, deployFailed, c.scaling().State)
	require.Contains(t, c.scaling().Reason, "insufficient cpus")
}

func (c scalingCluster) scale() *record.Scaling { return c.jobRecord(scaledJob).Scale }

func TestScale_IgnoresTheCanaryOfAPausedDeploy(t *testing.T) {
	t.Parallel()
	const pauses = `"update":{"on_failure":"pause"}`
	c := newScalingCluster(t, pauses)
	c.fails = func(deploy uint32) bool { return deploy == 2 }
	c.submit(c.file(2, pauses, `"env":{"V":"2"}`))
	c.pass(5 * minute)
	require.True(t, c.core.jobByKey[scaledJob].rollout.rec.IsPaused())
	c.submit(ScaleJob{Job: scaledJob, Instances: 4})
	require.Equal(t, deployInProgress, c.scale().State)
	for c.scale().State == deployInProgress {
		c.pass(1000)
	}
	require.Equal(t, deploySucceeded, c.scale().State, c.scale().Reason)
	require.Len(t, c.ready(scaledJob), 4)
}

func TestScale_FailsAtItsDeadlineBesideASpecThatSucceeds(t *testing.T) {
	t.Parallel()
	c := newScalingCluster(t)
	c.submit(ScaleJob{Job: scaledJob, Instances: 40, Until: c.core.now + 60*minute})
	c.submit(c.file(2))
	c.pass(15 * minute)
	require.Equal(t, deploySucceeded, c.scaling().State, "the spec has not asked for the temporary instances")
	require.Equal(t, deployFailed, c.scale().State)
	require.Contains(t, c.scale().Reason, "within 10m: 30 of 40 are")
	c.pass(60 * minute)
	require.Equal(t, deploySuperseded, c.scale().State)
}

func TestScale_DownToAnUnreadyInstanceFails(t *testing.T) {
	c := parallelCluster(t, 1)
	c.deployChecked(1, 2, `"update":{"deadline":"15s"}`)
	c.reportReady(1, false, 0)
	c.must(ScaleJob{Job: frontend, Instances: 1})
	c.run(60)
	require.Equal(t, deployFailed, c.jobRecord(frontend).Scale.State)
	require.Contains(t, c.jobRecord(frontend).Scale.Reason, "0 of 1 are; instance 0 is running")
}

func TestRemoval_SupersedesAScalingAndARollback(t *testing.T) {
	t.Parallel()
	c := newScalingCluster(t)
	c.submit(c.file(40))
	j := c.core.jobByKey[scaledJob]
	c.submit(RemoveJob{Job: scaledJob})
	require.Equal(t, deploySuperseded, j.rec.Scaling.GetState())

	c = newScalingCluster(t)
	c.submit(c.service(scaledJob, 2, withCanary(`"manual":true`)))
	c.pass(minute)
	c.failNewTasks(true)
	c.submit(SteerDeploy{Job: scaledJob, Action: SteerCancel})
	require.Equal(t, deployRollingBack, c.latest().State)
	undone := c.core.jobByKey[scaledJob].latest()
	c.submit(RemoveJob{Job: scaledJob})
	require.Equal(t, deploySuperseded, undone.rec.State)
}
