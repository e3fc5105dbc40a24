package ui

import (
	"context"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/rungrid"
)

const (
	// maxGridExamined limits the runs that are examined for a grid, in the live state and in history each.
	maxGridExamined = 2000
	// maxOlderColumns limits the older dates that a grid has because they need attention.
	maxOlderColumns = 10
)

// gridRuns reads the runs of a workflow's grid. The API lists runs by when they were started or ended, so after a
// backfill or a rerun, the first ones are not those of the latest dates.
type gridRuns struct {
	*visit
	workflow *api.Job
	size     int // columns of the grid

	known          []api.Run
	withTasks      map[string]*api.WorkflowRun // by ID
	needsAttention map[string]bool             // by ID
	end            listEnd
	isSettled      bool // no run that is not known belongs to the latest dates
}

func (v *visit) readGridRuns(workflow *api.Job, size int) (*gridRuns, error) {
	g := &gridRuns{visit: v, workflow: workflow, size: size, withTasks: map[string]*api.WorkflowRun{}}
	latest, err := readFirst(size, nextStep{}, func(cursor string, limit int) (*api.Page[api.WorkflowRun], error) {
		return v.WorkflowRuns(v.ctx(), v.job(), cursor, limit)
	})
	if err != nil {
		return nil, err
	}
	for i, r := range latest.Listed {
		g.known, g.withTasks[r.ID] = append(g.known, r.Run), &latest.Listed[i]
	}
	g.end.Missing, g.isSettled = latest.Missing, latest.IsComplete()
	if hasMore := len(latest.Links) > 0; hasMore {
		if err := g.readOthers(); err != nil {
			return nil, err
		}
	}
	g.readFailures()
	return g, nil
}

// readOthers reads the live runs, and history back to the first column.
func (g *gridRuns) readOthers() error {
	live, hasAllLive, err := readSample(maxGridExamined, func(cursor string, limit int) (*api.Page[api.Run], error) {
		return g.Runs(g.ctx(), g.job(), client.RunFilter{Cursor: cursor, Limit: min(limit, maxPageLimit)})
	})
	if err != nil {
		return err
	}
	g.known = append(g.known, live...)
	ctx, cancel := context.WithTimeout(g.ctx(), optionalTimeout)
	defer cancel()
	past, err := readFirst(maxGridExamined, nextStep{}, func(cursor string, _ int) (*api.Page[api.Run], error) {
		filter := api.HistoryFilter{Job: g.job(), From: g.workflow.CreatedAt, Cursor: cursor, Limit: 2 * g.size}
		page, err := g.PastRuns(ctx, filter)
		if err != nil {
			return endWithoutHistory[api.Run](err)
		}
		g.known = append(g.known, page.Items...)
		if len(page.Items) > 0 && g.endedBeforeGrid(page.Items[len(page.Items)-1]) {
			page.Next = ""
		}
		return withoutExtent(page, nil)
	})
	g.end.Missing, g.isSettled = past.Missing, hasAllLive && past.IsComplete()
	return err
}

// endedBeforeGrid reports whether a run ended before the first column of a full grid was due. No run that ended earlier
// can belong to a column then.
func (g *gridRuns) endedBeforeGrid(r api.Run) bool {
	columns := rungrid.Columns(g.known, g.size, nil)
	return len(columns) == g.size && r.EndedAt != nil && r.EndedAt.Before(columns[0].DueAt())
}

// readFailures reads the runs that need attention, however old they are.
func (g *gridRuns) readFailures() {
	g.needsAttention = map[string]bool{}
	for _, a := range g.workflow.Attention {
		if a.Group != "" {
			g.readFailuresOf(a.Group)
		}
		if a.Run == "" || g.needsAttention[a.Run] {
			continue
		}
		g.needsAttention[a.Run] = true
		if slices.ContainsFunc(g.known, func(r api.Run) bool { return r.ID == a.Run }) {
			continue
		}
		if r := g.findRun(g.job(), a.Run); r != nil {
			g.known = append(g.known, *r)
		} else {
			g.end.Missing = append(g.end.Missing, "The run `"+a.Run+"` needs attention, but cannot be read.")
		}
	}
}

func (g *gridRuns) readFailuresOf(backfill string) {
	group, err := g.RunGroup(g.ctx(), g.job(), backfill)
	if err != nil { // its newest failure is read by itself
		return
	}
	for _, r := range group.Failures {
		if hasDetails := r.EndedAt != nil; hasDetails {
			g.known, g.needsAttention[r.ID] = append(g.known, r), true
		}
	}
}

// columns returns the columns of the grid, and what it leaves out.
func (g *gridRuns) columns() ([]rungrid.Column, listEnd) {
	all := rungrid.Columns(g.known, g.size, g.needsAttention)
	omitted := max(0, len(all)-g.size-maxOlderColumns)
	end := leftOut(omitted, "older failure", "older failures", "")
	end.Missing = g.end.Missing
	if !g.isSettled && len(end.Missing) == 0 {
		end.Missing = []string{"The workflow has too many runs to examine all, so the grid may lack some."}
	}
	if len(all) >= g.size || !end.IsComplete() {
		end.Links = []nextStep{{"All runs", pathOf("ui/jobs", g.job(), "runs")}}
	}
	return all[omitted:], end
}

// tasksOf returns a run with its tasks, as far as they are known.
func (g *gridRuns) tasksOf(r api.Run) *api.WorkflowRun {
	if w := g.withTasks[r.ID]; w != nil {
		return w
	}
	if w, err := g.WorkflowRun(g.ctx(), g.job(), r.ID); err == nil {
		return w
	}
	return &api.WorkflowRun{Run: r}
}
