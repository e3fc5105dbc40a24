package cli

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestGrid_HasAColumnForEachDateAndForAnOldFailure(t *testing.T) {
	t.Parallel()
	run := func(id string, day int, state string, createdDay int) api.WorkflowRun {
		date := func(day int) time.Time { return time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC) }
		return api.WorkflowRun{ID: id, State: state, CreatedAt: date(createdDay), EndedAt: new(date(createdDay)),
			Interval: &api.RunInterval{Start: date(day), End: date(day + 1), Zone: "UTC"}}
	}
	_, out, errs := newFakeAPI(t, map[string]any{
		"GET " + helloPath: api.Job{Job: "web/devel/hello", Attention: []api.Attention{{Run: "old"}}},
		"GET " + helloPath + "/workflow-runs": api.Page[api.WorkflowRun]{Items: []api.WorkflowRun{
			run("repair", 3, "succeeded", 9), run("d", 4, "active", 5), run("c", 3, "failed", 4),
			run("b", 2, "succeeded", 3), run("old", 1, "failed", 2),
		}},
	}).run("workflow", "grid", "web/devel/hello", "-n", "2")
	require.Regexp(t, `^TASK +01-01 00:00 UTC +01-03 00:00 UTC +01-04 00:00 UTC\n`+
		`whole run +failed +succeeded +active\n$`, out, errs)
	require.Equal(t, "note: there is 1 more: `-n -1` lists all\n", errs)
}

func TestGrid_KeepsTheLatestDatesAfterALargeBackfill(t *testing.T) {
	t.Parallel()
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	run := func(date, createdDay int) api.Run {
		return api.Run{ID: fmt.Sprint("d", date), State: "succeeded", CreatedAt: day(createdDay),
			EndedAt: new(day(createdDay)), Interval: &api.RunInterval{Start: day(date), End: day(date + 1), Zone: "UTC"}}
	}
	newest, all := api.Page[api.WorkflowRun]{Next: "more"}, api.Page[api.Run]{}
	for date := 1; date > -200; date-- {
		all.Items = append(all.Items, run(date, 30))
		newest.Items = append(newest.Items, api.WorkflowRun{Run: run(date, 30)})
	}
	all.Items = append(all.Items, run(21, 22), run(20, 21))
	_, out, errs := newFakeAPI(t, map[string]any{
		"GET " + helloPath: api.Job{Job: "web/devel/hello"}, "GET " + helloPath + "/workflow-runs": newest,
		"GET " + helloPath + "/runs": all, "GET /v1/history/runs": api.HistoryPage[api.Run]{},
	}).run("workflow", "grid", "web/devel/hello", "-n", "2")
	require.Regexp(t, `^TASK +01-20 00:00 UTC +01-21 00:00 UTC\n`, out, errs)
	require.Equal(t, "note: there are 201 more: `-n -1` lists all\n", errs)
}
