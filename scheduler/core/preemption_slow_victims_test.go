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
