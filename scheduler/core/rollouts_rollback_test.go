package core

import (
	"testing"

	"github.com/stretchr/testify/require"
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

// failInstance makes the tasks that an instance is about to start fail, for a number of seconds.
func (c *storageCluster) failInstance(number uint32, seconds int) {
	for range seconds {
		c.run(1)
		for _, t := range c.core.jobByKey[frontend].slot(number).live {
			if t.rec.State == taskRunning && t.rec.ReadyAt == 0 {
				c.end(c.agent(t.rec.Agent), t.rec.Id, MesosFailed)
			}
		}
	}
}

func TestRollback_SkipsAnInstanceThatFailsAndContinuesWhenRepeated(t *testing.T) {
	c := newReleased(t, `"instances":3,"update":{"batch":1,"retries":1}`)
	c.submit(RollBack{Job: frontend})
	c.failInstance(0, 60)
	require.Equal(t, []uint32{2, 3, 3}, c.servedDeploys(frontend))
	require.Equal(t, deployFailed, c.latestOf(frontend).State)
	require.Contains(t, c.latestOf(frontend).Reason, "it has skipped 1 instance: instance 0 failed 2 times")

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
			c.failInstance(0, 20)
			c.submit(RollBack{Job: frontend})
			c.failInstance(0, 120)
			require.Len(t, c.ready(frontend), others)
			require.NotContains(t, c.servedDeploys(frontend), uint32(2))
			require.Contains(t, c.latestOf(frontend).Reason, "it has skipped 1 instance: instance 0")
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
	for c.ready(frontend)[0].Deploy != 3 {
		c.run(1)
	}
	c.submit(SteerDeploy{Job: frontend, Action: SteerCancel})
	c.run(30)
	require.Equal(t, []uint32{3, 2}, c.servedDeploys(frontend))

	c.failDeploys(4)
	c.submit(c.service(frontend, 3, `"instances":2`))
	c.run(90)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
	require.Equal(t, []uint32{1, 1}, c.servedDeploys(frontend))
}

func TestPause_ACanaryThatCrashesMeanwhileFailsItsChecks(t *testing.T) {
	for name, checks := range map[string]string{"failures": `{"failures":0}`, "healthy": `{"healthy":true}`} {
		t.Run(name, func(t *testing.T) {
			fields := `"instances":2,"update":{"strategy":"canary","steps":[{"instances":1,"bake":"2m","checks":` + checks + `}]}`
			c := parallelCluster(t, 1)
			c.must(c.service(frontend, 1, fields))
			c.must(c.service(frontend, 2, fields))
			c.submit(SteerDeploy{Job: frontend, Action: SteerPause})
			c.crash(c.ready(frontend)[0])
			require.Equal(t, []uint32{2, 1}, c.servedDeploys(frontend), "it has recovered, and the deploy waits")
			c.submit(SteerDeploy{Job: frontend, Action: SteerResume})
			c.run(30)
			require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
		})
	}
}

func TestDeadline_RunsInAMassOutageIfNoAgentCouldRunTheVersion(t *testing.T) {
	c, _ := newPartitioned(t, allRacks[1:], onEachHost)
	require.NotNil(t, c.core.cluster.Outage)
	c.submit(c.service(frontend, 2, onEachHost, fitsNoAgent, `"update":{"deadline":"15s"}`))
	c.run(20)
	require.Contains(t, c.latestOf(frontend).Reason, "no instance became ready within 15s")
}
