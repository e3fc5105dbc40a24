package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/paging"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// workflowReader reads the runs of a workflow with their tasks, for one request. An ended run, its definition, and its
// child runs each leave the live state independently, so any of them may be only in history.
type workflowReader struct {
	*handlerDeps
	v   *engine.View
	job string

	definitions map[uint32]*definition // by the number of the deploy
	historyErr  error                  // the first error, after which history is no longer queried

	childRuns map[string][]*record.Run // live child runs, by the ID of the workflow run
	indexed   map[string]bool          // jobs whose runs are in childRuns
}

// definition is a workflow as it was deployed. The runs of a request share it.
type definition struct {
	deploy *record.Deploy // nil if it is no longer retained
	graph  *flow.Graph    // nil if its spec is not known
}

// progress returns the tasks of a run, which may be from the history, and so from any release.
func (d *definition) progress(w *record.Run, children map[string][]*record.Run) []*flow.Task {
	w = migrate.WorkflowRun(d.graph, w, children)
	return d.graph.Progress(cmp.Or(loadZone(w.Zone), time.UTC), w, children)
}

func (s *handlerDeps) newWorkflowReader(v *engine.View, job string) *workflowReader {
	return &workflowReader{handlerDeps: s, v: v, job: job, definitions: map[uint32]*definition{},
		childRuns: map[string][]*record.Run{}, indexed: map[string]bool{}}
}

// find returns a run from the live state or from history.
func (f *workflowReader) find(ctx context.Context, id string) (*record.Run, error) {
	w := f.v.Run(f.job, id)
	if w == nil && f.History != nil {
		var err error
		if w, err = f.History.FindRun(ctx, f.job, id); err != nil {
			return nil, historyProblem(err)
		}
	}
	if w == nil {
		return nil, newProblem(http.StatusNotFound, "%s has no run %s, or it is no longer kept",
			f.job, id).withKind("not-found")
	}
	return w, nil
}

// historyCursorPrefix begins the cursors of the pages that follow the live state. IDs of runs begin with a digit.
const historyCursorPrefix = "history/"

// maxPageCost limits the work and the size of a page of runs, in tasks; see cost.
const maxPageCost = 25_000

// page returns a page of runs. It has fewer than the limit if they are large, but at least one.
func (f *workflowReader) page(ctx context.Context, in Paging) (*api.Page[*record.Run], error) {
	out, err := f.fullPage(ctx, in)
	if err != nil {
		return nil, err
	}
	total := 0
	for i, w := range out.Items {
		if total += f.cost(ctx, w); total > maxPageCost && i > 0 {
			in.Limit = i
			return f.fullPage(ctx, in)
		}
	}
	return out, nil
}

// cost estimates the work to render a run. A task counts as much as ten dependencies, ten items that have to be read,
// or 256 bytes.
func (f *workflowReader) cost(ctx context.Context, w *record.Run) int {
	cost := (proto.Size(w) - proto.Size(w.Progress)) / 256
	if !w.Progress.GetFinal() {
		cost += int(w.ChildRuns) / 10
	}
	if d, _ := f.definition(ctx, w.Deploy); d.graph != nil { // tasks reports the error
		cost += len(d.graph.Nodes) + d.graph.Edges/10
	}
	return cost
}

// definition returns a definition of the workflow, which is empty if it is not known. History is queried only once for
// each, and not at all after an error.
func (f *workflowReader) definition(ctx context.Context, number uint32) (*definition, error) {
	d := f.definitions[number]
	if d != nil {
		return d, f.historyErr
	}
	d = &definition{deploy: f.v.Deploy(f.job, number)}
	if d.deploy == nil && f.History != nil && f.historyErr == nil {
		d.deploy, f.historyErr = f.History.FindDeploy(ctx, f.job, number)
	}
	if len(d.deploy.GetSpec()) > 0 {
		if p := f.specs.Get(d.deploy); p != nil {
			d.graph = flow.NewGraph(&p.Spec)
		}
	}
	f.definitions[number] = d
	return d, f.historyErr
}

// fullPage returns a page of runs: first the live ones, and then the ones that are only in history.
func (f *workflowReader) fullPage(ctx context.Context, in Paging) (*api.Page[*record.Run], error) {
	after, err := in.lastKey()
	if err != nil {
		return nil, err
	}
	out := &api.Page[*record.Run]{}
	if cursor, past := strings.CutPrefix(after, historyCursorPrefix); past && f.History != nil {
		return out, f.addArchived(ctx, out, cursor, in.limit())
	}
	live, err := page(in, func(from string, yield func(string, *record.Run) bool) {
		f.v.RunsDescending(f.job, from, func(r *record.Run) bool { return yield(r.Id, r) })
	}, func(r *record.Run) (*record.Run, bool) { return f.v.Resolve(r), true })
	if err != nil {
		return nil, err
	}
	if out = &live.Body; out.Next != "" || f.History == nil {
		return out, nil
	}
	// History has the live runs, too. Only a first page has all of them, which bounds how many it must skip to fill
	// itself.
	out.Next = cursorOf(historyCursorPrefix)
	if after == "" {
		// Otherwise return the live runs; the next page fails.
		if err := f.addArchived(ctx, out, "", in.limit()); err != nil && len(out.Items) == 0 {
			return nil, err
		}
	}
	return out, nil
}

