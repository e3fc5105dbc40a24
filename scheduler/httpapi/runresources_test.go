package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestRunResources_AreShownAndRepeated(t *testing.T) {
	bubble.Run(t, testRunResources_AreShownAndRepeated)
}
func testRunResources_AreShownAndRepeated(t *testing.T) {
	const job = "ci/prod/test"
	w := begin(t, withHistory)
	w.put(job, `{"kind":"batch","command":"x","resources":{"cpus":0.1,"memory":"64MiB","max":{"cpus":1020}}}`)
	for _, bad := range []string{`{"cpus":1021}`, `{"cpus":0}`, `{"memory":"auto"}`, `{"max":{}}`, `{"gpus":0.5}`} {
		w.do("POST", "/v1/jobs/"+job+"/runs", `{"runs":[{"resources":`+bad+`}]}`).
			problem(http.StatusUnprocessableEntity)
	}
	start := func(key string, runs ...api.NewRun) (*api.Written, error) {
		return w.StartRuns(ctx, job, runs, client.WriteOptions{IdempotencyKey: key})
	}
	withCPUs := func(n float64) api.NewRun { return api.NewRun{Resources: &api.RunResources{CPUs: &n}} }
	first, err := start("one", withCPUs(0.5))
	require.NoError(t, err)
	_, err = start("one", withCPUs(0.6))
	require.Error(t, err, "a key stands for one size")
	w.awaitRunning(job, 1)
	w.end(w.taskOf(job, first.Runs[0]), 0)

	second, err := start("two",
		api.NewRun{RerunOf: first.Runs[0], Resources: &api.RunResources{Memory: new(32 * api.MiB)}})
	require.NoError(t, err)
	run, err := w.Run(ctx, job, second.Runs[0])
	require.NoError(t, err)
	require.Equal(t, "cpus=0.5,memory=32MiB", run.Resources.String())
	task, err := w.Task(ctx, run.Task)
	require.NoError(t, err)
	require.Equal(t, api.Resources{CPUs: 0.5, Memory: 32 * api.MiB}, *task.Asked)
	w.eventually("history has the run and its events", func() bool {
		runs, err := w.PastRuns(ctx, api.HistoryFilter{Job: job})
		require.NoError(t, err)
		events, err := w.PastEvents(ctx, api.HistoryFilter{Job: job, Types: []string{"run.succeeded"}})
		require.NoError(t, err)
		return len(runs.Items) == 1 && runs.Items[0].Resources.String() == "cpus=0.5" &&
			len(events.Items) == 1 && events.Items[0].Data.Resources.String() == "cpus=0.5"
	})

	// Each pending task has the reason for its own size.
	large, err := start("three", withCPUs(1010), withCPUs(1020))
	require.NoError(t, err)
	require.Contains(t, large.Warnings[0], "a run with cpus=1010 waits for a larger agent")
	for i, needs := range []string{"needs 1010", "needs 1020"} {
		w.eventually("the task has a reason", func() bool {
			task, err = w.Task(ctx, w.engine.View().Run(job, large.Runs[i]).Task)
			require.NoError(t, err)
			return task.Pending != nil
		})
		require.Contains(t, task.Pending.Summary, needs)
	}
}
