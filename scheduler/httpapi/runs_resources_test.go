package httpapi_test

import (
	"net/http"
	"strings"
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

func TestRunResources_ThatDoNotFitADeployAreReported(t *testing.T) {
	bubble.Run(t, testRunResources_ThatDoNotFitADeployAreReported)
}
func testRunResources_ThatDoNotFitADeployAreReported(t *testing.T) {
	const job = "ci/prod/test"
	spec := func(memory string) string {
		return `{"kind":"batch","command":"x","max_running":1,"resources":{"cpus":0.1,"memory":"` + memory + `"}}`
	}
	w := begin(t)
	w.put(job, spec("512MiB"))
	sized := []api.NewRun{{Resources: &api.RunResources{Memory: new(400 * api.MiB)}}}
	_, err := w.StartRuns(ctx, job, sized, client.WriteOptions{})
	require.NoError(t, err)
	w.awaitRunning(job, 1)
	waiting, err := w.StartRuns(ctx, job, append(sized, api.NewRun{}), client.WriteOptions{})
	require.NoError(t, err)

	const why = "resources.memory is 400MiB, but the job allows at most 256MiB"
	want := "1 waiting run of ci/prod/test will not get the new spec: " + waiting.Runs[0] +
		" keeps deploy 1, since its resources do not fit the new one: " + why
	require.NotContains(t, w.do("POST", "/v1/jobs/"+job+"/plan", spec("400MiB")).body, "waiting run")
	require.Contains(t, w.do("POST", "/v1/jobs/"+job+"/plan", spec("256MiB")).body, want)
	require.Contains(t, strings.Join(w.put(job, spec("256MiB")).Warnings, "\n"), want)
	run, err := w.Run(ctx, job, waiting.Runs[0])
	require.NoError(t, err)
	require.Contains(t, run.Reason, "max_running is 1; stays on deploy 1: its resources do not fit deploy 2: "+why)

	require.Empty(t, w.put(job, spec("450MiB")).Warnings)
	require.Contains(t, w.do("POST", "/v1/jobs/"+job+"/rollback", `{"to":2}`).body, "keeps deploy 3")
}

func TestRunResources_PlanStartsNothing(t *testing.T) {
	bubble.Run(t, testRunResources_PlanStartsNothing)
}
func testRunResources_PlanStartsNothing(t *testing.T) {
	w := begin(t)
	w.put("ci/prod/flow", `{"kind":"workflow","tasks":{"a":{"command":"x",`+
		`"resources":{"cpus":0.1,"memory":"64MiB","max":{"cpus":1}}}}}`)
	job := api.PartKey("ci/prod/flow", "a") // it can be run by hand, so its maximum applies
	withCPUs := func(n float64) []api.NewRun { return []api.NewRun{{Resources: &api.RunResources{CPUs: &n}}} }
	_, err := w.PlanRuns(ctx, job, withCPUs(2))
	require.ErrorContains(t, err, "the job allows at most 1")
	_, err = w.PlanRuns(ctx, job, withCPUs(1))
	require.NoError(t, err)
	page, err := w.Runs(ctx, job, client.RunFilter{})
	require.NoError(t, err)
	require.Empty(t, page.Items)

	_, err = w.StartRuns(ctx, job, withCPUs(1), client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, 1.0, w.awaitRunning(job, 1)[0].Asked.CPUs)
}