// addArchived fills a page with the runs that are only in history, from a cursor of history on.
func (f *workflowReader) addArchived(ctx context.Context, out *api.Page[*record.Run], cursor string, limit int) error {
	// Not of a removed job with this name.
	filter := api.HistoryFilter{Job: f.job, From: time.UnixMilli(f.v.Job(f.job).GetCreatedAt())}
	history := paging.History[*record.Run]{
		Cursor: func(cursor string) string { return cursorOf(historyCursorPrefix + cursor) },
		Read: func(cursor string, limit int) ([]*record.Run, string, error) {
			filter.Cursor, filter.Limit = cursor, limit
			return f.History.Runs(ctx, filter)
		},
		IsLive:  func(r *record.Run) bool { return f.v.Run(f.job, r.Id) != nil },
		MayRead: func(_, requested int) bool { return requested < maxExamined },
	}
	if err := history.Fill(out, cursor, limit); err != nil {
		return historyProblem(err)
	}
	return nil
}

// definitionOf returns the definition of a run, nil if it is not known.
func (f *workflowReader) definitionOf(ctx context.Context, w *record.Run) *definition {
	d, _ := f.definition(ctx, w.Deploy)
	// A deploy that began after the run's end belongs to a new job with the same name.
	if d.graph == nil || w.State.Terminal() && d.deploy.CreatedAt > w.EndedAt {
		return nil
	}
	return d
}

// outcomes returns the tasks of a run for lists, nil if they are not known. For a finished run it reads only that
// run's record, so the tasks have neither runs nor values.
func (f *workflowReader) outcomes(ctx context.Context, w *record.Run) []*flow.Task {
	if d := f.definitionOf(ctx, w); d != nil && (w.Progress.GetFinal() || w.StartedAt == 0) {
		return d.progress(w, nil)
	}
	tasks, _ := f.tasks(ctx, w) // if history fails, some runs have no tasks, but the list is still useful
	return tasks
}

// tasks returns the tasks of a run with the runs of all their items, or nil if any of that is no longer known.
func (f *workflowReader) tasks(ctx context.Context, w *record.Run) ([]*flow.Task, error) {
	var children []*record.Run
	d := f.definitionOf(ctx, w)
	if d != nil {
		f.indexChildRuns(d)
		if children = slices.Clip(f.childRuns[w.Id]); len(children) < int(w.ChildRuns) && f.History != nil &&
			f.historyErr == nil {
			children, f.historyErr = f.appendArchivedChildRuns(ctx, w, children)
		}
	}
	if d == nil || len(children) < int(w.ChildRuns) {
		if f.historyErr != nil {
			return nil, historyProblem(f.historyErr)
		}
		return nil, nil
	}
	byTask := map[string][]*record.Run{}
	for _, r := range children {
		byTask[r.Parent.Task] = append(byTask[r.Parent.Task], r)
	}
	return d.progress(w, byTask), nil
}

// indexChildRuns adds the live runs of a definition's tasks to f.childRuns. It takes one pass for each job, however
// many runs the request reads.
func (f *workflowReader) indexChildRuns(d *definition) {
	for _, n := range d.graph.Nodes {
		job := d.graph.Spec.JobOf(n.Name)
		if f.indexed[job] {
			continue
		}
		f.indexed[job] = true
		f.v.RunsDescending(job, "", func(r *record.Run) bool {
			if p := r.Parent; p != nil && p.Job == f.job {
				f.childRuns[p.Run] = append(f.childRuns[p.Run], r)
			}
			return true
		})
	}
}

// appendArchivedChildRuns appends the child runs of w that are only in history.
func (f *workflowReader) appendArchivedChildRuns(
	ctx context.Context, w *record.Run, children []*record.Run,
) ([]*record.Run, error) {
	filter := api.HistoryFilter{Job: api.JobKey(f.job).Scope() + "/*", Group: w.Id, Limit: 1000}
	for more := true; more && len(children) < int(w.ChildRuns); {
		past, next, err := f.History.Runs(ctx, filter)
		if err != nil {
			return nil, err
		}
		for _, r := range past {
			if r.Parent.GetJob() == f.job && r.Parent.Run == w.Id && f.v.Run(r.Job, r.Id) == nil {
				r.Parameters = nil // not shown, and each item has a copy in history
				children = append(children, r)
			}
		}
		filter.Cursor, more = next, next != ""
	}
	return children, nil
}
