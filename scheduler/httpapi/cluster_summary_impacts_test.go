package httpapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// impacts returns a line for each impact of the summary.
func (w *world) impacts() (all []string) {
	for _, i := range read[api.Summary](w, "/v1/summary").Impacts {
		all = append(all, fmt.Sprintf("%s %s %d/%d %s", i.Cause.Job, i.Level, i.Ready, i.Wanted, i.Cause.Reason))
	}
	return all
}

// instance returns the only live task of a job.
func (w *world) instance(job string) api.Task {
	w.Helper()
	tasks := read[api.Page[api.Task]](w, "/v1/jobs/"+job+"/tasks").Items
	require.Len(w, tasks, 1)
	return tasks[0]
}

func TestImpacts_OutagesComeFirst(t *testing.T) { bubble.Run(t, testImpacts_OutagesComeFirst) }
func testImpacts_OutagesComeFirst(t *testing.T) {
	const spec = `{"kind":"service","ready":{"after":"%s"},"update":{"retries":0},` + work + `}`
	const huge = `{"kind":"service","command":"x","instances":2,"resources":{"cpus":1024,"memory":"64MiB"}}`
	w := begin(t)
	w.put("a/prod/report", batch)
	w.runOnce("a/prod/report", 1)
	w.put("b/devel/new", fmt.Sprintf(spec, "5m"))
	w.end(w.awaitRunning("b/devel/new", 1)[0].ID, 1)
	w.put("c/prod/fine", fmt.Sprintf(spec, "0s"))
	w.put("d/prod/slow", fmt.Sprintf(spec, "5m"))
	w.put("z/prod/huge", huge)
	require.NotContains(t, fmt.Sprint(w.impacts()), "huge", "it has time to start")
	bubble.Advance(2 * time.Minute)
	require.Equal(t, []string{
		"z/prod/huge down 0/2 instances_missing",
		"b/devel/new down 0/1 deploy_failed",
		"a/prod/report failed_run 0/0 run_failed",
	}, w.impacts())
	s := read[api.Summary](w, "/v1/summary")
	require.Contains(t, s.Impacts[0].Cause.Message, "instance 0 is pending: does not fit on the only agent")
	require.Equal(t, []api.ImpactCount{
		{Level: api.ImpactDown, Total: 2, Production: 1}, {Level: api.ImpactFailedRun, Total: 1, Production: 1},
	}, s.ImpactCounts)
}

func TestImpacts_CrashLoopKeepsItsStart(t *testing.T) {
	bubble.Run(t, testImpacts_CrashLoopKeepsItsStart)
}
func testImpacts_CrashLoopKeepsItsStart(t *testing.T) {
	const job = "web/prod/shop"
	w := begin(t)
	w.put(job, `{"kind":"service","ready":{"after":"1s"},`+work+`}`)
	require.Equal(t, "starting", w.awaitRunning(job, 1)[0].Condition())
	bubble.Advance(time.Hour)
	require.Equal(t, "ready", w.instance(job).Condition())
	require.Empty(t, w.impacts())

	began := time.Now()
	w.end(w.instance(job).ID, 1)
	require.Equal(t, []string{job + " down 0/1 instances_missing"}, w.impacts())
	for i := range 3 {
		bubble.Advance(15 * time.Second)
		require.True(t, w.instance(job).Ready, "it serves briefly")
		if i == 2 {
			require.Equal(t, []string{job + " degraded 1/1 tasks_failing"}, w.impacts())
			require.WithinDuration(t, began, *read[api.Summary](w, "/v1/summary").Impacts[0].Since, time.Second)
		}
		w.end(w.instance(job).ID, 1)
	}
	require.Equal(t, []string{job + " down 0/1 tasks_failing"}, w.impacts())
	require.Equal(t, "failing", w.instance(job).Condition())
	require.Equal(t, 4, w.instance(job).Restarts)
	w = w.restart()
	require.WithinDuration(t, began, *read[api.Summary](w, "/v1/summary").Impacts[0].Since, time.Second)

	w.put(job, `{"kind":"service","instances":2,"ready":{"after":"1s"},`+work+`}`)
	require.Equal(t, []string{job + " down 0/2 tasks_failing"}, w.impacts())
	require.WithinDuration(t, began, *read[api.Summary](w, "/v1/summary").Impacts[0].Since, time.Second)
}

func TestSummary_CountsNoInternalJobs(t *testing.T) { bubble.Run(t, testSummary_CountsNoInternalJobs) }
func testSummary_CountsNoInternalJobs(t *testing.T) {
	w := begin(t)
	w.put("data/prod/etl", `{"kind":"workflow","tasks":{"load":{`+work+`}}}`)
	s := read[api.Summary](w, "/v1/summary")
	require.Equal(t, map[string]int{"idle": 1}, s.Statuses)
	require.Equal(t, 1, s.Teams[0].Jobs)
}
