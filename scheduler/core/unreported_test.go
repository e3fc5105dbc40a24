package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReusedExecutor_LostTaskThatMayHaveRunIsAnAttempt(t *testing.T) {
	t.Parallel()
	for update, attempt := range map[string]uint32{
		"FAILED by=agent reason=EXECUTOR_TERMINATED": 2,
		"GONE by=master":                      2,
		"ERROR by=master reason=TASK_INVALID": 1, // it never reached the executor
	} {
		w := newWorld(t)
		w.do("lead")
		w.do(`put {"job":"ci/prod/build","kind":"batch"}`)
		w.step(Request{Op: StartRuns{Job: "ci/prod/build", Runs: make([]NewRun, 2)}})
		w.do("offer a1 cpus=1.01 mem=4096")
		w.do("update abcd-000002 FINISHED lingers")
		w.do("offer a1 cpus=1.01 mem=4096")
		w.do("update abcd-000004 " + update)
		require.Equal(t, attempt, w.core.taskByID["abcd-000005"].rec.Attempt, update)
		require.Equal(t, attempt == 2, w.core.taskByID["abcd-000004"] != nil, "%s: the lost task is kept", update)
	}
}

func TestValues_AreAwaitedAgainWhenTheAgentReturns(t *testing.T) {
	c := parallelCluster(t, 1)
	c.deploy(`{"job":"a/prod/flow","kind":"workflow","tasks":{"load":{"command":"load",` +
		`"resources":{"cpus":1,"memory":"64MiB"}}}}`)
	c.must(StartRuns{Job: "a/prod/flow", Runs: make([]NewRun, 1)})
	task := c.core.jobByKey["a/prod/flow--load"].runs.first.task
	report := func(state MesosState) {
		c.play(Update{Task: task.rec.Id, Agent: task.rec.Agent, State: state, Source: SourceMaster})
	}
	report(MesosFinished)
	c.run(70)
	report(MesosUnreachable)
	report(MesosFinished)
	require.True(t, task.live(), "only its agent's update has the values")
}
