package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const slowStop = `"stop":{"grace":"30m"}`

// newSlowStopCluster returns a full cluster whose tasks take half an hour to stop.
func newSlowStopCluster(t *testing.T, agents int) *fullCluster {
	c := newFullCluster(t, 1, agents, slowStop)
	c.usesGrace = true
	return c
}

func TestPreempt_OnceWhileAVictimIsSlowToStop(t *testing.T) {
	for name, rules := range map[string][]string{
		"anywhere":     nil,
		"on one agent": {`"constraints":["host = a3"]`},
		"with a limit": {`"limits":{"rack":1}`},
	} {
		t.Run(name, func(t *testing.T) {
			c := newSlowStopCluster(t, 20)
			c.startRuns(productionBatch, 3.9, 1, rules...)
			c.pass(32 * minute)
			require.Equal(t, 1, c.launched(productionBatch))
			require.Equal(t, 1, c.preempted())
		})
	}
}

func TestPreempt_OnceForEachPinnedTask(t *testing.T) {
	c := newSlowStopCluster(t, 2)
	c.submit(c.service(productionService, 3, `"per_agent":true`, `"update":{"deadline":"1h"}`))
	c.pass(32 * minute)
	require.Equal(t, 2, c.launched(productionService))
	require.Equal(t, 2, c.preempted())
}

func TestPreempt_ANewDeployAwaitsTheSameVictim(t *testing.T) {
	c := newSlowStopCluster(t, 20)
	c.startRuns(productionBatch, 3.9, 1)
	c.pass(2 * minute)
	c.submit(c.put("batch", productionBatch, 3.8))
	c.pass(30 * minute)
	require.Equal(t, 1, c.launched(productionBatch))
	require.Equal(t, 1, c.preempted())
}

func TestPreempt_AQuickVictimRatherThanWaitForASlowOne(t *testing.T) {
	c := newSlowStopCluster(t, 40)
	c.startRuns("ci/devel/tests", 3.9, 1, `"priority":1`)
	c.finishRun(develFiller)
	c.startRuns(productionBatch, 3.9, 1)
	c.pass(5 * minute)
	require.Equal(t, 1, c.launched(productionBatch))
	require.Equal(t, 2, c.preempted())
}

func TestPreempt_AnotherVictimIfOneOutlastsItsGrace(t *testing.T) {
	c := newFullCluster(t, 1, 4)
	c.grace = 60 * minute
	c.startRuns(productionBatch, 3.9, 1)
	c.pass(5 * minute)
	require.Equal(t, 2, c.preempted())
}

func TestPreempt_AHigherPriorityTakesOverASlowVictim(t *testing.T) {
	c := newSlowStopCluster(t, 4)
	c.startRuns(productionBatch, 3.9, 100)
	c.pass(2 * minute)
	c.startRuns("web/prod/urgent", 3.9, 1, `"priority":100`)
	c.pass(29*minute + 30_000)
	require.Equal(t, 1, c.launched("web/prod/urgent"))
}

func TestPreempt_ClaimsSurviveAFailover(t *testing.T) {
	for name, before := range map[string]int64{"early": 2 * minute, "just before the end": 30*minute + 30_000} {
		t.Run(name, func(t *testing.T) {
			c := newSlowStopCluster(t, 20)
			c.startRuns("ci/devel/tests", 0.5, 100, `"priority":1`, slowStop) // these would take what is not claimed
			c.startRuns(productionBatch, 0.5, 16)
			c.pass(before)
			c.failOver()
			c.pass(32*minute - before)
			require.Equal(t, 16, c.launched(productionBatch))
			require.Equal(t, 2, c.preempted())
		})
	}
}

func TestPreempt_ClaimsOfPinnedTasksSurviveAFailover(t *testing.T) {
	c := newSlowStopCluster(t, 2)
	c.submit(c.service(productionService, 3, `"per_agent":true`, `"update":{"deadline":"1h"}`))
	c.pass(2 * minute)
	c.failOver()
	require.Equal(t, 2, c.core.placer.Claims(c.core.jobByKey[productionService].target().class.placing))
	c.pass(30 * minute)
	require.Equal(t, 2, c.launched(productionService))
	require.Equal(t, 2, c.preempted())
}

// claimBesidePerAgent runs a per-agent service on a full cluster, and lets a run await a slow victim on one agent.
func claimBesidePerAgent(t *testing.T, job string) *fullCluster {
	c := newSlowStopCluster(t, 2)
	c.submit(c.service(job, 0.3, `"per_agent":true`))
	c.pass(minute)
	c.startRuns(productionBatch, 3.9, 1, onFirst)
	c.pass(2 * minute)
	require.Len(t, c.ready(job), 2)
	require.Equal(t, 1, c.preempted())
	return c
}

func TestPreempt_APerAgentTaskIsReplacedBesideASlowVictim(t *testing.T) {
	for _, job := range []string{productionService, "web/devel/logs"} {
		for name, replace := range map[string]func(*fullCluster){
			"after a crash": func(c *fullCluster) {
				for _, task := range c.ready(job) {
					c.end(c.agent(task.Agent), task.Id, MesosFailed)
				}
			},
			"by a deploy": func(c *fullCluster) { c.submit(c.service(job, 0.29, `"per_agent":true`)) },
		} {
			t.Run(job+" "+name, func(t *testing.T) {
				c := claimBesidePerAgent(t, job)
				old := c.ready(job)
				replace(c)
				c.pass(5 * minute)
				require.Len(t, c.ready(job), 2)
				for i, task := range c.ready(job) {
					require.NotEqual(t, old[i].Id, task.Id)
				}
				c.pass(25 * minute)
				require.Equal(t, 1, c.launched(productionBatch))
				require.Equal(t, 1, c.preempted())
			})
		}
	}
}

func TestPreempt_OtherProductionLeavesWhatTheClaimNeeds(t *testing.T) {
	c := newSlowStopCluster(t, 2)
	c.startRuns(productionBatch, 4.2, 1, onFirst) // needs the victim's CPUs and most of the free ones
	c.pass(2 * minute)
	c.startRuns("web/prod/small", 0.3, 1, onFirst)
	c.pass(30_000)
	require.Zero(t, c.launched("web/prod/small"))
}
