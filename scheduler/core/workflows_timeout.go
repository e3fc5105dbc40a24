package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/flow"
)

// minHandlerTime is the minimum time that handlers get after their run times out, in ms.
const minHandlerTime = 10 * 60_000

// deadline returns when an active run of a workflow times out, or after that, when its handlers do; Unix ms.
func (fs *workflows) deadline(w *run) int64 {
	switch limit := w.workflow.graph.Spec.Timeout.Millis(); {
	case limit == 0 || !slices.ContainsFunc(w.workflow.graph.Nodes, w.workflow.isTimed):
		return never
	case w.rec.TimedOut:
		return fs.countsFrom(w.rec.TimedOutAt) + max(limit, minHandlerTime)
	default:
		return fs.countsFrom(w.rec.StartedAt) + limit + w.rec.CopyPause.GetTotal()
	}
}

// isTimed reports whether a task is unfinished, and the timeout of its run applies to it.
func (f *workflowRun) isTimed(n *flow.Node) bool {
	return !f.state(n).Ended() && !n.IsTeardown() && !n.IsCancelledBy(f.run.rec.Stop)
}

// setDeadline orders an active run by its deadline in the job's heap, and sets a timer for it.
func (fs *workflows) setDeadline(w *run) {
	l := &w.job.runs
	l.dequeue(w)
	w.key = fs.deadline(w)
	l.enqueue(w, &l.begun)
	if w.key != never {
		fs.touchAt(w.job, w.key)
	}
}

// stopTimedOut stops the runs of a workflow that have exceeded their timeout until the turn is over, and reports
// whether it is done.
func (fs *workflows) stopTimedOut(j *job) bool {
	for w := j.runs.begun.first(); w != nil && w.key != never; w = j.runs.begun.first() {
		if w.key > fs.now {
			fs.touchAt(j, w.key)
			break
		}
		if fs.deadline(w) <= fs.now {
			fs.timeOut(w)
		}
		fs.setDeadline(w)
		fs.charge(1)
		if fs.turnOver() {
			return false
		}
	}
	return true
}

func (f *workflowRun) timeoutReason() string {
	return "timed out after " + f.graph.Spec.Timeout.String()
}

// timeoutAt returns the time by which the tasks of a run with a timeout have to end, Unix ms.
func (f *workflowRun) timeoutAt() int64 {
	return f.run.rec.StartedAt + f.graph.Spec.Timeout.Millis() + f.run.rec.CopyPause.GetTotal()
}

// hasEndedInTime reports whether all items of a task succeeded or failed before the timeout.
func (f *workflowRun) hasEndedInTime(s *workflowTask) bool {
	isLate := func(r *run) bool { return r.rec.EndedAt >= f.timeoutAt() && !r.rec.EndedInTime }
	return s.succeeded+s.failed == s.items.Len() && !slices.ContainsFunc(s.runs, isLate)
}

// timeOut stops the running tasks of a run, except handlers and teardowns.
func (fs *workflows) timeOut(w *run) {
	if w.rec.TimedOut {
		fs.timeOutHandlers(w)
		return
	}
	rec := fs.editRun(w)
	rec.TimedOut, rec.TimedOutAt, rec.Reason = true, fs.now, w.workflow.timeoutReason()
	for s := range w.workflow.reached {
		if s.state != flow.Running || !w.workflow.isTimed(s.node) {
			continue
		}
		s.overrun = flow.Late
		if !s.node.IsHandler() {
			s.overrun = flow.StoppedAsLate
			s.stop(rec.Reason)
		}
	}
	fs.recordProgress(w)
	fs.emitRunEvent(w, "run.cancelling")
	fs.wakeWorkflow(w)
}

// timeOutHandlers stops the handlers that have used up their time. Those after them get as much again.
func (fs *workflows) timeOutHandlers(w *run) {
	f, rec := w.workflow, fs.editRun(w)
	rec.TimedOutAt = fs.now
	for s := range f.reached {
		if s.state == flow.Running && s.node.IsHandler() && f.isTimed(s.node) {
			rec.Reason = f.timeoutReason() + ", and its handlers did not end in time"
			s.overrun = flow.StoppedAsLate
			s.stop(rec.Reason)
		}
	}
	fs.recordProgress(w)
	fs.wakeWorkflow(w)
}
