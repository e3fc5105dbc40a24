package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/rerun"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// chainReader follows the reruns of a workflow's runs, for one request.
type chainReader struct {
	*workflowReader
	next     map[string]string       // ID of the newest rerun, by the ID of the original run
	newest   map[runSubject]runOrder // among the runs that have started
	covering map[int64]string        // ID of the unfinished run, by the end of its interval

	// History is read backwards, and only as far as the oldest run of the request.
	cursor    string
	reached   int64 // end of the last run that was read
	exhausted bool
}

func (s *handlerDeps) newChainReader(v *engine.View, job string) *chainReader {
	return &chainReader{workflowReader: s.newWorkflowReader(v, job)}
}

// latest returns the last run in the chain of a run's reruns, which may be that run.
func (c *chainReader) latest(ctx context.Context, id string) (*record.Run, error) {
	w, err := c.find(ctx, id)
	if err != nil || isRetry(ctx, c.v) { // a retry would find its own rerun
		return w, err
	}
	return c.latestOf(ctx, w)
}

// latestOf is like latest, for a run that has been read.
func (c *chainReader) latestOf(ctx context.Context, w *record.Run) (*record.Run, error) {
	id := w.Id
	if c.next == nil {
		c.next, c.newest, c.covering = map[string]string{}, map[runSubject]runOrder{}, map[int64]string{}
		c.v.RunsDescending(c.job, "", func(r *record.Run) bool { c.link(r); return true })
	}
	if c.v.Run(c.job, id) == nil { // a rerun ends later, so it leaves the live state later
		if err := c.readBackTo(ctx, w.EndedAt); err != nil {
			return nil, historyProblem(err)
		}
	}
	for left := len(c.next); left > 0 && c.next[id] != ""; left-- {
		id = c.next[id]
	}
	if id == w.Id {
		return w, nil
	}
	return c.find(ctx, id)
}

// link indexes a run by the run that it reruns, and by its subject.
func (c *chainReader) link(r *record.Run) {
	if r.RerunOf != "" {
		c.next[r.RerunOf] = max(c.next[r.RerunOf], r.Id)
	}
	if r.Instant != 0 && !r.State.Terminal() {
		c.covering[r.Instant] = r.Id
	}
	if r.Instant != 0 && r.StartedAt != 0 {
		if subject, order := c.subjectOf(r), (runOrder{r.CreatedAt, r.Id}); order.isAfter(c.newest[subject]) {
			c.newest[subject] = order
		}
	}
}

// runSubject identifies runs that produce the same data, by their interval and given parameters.
type runSubject struct {
	since, instant int64
	parameters     uint64
}

func (c *chainReader) subjectOf(r *record.Run) runSubject {
	subject := runSubject{since: r.Since, instant: r.Instant}
	if len(r.Given) > 0 && r.Shared != "" {
		r = c.v.Resolve(r)
	}
	for _, name := range r.Given {
		subject.parameters ^= flow.Digest(name + "=" + r.Parameters[name])
	}
	return subject
}

// runOrder orders runs by their creation. IDs alone do not: the IDs of backfills begin with their interval.
type runOrder struct {
	createdAt int64
	id        string
}

func (a runOrder) isAfter(b runOrder) bool {
	_, seqA, _ := strings.Cut(a.id, "-")
	_, seqB, _ := strings.Cut(b.id, "-")
	return cmp.Or(cmp.Compare(a.createdAt, b.createdAt), cmp.Compare(seqA, seqB)) > 0
}

// readBackTo indexes runs from history, newest first, until it reaches one that ended before endedAt.
func (c *chainReader) readBackTo(ctx context.Context, endedAt int64) error {
	filter := api.HistoryFilter{Job: c.job, From: time.UnixMilli(c.v.Job(c.job).GetCreatedAt()), Limit: 200}
	for !c.exhausted && (c.reached == 0 || c.reached >= endedAt) {
		filter.Cursor = c.cursor
		past, next, err := c.History.Runs(ctx, filter)
		if err != nil {
			return err
		}
		for _, r := range past {
			c.link(r)
			c.reached = r.EndedAt
		}
		c.cursor, c.exhausted = next, next == ""
	}
	return nil
}

// loadRerun loads the inputs for rerunning w with the definition of a deploy; 0 means the newest.
func (c *chainReader) loadRerun(ctx context.Context, w *record.Run, deploy uint32) (rerun.Workflow, error) {
	if err := ctx.Err(); err != nil {
		return rerun.Workflow{}, err
	}
	if deploy == 0 {
		deploy = c.v.Job(c.job).GetDeploy()
	}
	d, _ := c.definition(ctx, deploy) // tasks reports the error
	if d.graph == nil {
		return rerun.Workflow{}, newProblem(http.StatusNotFound, "%s has no deploy %d",
			c.job, deploy).withKind("not-found")
	}
	tasks, err := c.tasks(ctx, w)
	return rerun.Workflow{Earlier: w, Tasks: tasks, Graph: d.graph, DefaultsOf: c.defaultsOf, Resolve: c.v.Resolve,
		SupersededBy: c.supersededBy(w)}, err
}

// supersededBy returns the ID of a later run that produces the same data as w, or "". It must follow a call of latest.
func (c *chainReader) supersededBy(w *record.Run) string {
	if newest := c.newest[c.subjectOf(w)]; newest.isAfter(runOrder{w.CreatedAt, w.Id}) {
		return newest.id
	}
	return ""
}

// defaultsOf returns the default parameters of a batch job, in the form in which a run records them.
func (c *chainReader) defaultsOf(job string) map[string]string {
	p := c.specs.Get(c.v.Deploy(job, c.v.Job(job).GetDeploy()))
	if p == nil {
		return nil
	}
	defaults := map[string]string{}
	for name, parameter := range p.Spec.Parameters {
		if parameter.Default != nil {
			defaults[name], _ = parameter.Check(name, *parameter.Default) // the deploy has checked it
		}
	}
	return defaults
}

// checkAfterCleanup checks the choice at a location in a request.
func checkAfterCleanup(location string, choice api.AfterCleanup) error {
	if err := choice.Check(); err != nil {
		return invalidInput(location, choice, "%v", err)
	}
	return nil
}

// rerunProblem reports why the run that a request names at a location cannot be continued. latest is its last rerun.
func rerunProblem(location, id string, latest *record.Run, err error) error {
	if latest.Id != id {
		err = fmt.Errorf("was continued by run %s, which %w", latest.Id, err)
	}
	return invalidInput(location, id, "%v", err)
}
