package httpapi_test

import (
	"net/http"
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

func TestRunGroup_TwoCallersRepeatAFailureOnce(t *testing.T) {
	bubble.Run(t, testRunGroup_TwoCallersRepeatAFailureOnce)
}
func testRunGroup_TwoCallersRepeatAFailureOnce(t *testing.T) {
	const job, build = "ci/prod/test", "build-1"
	w := begin(t)
	w.put(job, batch)
	failed := []string{w.cancelledRun(job, build), w.cancelledRun(job, build)}

	// Idempotency keys belong to their callers, so two callers never share one.
	overtaken := w.overtakenClient(func() {
		_, err := w.StartRuns(ctx, job, []api.NewRun{{RerunOf: failed[0]}}, client.WriteOptions{})
		require.NoError(t, err)
	})
	started, err := overtaken.RepeatFailures(ctx, job, build, client.WriteOptions{})
	require.NoError(t, err)
	require.Len(t, started, 1)
	require.Equal(t, failed[1], w.engine.View().Run(job, started[0]).RerunOf)

	w.cancelRun(job, started[0])
	overtaken = w.overtakenClient(func() {
		_, err := w.RepeatFailures(ctx, job, build, client.WriteOptions{IdempotencyKey: "another caller's"})
		require.NoError(t, err)
	})
	started, err = overtaken.RepeatFailures(ctx, job, build, client.WriteOptions{})
	require.NoError(t, err)
	require.Empty(t, started)
	g, err := w.RunGroup(ctx, job, build)
	require.NoError(t, err)
	require.Equal(t, 2, g.Runs.Total)
}

// cancelledRun adds a cancelled run to a group, and returns its ID.
func (w *world) cancelledRun(job, group string) string {
	w.Helper()
	started, err := w.StartRuns(ctx, job, []api.NewRun{{Group: group}}, client.WriteOptions{})
	require.NoError(w, err)
	w.cancelRun(job, started.Runs[0])
	return started.Runs[0]
}

// overtakenClient returns a client that calls a function before each write.
func (w *world) overtakenClient(before beforeWrite) *client.Client {
	w.Helper()
	c, err := client.New(w.url, client.WithActor("tester"), client.WithHTTPClient(&http.Client{Transport: before}))
	require.NoError(w, err)
	return c
}
