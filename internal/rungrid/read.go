package rungrid

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

const (
	// maxExamined limits the runs that are examined beyond the newest, in the live state and in history each.
	maxExamined = 2000
	// maxOlderColumns limits the older dates that a grid has because they need attention.
	maxOlderColumns = 10
	// maxPageItems is the largest page of the API.
	maxPageItems = 1000
	// historyTimeout keeps a database that hangs from holding up a grid.
	historyTimeout = 3 * time.Second
)

// Grid is the columns of a workflow, and what they leave out.
type Grid struct {
	Columns []Column
	Omitted int  // how many earlier dates are known to have runs
	HasMore bool // there are runs that were not read
	// IsSettled is set if no run that was not read belongs to the columns.
	IsSettled bool
	// HistoryErr is why earlier runs are unknown, or nil.
	HistoryErr error
	// OmittedFailures counts the failures that need attention and have no column: the oldest of many, and those whose
	// runs cannot be read.
	OmittedFailures int

	client         *client.Client
	workflow       *api.Job
	size           int
	known          []api.Run
	withTasks      map[string]*api.WorkflowRun // by ID
	needsAttention map[string]bool             // by ID
}

// Read returns the grid of a workflow's latest dates, of which it has at most size. The API lists runs by when they
// were started or ended, so after a backfill or a rerun, the first ones are not those of the latest dates.
func Read(ctx context.Context, c *client.Client, workflow *api.Job, size int) (*Grid, error) {
	g := &Grid{client: c, workflow: workflow, size: size,
		withTasks: map[string]*api.WorkflowRun{}, needsAttention: map[string]bool{}}
	err := g.readNewest(ctx)
	if err == nil && g.HasMore {
		err = g.readOthers(ctx)
	}
	if isHistoryUnavailable(err) {
		g.HistoryErr, g.IsSettled = err, false
	} else if err != nil {
		return nil, err
	}
	g.readFailures(ctx)
	g.Columns = Columns(g.known, size, g.needsAttention)
	if older := len(g.Columns) - size; older > maxOlderColumns {
		g.OmittedFailures += older - maxOlderColumns
		g.Columns = g.Columns[older-maxOlderColumns:]
	}
	g.Omitted = len(Columns(g.known, len(g.known), nil)) - len(g.Columns)
	return g, nil
}

// WithTasks returns the run of a column with its tasks, as far as they are known.
func (g *Grid) WithTasks(ctx context.Context, c Column) *api.WorkflowRun {
	if w := g.withTasks[c.Run.ID]; w != nil {
		return w
	}
	if w, err := g.client.WorkflowRun(ctx, g.workflow.Job, c.Run.ID); err == nil {
		return w
	}
	return &api.WorkflowRun{Run: c.Run}
}

// readNewest reads a run for each column, with its tasks. Without backfills and reruns, those are the columns.
func (g *Grid) readNewest(ctx context.Context) error {
	for cursor := ""; ; {
		page, err := g.client.WorkflowRuns(ctx, g.workflow.Job, cursor, min(g.size-len(g.known), maxPageItems))
		if err != nil {
			return err
		}
		for _, r := range page.Items {
			g.known = append(g.known, r.Run)
			g.withTasks[r.ID] = &r
		}
		cursor = page.Next
		if cursor == "" || len(g.known) >= g.size {
			g.HasMore, g.IsSettled = cursor != "", cursor == ""
			return nil
		}
	}
}

