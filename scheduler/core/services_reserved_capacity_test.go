package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const rival = "news/prod/site"

// withRival returns a cluster in which a service fills its agent, and another team's waits with a higher priority.
func withRival(t *testing.T, job string) *storageCluster {
	c := parallelCluster(t, 1)
	c.must(c.service(job, 15, onFirst, stopsFirst, `"stop":{"drain":"5s"}`))
	c.must(c.service(rival, 15, onFirst, `"priority":10`))
	return c
}

func TestKept_ForARestartAcrossAFailover(t *testing.T) {
	c := withRival(t, frontend)
	old := c.ready(frontend)[0].Id
	c.submit(RestartInstance{Job: frontend})
	c.failOver()
	c.run(1)
	require.Equal(t, frontend, c.core.Observe().Agents[0].HeldFor[0].Job)
	c.run(20)
	require.Empty(t, c.ready(rival))
	require.NotEqual(t, old, c.ready(frontend)[0].Id)
	require.Empty(t, c.core.Observe().Agents[0].HeldFor)
}

func TestKept_ForARollback(t *testing.T) {
	c := withRival(t, frontend)
	c.fails = func(deploy uint32) bool { return deploy == 2 }
	c.must(c.service(frontend, 0.5, onFirst, `"update":{"stop_first":true,"retries":5}`))
	require.Equal(t, frontend, c.core.Observe().Holders[DeployOf{rival, 1}][0].Job)
	c.run(90)
	require.Equal(t, deployRolledBack, c.core.jobByKey[frontend].latest().rec.State)

	c.must(c.service(frontend, 0.5, onFirst, stopsFirst))
	require.Len(t, c.ready(rival), 1, "it gets the rest once the instance serves")
}

func TestKept_NotFromProduction(t *testing.T) {
	c := withRival(t, toy)
	require.True(t, c.core.Observe().Agents[0].Preemptible)
	c.must(RestartInstance{Job: toy})
	require.Len(t, c.ready(rival), 1)
	require.False(t, c.core.Observe().Agents[0].Preemptible)
}

func TestKept_TwoJobsDoNotCountOnOnePlace(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(replica, 8, `"constraints":["host = a1"]`))
	for _, job := range []string{frontend, rival} {
		c.must(c.service(job, 7, stopsFirst, `"prefer":["host = a0"]`))
	}
	c.must(HoldAgents{Hosts: []string{"a0"}, Drain: true})
	require.Equal(t, []int{1, 1, 1}, []int{len(c.ready(frontend)), len(c.ready(rival)), len(c.agents[0].tasks)})
}

func TestHold_SurvivesAFailover(t *testing.T) {
	const small, large = "ci/devel/small", "lab/devel/large"
	c := parallelCluster(t, 1)
	endOne := func() {
		c.end(c.agents[0], sortedKeys(c.agents[0].tasks)[0], MesosFinished)
		c.run(15)
	}
	c.must(c.put("batch", small, 5, onFirst))
	c.must(c.put("batch", large, 15, onFirst))
	c.must(StartRuns{Job: small, Runs: make([]NewRun, 10)})
	c.must(StartRuns{Job: large, Runs: make([]NewRun, 1)})
	endOne()
	require.Equal(t, 1, c.core.Observe().CapacityHolds)
	c.failOver()
	for range 3 {
		endOne()
	}
	require.Equal(t, 1, c.core.jobByKey[large].siblings.Len())
}

func TestHolders_NameTheJobBehindApart(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, onFirst, `"apart":{"`+rival+`":"host"}`))
	c.must(c.service(rival, 1, onFirst))
	c.must(c.service(toy, 1, `"apart":{"shop/*/*":"rack"}`))
	for _, job := range []string{rival, toy} {
		require.Equal(t, frontend, c.core.Observe().Holders[DeployOf{job, 1}][0].Job)
	}
}

func TestKept_StaysWhenASiblingStartsThere(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 5, stopsFirst, `"stop":{"drain":"10s"},"prefer":["host = a0"]`))
	c.submit(HoldAgents{Hosts: []string{"a0"}, Drain: true})
	c.pass(1000)
	c.play(Request{ID: 90, Op: ScaleJob{Job: frontend, Instances: 2}},
		Request{ID: 91, Op: c.service(rival, 8, `"priority":-1`)})
	c.run(20)
	require.Len(t, c.ready(frontend), 2)
}

func TestKept_ProductionGetsAPlaceThatBothHaveCountedOn(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 1, onFirst, stopsFirst, `"stop":{"drain":"2s"}`))
	c.must(c.service(frontend, 1, onFirst, stopsFirst, `"stop":{"drain":"10s"}`))
	c.submit(c.service(toy, 10, onFirst, stopsFirst))
	c.submit(c.service(frontend, 10, onFirst, stopsFirst))
	c.run(8)
	require.Zero(t, c.core.jobByKey[toy].siblings.Len())
	c.run(10)
	require.Len(t, c.ready(frontend), 1)
}
