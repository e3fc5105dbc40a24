package ui_test

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// A backfill has made the first page of runs, and a failure is older than all columns.
func TestGrid_HasTheLatestDatesAndEveryFailure(t *testing.T) {
	t.Parallel()
	const job = "/v1/jobs/etl/prod/daily"
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	var runs []api.Run
	add := func(id string, date int, state string) {
		at := day(60 + len(runs))
		runs = append(runs, api.Run{Job: "etl/prod/daily", ID: id, State: state, CreatedAt: at, EndedAt: &at,
			Interval: &api.RunInterval{Start: day(date), End: day(date + 1)}})
	}
	add("repaired", 30, "failed")
	for date := 31; date > 1; date-- {
		if isExpired := date == 20; date != 25 && !isExpired {
			add(fmt.Sprint("d", date), date, "succeeded")
		}
	}
	add("broken", 1, "failed")
	first := api.Page[api.WorkflowRun]{Next: "more"}
	for _, r := range runs[len(runs)-21 : len(runs)-1] {
		first.Items = append(first.Items, api.WorkflowRun{Run: r})
	}
	text := renderOver(t, "/ui/jobs/etl/prod/daily", map[string]any{
		job: api.Job{Job: "etl/prod/daily", Kind: api.KindWorkflow, Spec: &api.Spec{},
			Attention: []api.Attention{{Reason: api.AttentionRunFailed, Run: "broken"}}},
		job + "/workflow-runs": first, job + "/runs": api.Page[api.Run]{Items: runs},
		job + "/tasks": struct{}{}, job + "/deploys": struct{}{},
		job + "/gaps": api.Page[api.Gap]{Items: []api.Gap{{Start: day(25), End: day(26)}}},
		"/v1/jobs":    struct{}{}, "/v1/history/runs": struct{}{},
	})
	var columns []string
	for _, m := range regexp.MustCompile(`<th><a (?:href="[^"]*/(\w+)"|class="between"[^>]*>([^<]+))`).
		FindAllStringSubmatch(text, -1) {
		columns = append(columns, m[1]+m[2])
	}
	want := []string{"broken", "…"}
	for date := 10; date <= 31; date++ {
		want = append(want, fmt.Sprint("d", date))
	}
	want[2+25-10] = "gap"
	want[2+20-10] = "…"
	require.Equal(t, want, columns)
	require.Regexp(t, `Needs attention</span> <a href="[^"]*/broken">2026-01-01`, text)
}
