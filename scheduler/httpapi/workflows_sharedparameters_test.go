package httpapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

// withDefaults returns a batch job with n large defaults, and these.
func withDefaults(t *testing.T, n int) (spec string, defaults map[string]string) {
	declared, defaults := map[string]api.Parameter{}, map[string]string{}
	for i := range n {
		name, value := fmt.Sprint("p", i), strings.Repeat("x", 4000)
		declared[name], defaults[name] = api.Parameter{Default: &value}, value
	}
	text, err := json.Marshal(declared)
	require.NoError(t, err)
	return `{"kind":"batch","command":"work","resources":{"cpus":0.1,"memory":"64MiB"},"parameters":` + string(text) +
		`}`, defaults
}

// Runs refer to large defaults, but every reader sees all of their parameters, even after the job is gone.
func TestSharedParameters_AreShownInFull(t *testing.T) {
	bubble.Run(t, testSharedParameters_AreShownInFull)
}
func testSharedParameters_AreShownInFull(t *testing.T) {
	const job = "ci/prod/test"
	w := beginWithConfig(t, new(memory.Storage), core.Config{History: true}, withHistory)
	spec, defaults := withDefaults(t, 2)
	w.put(job, spec)
	want := maps.Clone(defaults)
	want["p0"] = "own"
	start := func() string {
		one := api.NewRun{Group: "build", Parameters: map[string]string{"p0": "own"}}
		started, err := w.StartRuns(ctx, job, []api.NewRun{one}, client.WriteOptions{})
		require.NoError(t, err)
		w.awaitRunning(job, 1)
		return started.Runs[0]
	}
	id := start()
	for r := range w.engine.View().AllRuns {
		require.Equal(t, map[string]string{"p0": "own"}, r.Parameters, "the record has no copy of the defaults")
	}
	require.Equal(t, want, read[api.Run](w, "/v1/jobs/"+job+"/runs/"+id).Parameters)
	require.Equal(t, want, read[api.Page[api.Run]](w, "/v1/jobs/"+job+"/runs").Items[0].Parameters)
	w.end(w.taskOf(job, id), 0)
	var ended []api.Run
	for g, err := range w.FollowRunGroup(ctx, job, "build") {
		require.NoError(t, err)
		ended = append(ended, g.Ended...)
	}
	require.Equal(t, want, ended[0].Parameters)

	start() // it ends in the entry that deletes it
	_, err := w.RemoveJob(ctx, job, client.WriteOptions{})
	require.NoError(t, err)
	require.Nil(t, w.engine.View().Job(job), "the job is gone")
	w.awaitHistory()
	past, err := w.PastRuns(ctx, api.HistoryFilter{Job: job, Parameters: map[string]string{"p0": "own"}})
	require.NoError(t, err)
	require.Len(t, past.Items, 2)
	for _, r := range past.Items {
		require.Equal(t, want, r.Parameters)
	}
}

// pageSizes reads a list page by page, and returns how many items each page has.
func pageSizes[T any](w *world, path string) (sizes []int) {
	for cursor := ""; ; {
		page := read[api.Page[T]](w, path+"limit=1000&cursor="+cursor)
		if sizes, cursor = append(sizes, len(page.Items)), page.Next; cursor == "" {
			return sizes
		}
	}
}

func TestRuns_PagesOfLargeRunsEndEarly(t *testing.T) {
	bubble.Run(t, testRuns_PagesOfLargeRunsEndEarly)
}
func testRuns_PagesOfLargeRunsEndEarly(t *testing.T) {
	const job = "ci/prod/test"
	w := beginWithConfig(t, new(memory.Storage), core.Config{History: true}, withHistory)
	spec, _ := withDefaults(t, 30)
	w.put(job, spec)
	_, err := w.StartRuns(ctx, job, make([]api.NewRun, 80), client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, []int{70, 10}, pageSizes[api.Run](w, "/v1/jobs/"+job+"/runs?"))
	_, err = w.RemoveJob(ctx, job, client.WriteOptions{})
	require.NoError(t, err)
	require.Nil(t, w.engine.View().Job(job), "the job is gone")
	w.awaitHistory()
	require.Equal(t, []int{70, 10}, pageSizes[api.Run](w, "/v1/history/runs?job="+job+"&"))
}

func TestWorkflowRuns_PagesOfLargeWorkflowsEndEarly(t *testing.T) {
	bubble.Run(t, testWorkflowRuns_PagesOfLargeWorkflowsEndEarly)
}
func testWorkflowRuns_PagesOfLargeWorkflowsEndEarly(t *testing.T) {
	w := begin(t)
	w.put("ci/prod/test", batch)
	tasks := []string{`"first":{"run":"ci/prod/test"}`}
	for i := range 999 {
		tasks = append(tasks, fmt.Sprintf(`"t%d":{"run":"ci/prod/test","needs":["first"]}`, i))
	}
	w.put("ci/prod/flow", `{"kind":"workflow","tasks":{`+strings.Join(tasks, ",")+`}}`)
	_, err := w.StartRuns(ctx, "ci/prod/flow", make([]api.NewRun, 25), client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, []int{22, 3}, pageSizes[api.WorkflowRun](w, "/v1/jobs/ci/prod/flow/workflow-runs?"))
}
