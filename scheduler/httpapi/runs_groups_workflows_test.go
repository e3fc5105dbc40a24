package httpapi_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

const (
	yearlyJob  = "data/prod/yearly"
	smallTask  = `"resources":{"cpus":0.1,"memory":"64MiB"},"command":"./work"`
	yearlySpec = `{"kind":"workflow","schedule":{"cron":"0 0 1 1 *"},"tasks":{"load":{` + smallTask + `}}}`
)

// backfillYears backfills a year of yearlyJob for each exit status, and lets its task exit with that.
func (w *world) backfillYears(first int, statuses ...int) *api.Backfilled {
	w.Helper()
	from := time.Date(first, 1, 1, 0, 0, 0, 0, time.UTC)
	b, err := w.Backfill(ctx, yearlyJob, api.Backfill{From: from, To: from.AddDate(len(statuses), 0, 0)},
		client.WriteOptions{})
	require.NoError(w, err)
	for _, status := range statuses {
		w.endYear(status)
	}
	return b
}

func (w *world) endYear(status int) {
	w.Helper()
	w.end(w.awaitRunning(yearlyJob+"--load", 1)[0].ID, status)
	w.awaitHistory()
}

func TestRunGroup_RerunLeavesOutSupersededIntervals(t *testing.T) {
	bubble.Run(t, testRunGroup_RerunLeavesOutSupersededIntervals)
}
func testRunGroup_RerunLeavesOutSupersededIntervals(t *testing.T) {
	w := begin(t, withHistory)
	w.put(yearlyJob, yearlySpec)
	b := w.backfillYears(2010, 1, 1, 1)
	w.backfillYears(2010, 0)
	_, err := w.StartRuns(ctx, yearlyJob, []api.NewRun{{RerunOf: b.Runs[1], Group: "other"}}, client.WriteOptions{})
	require.NoError(t, err)
	w.endYear(0)

	result, err := w.RerunGroup(ctx, yearlyJob, api.RerunGroup{Group: b.Group}, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, 2, result.Superseded)
	require.Len(t, result.Runs, 1)
	require.Equal(t, b.Runs[2], w.engine.View().Run(yearlyJob, result.Runs[0]).RerunOf)
}

func TestRunGroup_AWorkflowsRerunRevivesItsBackfill(t *testing.T) {
	bubble.Run(t, testRunGroup_AWorkflowsRerunRevivesItsBackfill)
}
func testRunGroup_AWorkflowsRerunRevivesItsBackfill(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history.db")
	withSameHistory := func(w *world) { withHistoryAt(w, path) }
	w := begin(t, withSameHistory)
	w.put(yearlyJob, yearlySpec)
	b := w.backfillYears(2010, 1, 1, 1)
	w = w.withRunGroup(yearlyJob, b.Group, nil, withSameHistory)
	_, err := w.Rerun(ctx, yearlyJob, api.Rerun{Runs: b.Runs[:1]}, client.WriteOptions{})
	require.NoError(t, err)
	w.endYear(0)
	w.requireRunCounts(yearlyJob, b.Group, api.RunCounts{Total: 3, Succeeded: 1, Failed: 2})
}

func TestRunGroup_CountsExpiredItems(t *testing.T) { bubble.Run(t, testRunGroup_CountsExpiredItems) }
func testRunGroup_CountsExpiredItems(t *testing.T) {
	const job = "data/prod/fan"
	w := beginWithConfig(t, new(memory.Storage), core.Config{FinishedKeep: 3})
	w.put(job, `{"kind":"workflow","tasks":{"load":{`+smallTask+`,"each":["a","b","c","d"]}}}`)
	started, err := w.StartRuns(ctx, job, []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(t, err)
	tasks := w.awaitRunning(job+"--load", 4)
	for i, status := range []int{1, 0, 0, 0} {
		w.end(tasks[i].ID, status)
	}
	w.requireRunCounts(job+"--load", started.Runs[0], api.RunCounts{Total: 4, Succeeded: 3, Failed: 1})
}

func TestRunGroup_LostOutputsOutlastAMark(t *testing.T) {
	bubble.Run(t, testRunGroup_LostOutputsOutlastAMark)
}
func testRunGroup_LostOutputsOutlastAMark(t *testing.T) {
	const job = "data/prod/report"
	w := beginWithConfig(t, new(memory.Storage), core.Config{Upload: &api.Upload{}})
	w.put(job, `{"kind":"workflow","tasks":{"a":{`+smallTask+`,"outputs":["a.xml"]},"b":{`+smallTask+`},"c":{`+
		smallTask+`,"needs":["b"]}}}`)
	started, err := w.StartRuns(ctx, job, []api.NewRun{{Group: "g"}}, client.WriteOptions{})
	require.NoError(t, err)
	end := &api.Report{Phase: api.PhaseEnd, Exited: true, NoOutputs: 1}
	w.deliver(w.mesos.update(w.awaitRunning(job+"--a", 1)[0].ID, core.MesosFinished, end))
	w.end(w.awaitRunning(job+"--b", 1)[0].ID, 1)
	_, err = w.SucceedTask(ctx, job, started.Runs[0], "b", api.TaskValues{}, client.WriteOptions{})
	require.NoError(t, err)
	w.end(w.awaitRunning(job+"--c", 1)[0].ID, 0)

	result, err := w.RerunGroup(ctx, job, api.RerunGroup{Group: "g"}, client.WriteOptions{})
	require.NoError(t, err)
	require.Empty(t, result.Runs)
	require.Equal(t, 1, result.OutputsLost)
}
