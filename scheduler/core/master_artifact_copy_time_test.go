package core

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// reportCopy reports that the tasks of a job have copied for 8 s, and may for as long again.
func (w *world) reportCopy(job string) {
	const took = api.Duration(8 * time.Second)
	for _, t := range w.live(job) {
		w.step(Update{Task: t.Id, Agent: t.Agent, State: MesosStarting, Source: SourceExecutor,
			Report: &api.Report{Phase: api.PhaseFetch, Copying: &api.CacheCopy{Elapsed: took, Next: took}}})
	}
}

func TestCopyPause_ExtendsAWorkflowsTimeoutOnceForConcurrentCopies(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.play(timedWorkflow(`,"two":{"command":"two"}`)[:4]...)
	w.play("wait 8s")
	w.reportCopy("a/prod/flow--one")
	w.reportCopy("a/prod/flow--two")
	require.NotContains(t, w.play("wait 5s", "fail over", "wait 14s"), "timed out")
	require.Contains(t, w.play("wait 2s"), "timed out after 10s")
}

func TestCopyPause_ExtendsTheDeadlineOfUpdateBefore(t *testing.T) {
	t.Parallel()
	secondsToFail := func(copies bool) (seconds int) {
		w := newBeforeWorld(t)
		w.play("put "+specWithBefore(2, 2, `,"deadline":"30s"`), "offer a2 cpus=8 mem=8192")
		id := w.live(migration)[0].Id
		w.play("update "+id+" STARTING", "wait 8s")
		if copies {
			w.reportCopy(migration)
		}
		for ; w.deploy(2).State != deployFailed && seconds < 1000; seconds++ {
			w.play("wait 1s")
		}
		return seconds
	}
	require.Equal(t, secondsToFail(false)+18, secondsToFail(true))
}

func TestDamagedCache_RestartsAServiceWithinItsAvailability(t *testing.T) {
	t.Parallel()
	const job = "a/prod/web"
	w := newWorld(t)
	w.play("lead", `put {"job":"a/prod/web","kind":"service","instances":3,"availability":{"min":2},`+
		`"update":{"stop_first":true}}`, "settle "+job)
	for _, task := range w.live(job) {
		w.step(Update{Task: task.Id, Agent: task.Agent, State: MesosRunning, Source: SourceExecutor,
			Report: &api.Report{Phase: api.PhaseRun, Expires: "its files in the agent's cache were deleted"}})
	}
	w.play("wait 5s")
	stopping := 0
	for _, task := range w.live(job) {
		if task.StopAt != 0 {
			stopping++
		}
	}
	require.Equal(t, 1, stopping)
}
