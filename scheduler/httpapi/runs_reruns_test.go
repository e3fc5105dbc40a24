package httpapi_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

// finishRun starts a run without retries, lets it exit with a status, and returns its ID.
func (w *world) finishRun(job string, run api.NewRun, status int) string {
	w.Helper()
	run.Retries = new(0)
	started, err := w.StartRuns(ctx, job, []api.NewRun{run}, client.WriteOptions{})
	require.NoError(w, err)
	w.awaitRunning(job, 1)
	w.end(w.taskOf(job, started.Runs[0]), status)
	w.awaitHistory()
	return started.Runs[0]
}

func TestRunGroup_SecondRerunReplacesTheFirst(t *testing.T) {
	bubble.Run(t, testRunGroup_SecondRerunReplacesTheFirst)
}
func testRunGroup_SecondRerunReplacesTheFirst(t *testing.T) {
	const job = "ci/prod/test"
	w := beginWithConfig(t, new(memory.Storage), core.Config{FinishedKeep: 3, History: true}, withHistory)
	w.put(job, batch)
	requireCounts := func(group string, want api.RunCounts) {
		t.Helper()
		g, err := w.RunGroup(ctx, job, group)
		require.NoError(t, err)
		require.Equal(t, want, g.Runs, group)
	}

	original := w.finishRun(job, api.NewRun{Group: "live"}, 1)
	for _, status := range []int{1, 1, 0} {
		w.finishRun(job, api.NewRun{RerunOf: original}, status)
	}
	requireCounts("live", api.RunCounts{Total: 1, Succeeded: 1})

	original = w.finishRun(job, api.NewRun{Group: "expired"}, 1)
	first := w.finishRun(job, api.NewRun{RerunOf: original}, 1)
	for range 3 {
		w.finishRun(job, api.NewRun{}, 0)
	}
	require.Nil(t, w.engine.View().Run(job, first))
	w.finishRun(job, api.NewRun{RerunOf: original}, 0)
	requireCounts("expired", api.RunCounts{Total: 1, Succeeded: 1})

	original = w.finishRun(job, api.NewRun{Group: "other work"}, 1)
	w.finishRun(job, api.NewRun{RerunOf: original, Parameters: map[string]string{"n": "7"}}, 1)
	w.finishRun(job, api.NewRun{RerunOf: original}, 0)
	requireCounts("other work", api.RunCounts{Total: 2, Succeeded: 1, Failed: 1})
}
