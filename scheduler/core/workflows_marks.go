package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// markWindow is how long a run that continues after a mark waits for marks of the other failed tasks, in ms.
const markWindow = 10 * 60_000

// markTask marks a task of an unfinished run as succeeded, so that downstream tasks can start.
func (fs *workflows) markTask(j *job, op MarkTask, actor string) (Result, *Error) {
	w := fs.runs.findRun(j.rec.Key, op.Run)
	switch {
	case w == nil && fs.dropFailedTeardowns(j, op.isOf): // of a run that cannot be continued
		return Result{Job: j.rec.Key, Revision: j.rec.Revision, Runs: []string{op.Run}, Changed: true}, nil
	case w == nil:
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("%s has no unfinished run %s", j.rec.Key, op.Run)}
	case j.kind() != api.KindWorkflow:
		return Result{}, conflict("%s is a %s job: only workflows have tasks to mark", j.rec.Key, j.kind())
	}
	if err := flow.CheckMarks(w.rec); err != nil {
		return Result{}, conflictOf(err)
	}
	graph := w.class().tasksGraph()
	n := graph.Node(op.Task)
	if n == nil {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("run %s of %s has no task %s: it has %s", op.Run,
			j.rec.Key, op.Task, graph.Spec.TaskNames())}
	}
	result := Result{Job: j.rec.Key, Revision: j.rec.Revision, Deploy: w.rec.Deploy, Runs: []string{op.Run}}
	isKept := func(s *record.ResolvedTask) bool { return s.Task == n.Name && s.State == runSucceeded }
	if w.workflow != nil && w.workflow.state(n) == flow.Succeeded || slices.ContainsFunc(w.rec.Resolved, isKept) {
		result.Warnings = flow.IgnoredValues(n.Name, op.Values)
		return result, nil
	}
	if err := flow.CheckMark(w.rec, n, w.workflow.status); err != nil {
		return Result{}, conflictOf(err)
	}
	mark, err := flow.NewMark(n, op.Values, actor)
	if err == nil {
		err = w.class().checkInput(w.binding().size(), nil, withResolved(w.rec.Resolved, mark))
	}
	if err != nil {
		return Result{}, &Error{Kind: Invalid, Detail: fmt.Sprintf("run %s of %s: %v", op.Run, j.rec.Key, err)}
	}
	if w.workflow == nil {
		fs.markWaiting(w, mark)
	} else if blocked := fs.markActive(w, w.workflow.task(n), mark); len(blocked) > 0 {
		result.Warnings = []string{fmt.Sprintf("%s will not run in this run, since downstream tasks have started: "+
			"rerun it when it has ended", labelsOf(blocked))}
	}
	result.Changed, result.Warnings = true, append(result.Warnings, flow.MarkWarnings(n, op.Values)...)
	return result, nil
}

// markWaiting adds a mark to a rerun that has not started, and makes it a candidate to start.
func (fs *workflows) markWaiting(w *run, mark *record.ResolvedTask) {
	fs.tenants.removeRun(w, nil)
	fs.editRun(w).Resolved = fitReasons(w, withResolved(w.rec.Resolved, mark))
	fs.tenants.addRun(w, nil)
	w.job.runs.enqueue(w, &w.job.runs.candidates)
	fs.touch(w.job)
}

// markActive marks a task of an active run and cancels its child runs. It returns the downstream tasks that can no
// longer run.
func (fs *workflows) markActive(w *run, s *workflowTask, mark *record.ResolvedTask) (blocked []*workflowTask) {
	w.workflow.resolve(&fs.ledger, s, fs.recordResolved(w, mark))
	s.input = nil
	if fs.runs.mayCancelInline(len(s.runs)) {
		for _, r := range s.runs {
			if !r.rec.State.Terminal() && !r.rec.IsStopping() {
				fs.runs.cancelRun(r, s.cancelReason)
			}
		}
	}
	if !w.rec.IsStopping() {
		blocked = w.workflow.reopen()
	}
	fs.charge(w.workflow.graph.Edges / visitsPerUnit)
	fs.recordProgress(w)
	if w.key == never { // more than teardowns may be left now
		fs.setDeadline(w)
	}
	fs.wakeWorkflow(w)
	return blocked
}

// reopen resets the tasks that did not run to Waiting, unless they would start after a task downstream of them. It
// returns the tasks that stay UpstreamFailed.
func (f *workflowRun) reopen() (blocked []*workflowTask) {
	fixed := make([]bool, len(f.tasks)) // the tasks that freeze the states of their direct upstream tasks
	for i, s := range slices.Backward(f.tasks) {
		if s == nil || s.state == flow.Waiting || s.isInherited() && !s.node.IsTeardown() {
			continue
		}
		if !f.status(s.node).IsCommitted(s.node) && flow.EmptyValueReader(s.node, f.status) == nil &&
			!slices.ContainsFunc(s.node.Next, func(n *flow.Node) bool { return fixed[n.Index] }) {
			s.state, s.reason, s.partial = flow.Waiting, "", nil
			continue
		}
		if fixed[i] = s.spec.When != api.WhenFailed; s.state == flow.UpstreamFailed {
			blocked = append(blocked, s)
		}
	}
	slices.Reverse(blocked)
	return blocked
}

// isInherited reports whether the task has its state from a mark or from an earlier run.
func (s *workflowTask) isInherited() bool { return s.isMarkedOrKept() || s.resolved.GetRun() != "" }

func (f *workflowRun) status(n *flow.Node) flow.TaskStatus {
	s := f.tasks[n.Index]
	if s == nil {
		return flow.TaskStatus{State: f.state(n)}
	}
	return flow.TaskStatus{State: s.state, WasReady: s.readyAt != 0, IsInherited: s.isInherited()}
}

// markWaitReason returns the reason why a waiting run is held for more marks, "" if it is not. Started now, it would
// only fail again.
func (fs *workflows) markWaitReason(w *run) string {
	graph, until := w.class().tasksGraph(), w.rec.CreatedAt+markWindow
	// A deploy may have removed a failed task.
	failure := slices.IndexFunc(w.rec.Resolved, func(s *record.ResolvedTask) bool {
		return s.State == runFailed && graph.Node(s.Task) != nil
	})
	if failure < 0 || until <= fs.now {
		return ""
	}
	fs.charge((len(graph.Nodes)+graph.Edges)/visitsPerUnit + KeptValuesSize(w.rec.Resolved)/parsedPerUnit)
	if runs, _ := graph.Preview(w.rec.Resolved); slices.ContainsFunc(runs,
		func(n *flow.Node) bool { return !n.IsHandler() }) {
		return ""
	}
	l := &w.job.runs
	l.heldUntil = min(cmp.Or(l.heldUntil, until), until)
	fs.touchAt(w.job, l.heldUntil)
	return fmt.Sprintf(
		"waits up to %s, since %s has failed too: mark it, or retry it with `perigee workflow rerun %s/%s`",
		formatMillis(markWindow), w.rec.Resolved[failure].Task, w.rec.Job, w.rec.Id)
}

// releaseHeld checks the runs that are held for marks again once the first has waited long enough.
func (fs *workflows) releaseHeld(j *job) {
	switch l := &j.runs; {
	case l.heldUntil == 0:
	case l.heldUntil > fs.now:
		fs.touchAt(j, l.heldUntil)
	default:
		l.heldUntil = 0
		l.release(dependency{job: j.rec.Key})
	}
}
