package ui

import (
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/rungrid"
)

const (
	// maxGridRuns limits the runs on a workflow's page, and maxGridCells their total number of tasks: the page of a
	// workflow with thousands of tasks shows fewer runs.
	maxGridRuns, maxGridCells = 20, 8000
	// maxGridRows is how many tasks the page shows.
	maxGridRows = 100
)

// workflowGrid shows the latest runs of a workflow: a column for each date, and a row for each task.
type workflowGrid struct {
	Columns list[gridColumn] // the newest last
	Rows    []gridRow
	// Troubled links to the columns that need attention, since the window may be too narrow for all.
	Troubled []nextStep
	More     int // number of omitted tasks; those that succeeded in all runs are omitted first
}

// gridColumn is a date with the run that counts, or stands for the dates between two others.
type gridColumn struct {
	*api.WorkflowRun        // nil if it stands for dates between
	Path             string // of the run
	Label            string // see runLabel
	Zone             string // of Day and Hour
	Day, Hour        string // column heading; each is empty where it would be redundant
	Tall             int    // height of the bar that shows how long it took, in pixels
}

// Top returns where the bar begins.
func (c gridColumn) Top() int { return maxBarHeight - c.Tall }

// States returns the states for the legend.
func (*workflowGrid) States() []string { return taskStates }

// Zones returns the time zones of the columns: several if the schedule's has changed.
func (g *workflowGrid) Zones() (zones []string) {
	for _, c := range g.Columns.Listed {
		if c.WorkflowRun != nil {
			zones = append(zones, c.Zone)
		}
	}
	return slices.Compact(zones)
}

// gridRow is a task in each of the runs, nil in runs that did not have it.
type gridRow struct {
	Task  string
	Cells []*api.TaskProgress
}

// loadWorkflowGrid loads the latest runs of the page's workflow.
func (v *visit) loadWorkflowGrid(j *api.Job, gaps []api.Gap) (*workflowGrid, error) {
	size := max(2, min(maxGridRuns, maxGridCells/max(1, len(j.Spec.Tasks))))
	runs, err := rungrid.Read(v.ctx(), v.Client, j, size)
	if err != nil {
		return nil, err
	}
	dates := runs.Columns
	var columns []gridColumn
	var troubled []nextStep
	for i, date := range dates {
		if i > 0 {
			columns = append(columns, columnsBetween(dates[i-1], date, gaps)...)
		}
		c := gridColumn{WorkflowRun: runs.WithTasks(v.ctx(), date), Label: runLabel(date.Run),
			Path: pathOf("ui/jobs", j.Job, "runs", date.Run.ID)}
		if date.NeedsAttention {
			troubled = append(troubled, nextStep{c.Label, c.Path})
		}
		if date.Runs > 1 {
			c.Label += fmt.Sprintf(" (the one that counts, of %d runs)", date.Runs)
		}
		columns = append(columns, c)
	}
	addHeadings(columns, zoneOf(j.Spec), v.ui.Now())
	g := &workflowGrid{Columns: list[gridColumn]{columns, gridEnd(j.Job, runs)}, Troubled: troubled}
	g.addRows()
	return g, nil
}

// gridEnd returns what a grid leaves out.
func gridEnd(job string, g *rungrid.Grid) listEnd {
	end := leftOut(g.OmittedFailures, "more failure", "more failures", "")
	if g.HistoryErr != nil {
		_ = end.explain(g.HistoryErr) // it returns only other errors
	} else if !g.IsSettled {
		end.Missing = []string{"The workflow has too many runs to examine all, so the grid may lack some."}
	}
	if g.HasMore || g.Omitted > 0 || !end.IsComplete() {
		end.Links = []nextStep{{"All runs", pathOf("ui/jobs", job, "runs")}}
	}
	return end
}

// columnsBetween returns a column that stands for the dates between two others, if there are any. Their runs may have
// expired, so only the workflow's gaps can tell that they have no result.
func columnsBetween(earlier, later rungrid.Column, gaps []api.Gap) []gridColumn {
	between, ok := rungrid.Between(earlier, later)
	isGap := slices.ContainsFunc(gaps, func(g api.Gap) bool {
		return !g.Start.After(between.Start) && !g.End.Before(between.End)
	})
	switch {
	case ok && isGap:
		return []gridColumn{{Day: "gap", Label: "No run has succeeded for " + between.Describe()}}
	case ok:
		return []gridColumn{{Day: "…", Label: "Not shown: " + between.Describe()}}
	case earlier.IsOlder && earlier.Run.Interval == nil:
		return []gridColumn{{Day: "…", Label: "Other runs are not shown"}}
	}
	return nil
}

// maxBarHeight is the height of the bar of the run that took longest.
const maxBarHeight = 40

// addHeadings sets the times and the bars of the columns that have a run.
func addHeadings(all []gridColumn, zone *time.Location, now time.Time) {
	var columns []*gridColumn
	longest, isDaily := time.Millisecond, true
	for i, c := range all {
		if c.WorkflowRun == nil {
			continue
		}
		columns = append(columns, &all[i])
		longest = max(longest, runDuration(&c.Run, now))
		isDaily = isDaily && c.Interval != nil && c.Interval.End.Sub(c.Interval.Start) >= 20*time.Hour
	}
	previousDay := ""
	for _, c := range columns {
		at := c.CreatedAt.In(zone)
		if c.Interval != nil {
			at = c.Interval.Start.In(c.Interval.Location())
		}
		c.Zone = at.Location().String()
		c.Tall = max(2, int(maxBarHeight*runDuration(&c.Run, now)/longest))
		if !isDaily {
			c.Hour = at.Format("15:04")
		}
		if day := at.Format("2 Jan"); isDaily || day != previousDay {
			c.Day, previousDay = day, day
		}
	}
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
func (g *workflowGrid) addRows() {
	runs := g.Columns.Listed
	rows, at := []gridRow{}, map[string]int{}
	for i := range slices.Backward(runs) {
		if runs[i].WorkflowRun == nil {
			continue
		}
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
