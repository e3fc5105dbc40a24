package ui

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
)

const (
	// maxGridRuns limits the runs on a workflow's page, and maxGridCells their total number of tasks: the page of a
	// workflow with thousands of tasks shows fewer runs.
	maxGridRuns, maxGridCells = 20, 8000
	// maxGridRows is how many tasks the page shows.
	maxGridRows = 100
)

// workflowGrid shows the latest runs of a workflow: a column for each, and a row for each task.
type workflowGrid struct {
	Runs    []gridColumn // by interval, the newest last
	Rows    []gridRow
	More    int    // number of omitted tasks; those that succeeded in all runs are omitted first
	Problem string // why the runs are not known
}

// gridColumn is a run.
type gridColumn struct {
	*api.WorkflowRun
	Path      string
	Label     string // see runLabel
	Zone      string // of Day and Hour
	HasRerun  bool   // a later column continues it
	Day, Hour string // column heading; each is empty where it would be redundant
	Tall      int    // height of the bar that shows how long it took, in pixels
}

// Top returns where the bar begins.
func (c gridColumn) Top() int { return maxBarHeight - c.Tall }

// States returns the states for the legend.
func (*workflowGrid) States() []string { return taskStates }

// Zones returns the time zones of the columns: several if the schedule's has changed.
func (g *workflowGrid) Zones() (zones []string) {
	for _, c := range g.Runs {
		zones = append(zones, c.Zone)
	}
	return slices.Compact(zones)
}

// gridRow is a task in each of the runs, nil in runs that did not have it.
type gridRow struct {
	Task  string
	Cells []*api.TaskProgress
}

// loadWorkflowGrid loads the latest runs of the page's workflow.
func (v *visit) loadWorkflowGrid(spec *api.Spec) (*workflowGrid, error) {
	page, err := v.WorkflowRuns(v.ctx(), v.job(), "", max(2, min(maxGridRuns, maxGridCells/max(1, len(spec.Tasks)))))
	if p := (*api.Problem)(nil); errors.As(err, &p) && p.Status == http.StatusServiceUnavailable {
		return &workflowGrid{Problem: p.Detail}, nil // history is unavailable; the rest of the page does not need it
	} else if err != nil {
		return nil, err
	}
	runs := page.Items
	slices.SortStableFunc(runs, func(a, b api.WorkflowRun) int {
		return cmp.Or(a.DueAt().Compare(b.DueAt()), a.CreatedAt.Compare(b.CreatedAt))
	})
	g := &workflowGrid{Runs: gridColumns(runs, zoneOf(spec), v.ui.Now())}
	g.addRows(runs)
	return g, nil
}

// maxBarHeight is the height of the bar of the run that took longest.
const maxBarHeight = 40

func gridColumns(runs []api.WorkflowRun, zone *time.Location, now time.Time) []gridColumn {
	all, longest := make([]gridColumn, len(runs)), time.Millisecond
	for i := range runs {
		longest = max(longest, runDuration(&runs[i].Run, now))
	}
	day, daily := "", true
	for i := range runs {
		r := &runs[i]
		at := r.CreatedAt.In(zone)
		if r.Interval != nil {
			at = r.Interval.Start.In(r.Interval.Location())
		}
		if r.Interval == nil || r.Interval.End.Sub(r.Interval.Start) < 20*time.Hour {
			daily = false
		}
		all[i] = gridColumn{WorkflowRun: r, Path: pathOf("ui/jobs", r.Job, "runs", r.ID), Label: runLabel(r.Run),
			Zone:     at.Location().String(),
			HasRerun: slices.ContainsFunc(runs, func(other api.WorkflowRun) bool { return other.RerunOf == r.ID }),
			Day:      at.Format("2 Jan"), Hour: at.Format("15:04"),
			Tall: max(2, int(maxBarHeight*runDuration(&r.Run, now)/longest))}
	}
	for i := range all {
		if daily {
			all[i].Hour = ""
		} else if all[i].Day == day {
			all[i].Day = ""
		} else {
			day = all[i].Day
		}
	}
	return all
}

// runDuration returns how long a run has taken.
func runDuration(r *api.Run, now time.Time) time.Duration {
	switch {
	case r.StartedAt == nil:
		return 0
	case r.EndedAt != nil:
		now = *r.EndedAt
	}
	return now.Sub(*r.StartedAt)
}

// addRows adds a row for each task: first those of the newest run, in its order, then those that only earlier ones
// have.
func (g *workflowGrid) addRows(runs []api.WorkflowRun) {
	rows, at := []gridRow{}, map[string]int{}
	for i := range slices.Backward(runs) {
		for t := range runs[i].Tasks {
			task := &runs[i].Tasks[t]
			row, ok := at[task.Name]
			if !ok {
				row = len(rows)
				at[task.Name], rows = row, append(rows, gridRow{task.Name, make([]*api.TaskProgress, len(runs))})
			}
			rows[row].Cells[i] = task
		}
	}
	g.More = len(rows) - maxGridRows
	if g.More > 0 {
		rows = mostUrgent(rows, maxGridRows, func(r gridRow) int {
			worst := 9
			for _, c := range r.Cells {
				if c != nil {
					worst = min(worst, urgency(c.State))
				}
			}
			return worst
		})
	}
	g.Rows = rows
}

// mostUrgent returns the most urgent items, in their order.
func mostUrgent[T any](all []T, limit int, urgency func(T) int) []T {
	indexes := make([]int, len(all))
	for i := range all {
		indexes[i] = i
	}
	slices.SortStableFunc(indexes, func(a, b int) int { return urgency(all[a]) - urgency(all[b]) })
	indexes = indexes[:min(limit, len(indexes))]
	slices.Sort(indexes)
	chosen := make([]T, len(indexes))
	for i, at := range indexes {
		chosen[i] = all[at]
	}
	return chosen
}

// zoneOf returns the time zone of a job's schedule.
func zoneOf(spec *api.Spec) *time.Location {
	if spec == nil || spec.Schedule == nil {
		return time.UTC
	}
	if zone, err := time.LoadLocation(spec.Schedule.Zone); err == nil {
		return zone
	}
	return time.UTC
}