// readOthers reads the live runs, and history back to the first column.
func (g *Grid) readOthers(ctx context.Context) error {
	hasAllLive, err := g.examine(func(cursor string) ([]api.Run, string, error) {
		page, err := g.client.Runs(ctx, g.workflow.Job, client.RunFilter{Cursor: cursor, Limit: maxPageItems})
		if err != nil {
			return nil, "", err
		}
		return page.Items, page.Next, nil
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	hasEarlier := false
	hasAllPast, err := g.examine(func(cursor string) ([]api.Run, string, error) {
		page, err := g.client.PastRuns(ctx, api.HistoryFilter{
			Job: g.workflow.Job, From: g.workflow.CreatedAt, Cursor: cursor, Limit: min(2*g.size, maxPageItems),
		})
		switch {
		case hasProblemType(err, api.ProblemNoHistory):
			return nil, "", nil
		case err != nil:
			return nil, "", err
		case page.Next != "" && g.reachesFirstColumn(page.Items):
			hasEarlier = true
			return page.Items, "", nil
		}
		return page.Items, page.Next, nil
	})
	g.IsSettled = hasAllLive && hasAllPast
	g.HasMore = err == nil && (hasEarlier || !g.IsSettled)
	return err
}

// examine adds up to maxExamined runs of a list to the known ones, and reports whether that was all of it.
func (g *Grid) examine(read func(cursor string) (runs []api.Run, next string, err error)) (bool, error) {
	for cursor, examined := "", 0; examined < maxExamined; {
		runs, next, err := read(cursor)
		if err != nil {
			return false, err
		}
		g.known = append(g.known, runs...)
		if next == "" {
			return true, nil
		}
		cursor = next
		examined += len(runs)
	}
	return false, nil
}

// reachesFirstColumn reports whether a page of history ends before the first column of a full grid was due. No run
// that ended earlier can belong to a column then.
func (g *Grid) reachesFirstColumn(page []api.Run) bool {
	columns := Columns(slices.Concat(g.known, page), g.size, nil)
	if len(page) == 0 || len(columns) < g.size {
		return false
	}
	endedAt := page[len(page)-1].EndedAt
	return endedAt != nil && endedAt.Before(columns[0].DueAt())
}

// readFailures reads the runs that need attention, however old they are.
func (g *Grid) readFailures(ctx context.Context) {
	for _, a := range g.workflow.Attention {
		isRead := a.Run != "" && g.readFailure(ctx, a.Run)
		switch {
		case a.Group != "":
			g.readBackfill(ctx, a.Group, isRead)
		case a.Run != "" && !isRead:
			g.OmittedFailures++
		}
	}
}

// readFailure notes that a run needs attention, and reports whether it is known.
func (g *Grid) readFailure(ctx context.Context, id string) bool {
	g.needsAttention[id] = true
	if slices.ContainsFunc(g.known, func(r api.Run) bool { return r.ID == id }) {
		return true
	}
	r, err := g.client.WorkflowRun(ctx, g.workflow.Job, id)
	if err != nil {
		return false
	}
	g.known = append(g.known, r.Run)
	g.withTasks[r.ID] = r
	return true
}

// readBackfill reads the failures of a backfill, whose problem names only the newest.
func (g *Grid) readBackfill(ctx context.Context, name string, hasNewest bool) {
	group, err := g.client.RunGroup(ctx, g.workflow.Job, name)
	if err != nil {
		if !hasNewest {
			g.OmittedFailures++
		}
		return
	}
	for _, r := range group.Failures {
		if hasDetails := r.EndedAt != nil; hasDetails {
			g.known = append(g.known, r)
			g.needsAttention[r.ID] = true
		}
	}
	listsAll := len(group.Failures) >= group.Runs.Failed
	found := map[string]bool{}
	for _, r := range g.known {
		mayBeUnlisted := !listsAll && r.State == "failed" && r.Rerun == nil
		if r.Group == name && (g.needsAttention[r.ID] || mayBeUnlisted) {
			g.needsAttention[r.ID] = true
			found[r.ID] = true
		}
	}
	g.OmittedFailures += max(0, group.Runs.Failed-len(found))
}

func isHistoryUnavailable(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || hasProblemType(err, api.ProblemHistoryUnavailable)
}

func hasProblemType(err error, problemType string) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && p.Type == problemType
}
