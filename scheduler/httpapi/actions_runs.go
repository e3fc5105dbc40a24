package httpapi

import (
	"context"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/rerun"
	"github.com/perigee-sched/perigee/scheduler/core/rungroup"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// runActionFinder finds the reruns and the actions of one job's runs, for one request. If history fails, a run lacks
// what depends on it.
type runActionFinder struct {
	actionFinder
	ctx    context.Context
	reader *rerunReader
	rules  allow.Job

	acceptsChanges bool
	acceptsRuns    bool // from this caller
	// reruns has those of a job that is no workflow, among its live runs with IDs from scannedTo on.
	reruns    rungroup.Reruns
	scannedTo string
}

func (s *handlerDeps) newRunActionFinder(ctx context.Context, v *engine.View, job string) *runActionFinder {
	f := &runActionFinder{actionFinder: s.newActionFinder(ctx, v), ctx: ctx, reader: s.newRerunReader(v, job),
		reruns: rungroup.Reruns{}}
	f.rules, f.acceptsChanges = f.rulesOf(v.Job(job))
	f.acceptsRuns = f.acceptsChanges && f.permits("start-runs", f.forJobs(job)) && f.canStartRun(f.rules)
	return f
}

// lastOf returns the last run in the chain of a run's reruns, which may be that run. It is nil if history fails.
func (f *runActionFinder) lastOf(r *record.Run) *record.Run {
	if f.reader.isWorkflow {
		last, _ := f.reader.latestOf(f.ctx, r)
		return last
	}
	if !r.State.Terminal() {
		return r
	}
	past := core.NewRun{Replaces: r}
	if f.History != nil && f.reader.followPastReruns(f.ctx, &past) != nil {
		return nil
	}
	if f.scannedTo == "" || r.Id < f.scannedTo { // a rerun has a later ID, so a page reads no older runs
		f.v.RunsDescending(r.Job, f.scannedTo, func(later *record.Run) bool {
			f.reruns.Add(later)
			return later.Id > r.Id
		})
		f.scannedTo = r.Id
	}
	return f.reruns.Last(past.Replaces)
}

// addToRow adds the rerun and the actions to a run in a list. It plans no rerun.
func (f *runActionFinder) addToRow(out *api.Run, r *record.Run) {
	f.add(out, r, func(last *record.Run) bool {
		request := rerun.Workflow{Earlier: last, SupersededBy: f.reader.supersededBy(last)}
		if f.reader.definitionOf(f.ctx, last) != nil {
			request.Tasks = []*flow.Task{}
		}
		return request.Check() == nil
	})
}

// addToRun adds the rerun and the actions to a single run. That of a workflow's task has the task's "rerun".
func (f *runActionFinder) addToRun(out *api.Run, r *record.Run) {
	f.add(out, r, func(last *record.Run) bool { return f.continuationOf(last).canRerun() })
	if r.Parent.GetRun() == "" {
		return
	}
	parent := f.newRunActionFinder(f.ctx, f.v, r.Parent.Job)
	if w, err := parent.reader.find(f.ctx, r.Parent.Run); err == nil && parent.reader.isWorkflow {
		if last := parent.lastOf(w); last != nil && parent.continuationOf(last).canRerun(r.Parent.Task) {
			out.Actions = append(out.Actions, "rerun")
		}
	}
}

func (f *runActionFinder) add(out *api.Run, r *record.Run, canContinue func(last *record.Run) bool) {
	holdsUpRemoval := f.reader.isWorkflow && f.v.Job(r.Job).GetRemoving() // until its teardowns are skipped
	all := states{"cancel-run": (f.acceptsChanges || holdsUpRemoval) && allow.CancelRun(r) == nil}
	if last := f.lastOf(r); last != nil {
		if last.Id != r.Id {
			out.Rerun = &api.LastRerun{ID: last.Id}
			out.Rerun.State, _ = f.runState(f.v, last)
		}
		if f.reader.isWorkflow {
			all["rerun"] = f.acceptsRerunOf(last) && canContinue(last)
		} else {
			isRepaired := rungroup.RepeatFailed.Decide(r.Id, last) == rungroup.Refuse
			all["start-runs"] = r.Parent == nil && !isRepaired && f.canRepeat(r)
		}
	}
	out.Actions = f.permitted(all, f.forJobs(r.Job))
}

// canRepeat reports whether a new run can take over the inputs of a run.
func (f *runActionFinder) canRepeat(r *record.Run) bool {
	return f.acceptsRuns && rerun.Inherit(&core.NewRun{}, r, f.reader.isKept) == nil
}

// acceptsRerunOf reports whether a workflow accepts another run for the interval of a run. It must follow lastOf.
func (f *runActionFinder) acceptsRerunOf(w *record.Run) bool {
	if !f.acceptsRuns {
		return false
	}
	if w.Instant == 0 {
		return f.rules.RerunWithoutInterval(w.Id) == nil
	}
	return f.rules.CoverInterval(w.Id, f.reader.covering[w.Instant]) == nil
}

// addToWorkflowRun is like addToRun, and adds the actions of the tasks.
func (f *runActionFinder) addToWorkflowRun(out *api.WorkflowRun, w *record.Run) {
	var next continuation
	last := f.lastOf(w)
	if last != nil {
		next = f.continuationOf(last)
	}
	f.add(&out.Run, w, func(*record.Run) bool { return next.canRerun() })
	canMark := f.markRule(last, next)
	for i := range out.Tasks {
		t := &out.Tasks[i]
		hasFailedAsTeardown := failedTeardownRun(f.v.Job(w.Job), w, t.Name) != ""
		isStrandedTeardown := hasFailedAsTeardown && f.isStranded(last, t.Name)
		t.Actions = f.permitted(states{
			"rerun":        next.canRerun(t.Name),
			"succeed-task": canMark(t.Name) || isStrandedTeardown,
		}, f.forJobs(w.Job))
	}
}

// isStranded reports whether a mark resolves a failed teardown without a rerun. last may be nil.
func (f *runActionFinder) isStranded(last *record.Run, teardown string) bool {
	if !f.acceptsChanges || last == nil {
		return f.v.Job(f.reader.job).GetRemoving()
	}
	request, err := f.reader.loadRerun(f.ctx, last, 0)
	return err == nil && !request.CanMarkTeardown(teardown)
}

// markRule returns whether a task can be marked in the last run of a chain, which may be nil.
func (f *runActionFinder) markRule(last *record.Run, next continuation) func(task string) bool {
	if last == nil || last.State.Terminal() {
		return next.canMark
	}
	tasks, err := f.reader.tasks(f.ctx, last)
	if err != nil || !f.acceptsChanges || flow.CheckMarks(last) != nil {
		tasks = nil
	}
	byName := tasksByName(tasks)
	statusOf := func(n *flow.Node) flow.TaskStatus { return byName[n.Name].Status() }
	return func(name string) bool {
		t := byName[name]
		hasSucceeded := t != nil && (t.State == flow.Succeeded || t.IsMarkedOrKept())
		return t != nil && !hasSucceeded && flow.CheckMark(last, t.Node, statusOf) == nil
	}
}

func tasksByName(tasks []*flow.Task) map[string]*flow.Task {
	byName := make(map[string]*flow.Task, len(tasks))
	for _, t := range tasks {
		byName[t.Name] = t
	}
	return byName
}

// continuation tries the requests that would continue a workflow's run. Its zero value allows none.
type continuation struct {
	request rerun.Workflow
	earlier map[string]*flow.Task
	actor   string // a result counts as a mark by having an author
}

func (f *runActionFinder) continuationOf(last *record.Run) continuation {
	if !f.acceptsRerunOf(last) {
		return continuation{}
	}
	request, err := f.reader.loadRerun(f.ctx, last, 0)
	if err != nil {
		return continuation{}
	}
	request.AfterCleanup = api.AfterCleanupKeep // the user makes that choice with the request
	return continuation{request: request, earlier: tasksByName(request.Tasks), actor: f.caller.actor("")}
}

// canRerun reports whether a rerun acts: from some tasks, or without any, of the failures.
func (c continuation) canRerun(from ...string) bool {
	if c.request.Graph == nil || slices.ContainsFunc(from, c.lacks) {
		return false
	}
	c.request.From = from
	return c.isAccepted()
}

func (c continuation) canMark(task string) bool {
	if c.request.Graph == nil || c.lacks(task) {
		return false
	}
	if t := c.earlier[task]; t != nil && t.State == flow.Succeeded {
		return false
	}
	c.request.Mark = &record.ResolvedTask{Task: task, State: record.RunState_RUN_STATE_SUCCEEDED, By: c.actor}
	return c.isAccepted()
}

func (c continuation) lacks(task string) bool { return c.request.Graph.Node(task) == nil }

// maxPlannedTasks is the size, in tasks and items, up to which the actions of each task are planned in full. That takes
// quadratic time.
const maxPlannedTasks = 100

func (c continuation) isAccepted() bool {
	isForOneTask := len(c.request.From) > 0 || c.request.Mark != nil
	size := max(len(c.request.Graph.Nodes), int(c.request.Earlier.ChildRuns))
	if isForOneTask && size > maxPlannedTasks {
		return c.request.Check() == nil
	}
	_, _, err := c.request.Plan()
	return err == nil
}

// ofGroup returns the actions of a group, whose live runs have been read.
func (f *runActionFinder) ofGroup(g rungroup.Group, runs *groupRuns) api.Actions {
	if !f.acceptsChanges {
		return nil
	}
	cancellable := g.Unfinished()
	for _, r := range runs.runs {
		if !r.State.Terminal() && (r.IsProtected() || flow.IsRequested(r.Stop)) {
			cancellable--
		}
	}
	return f.permitted(states{
		"cancel-runs": cancellable > 0 && !f.rules.IsCancelling(g.Name),
		"rerun-group": f.acceptsRuns && slices.ContainsFunc(g.Unrepaired, f.awaitsRepetition),
	}, f.forJobs(g.Job))
}

// awaitsRepetition reports whether repeating the failures of its group starts a rerun of a run.
func (f *runActionFinder) awaitsRepetition(u *record.UnrepairedRun) bool {
	if u.OutputsLost {
		return false
	}
	r, _ := f.reader.findRun(f.ctx, u.Id)
	if r == nil {
		return false
	}
	last := f.lastOf(r)
	if last == nil {
		return false
	}
	if f.reader.isWorkflow {
		return last.Id == r.Id && f.continuationOf(r).canRerun()
	}
	return !rungroup.IsRepeated(r.Id, u.Group, last) && f.canRepeat(r)
}

// getPastRunWithActions returns a run from history, which may still be repeated.
func (s historyHandlers) getPastRunWithActions(ctx context.Context, in *pastRunInput) (*opResponse[api.Run], error) {
	out, err := s.getPastRun(ctx, in)
	if err != nil {
		return nil, err
	}
	actions := s.newRunActionFinder(ctx, s.Scheduler.View(), in.key())
	if r, _ := actions.reader.findRun(ctx, in.Run); r != nil {
		actions.addToRun(&out.Body, r)
	}
	return out, nil
}
