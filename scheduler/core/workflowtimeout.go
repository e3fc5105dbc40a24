package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// minHandlerTime is the minimum time that handlers get after their run times out, in ms.
const minHandlerTime = 10 * 60_000

// deadline returns when an active run of a workflow times out, or after that, when its handlers do; Unix ms.
func (fs *workflows) deadline(w *run) int64 {
	switch limit := w.workflow.graph.Spec.Timeout.Millis(); {
	case limit == 0 || w.rec.Cancel:
		return never
	case w.rec.TimedOut:
		return fs.countsFrom(w.rec.TimedOutAt) + max(limit, minHandlerTime)
	default:
		return fs.countsFrom(w.rec.StartedAt) + limit
	}
}

// setDeadline orders an active run by its deadline in the job's heap, and sets a timer for it.
func (fs *workflows) setDeadline(w *run) { fs.checkDeadlineAt(w, fs.deadline(w)) }

func (fs *workflows) checkDeadlineAt(w *run, at int64) {
	l := &w.job.runs
	l.dequeue(w)
	w.key = at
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
		switch {
		case fs.deadline(w) > fs.now:
			fs.setDeadline(w)
		case fs.postponeTimeout(w):
			fs.checkDeadlineAt(w, fs.now+pollInterval)
		default:
			fs.timeOut(w)
			fs.setDeadline(w)
		}
		fs.charge(1)
		if fs.turnOver() {
			return false
		}
	}
	return true
}

// postponeTimeout postpones the timeout of a run whose last tasks may have ended, and reports whether it did.
func (fs *workflows) postponeTimeout(w *run) bool {
	if w.rec.TimedOut || !fs.mayLackUpdates(w) || fs.hasUnlaunchedItems(w.workflow) {
		return false
	}
	w.workflow.postponedAt = cmp.Or(w.workflow.postponedAt, fs.now)
	return fs.now < w.workflow.postponedAt+maxUpdateWait
}

// hasUnlaunchedItems reports whether a running task of a workflow has an item that is yet to be launched or retried.
func (fs *workflows) hasUnlaunchedItems(f *workflowRun) bool {
	fs.charge((len(f.tasks) + f.items) / visitsPerUnit)
	isUnlaunched := func(r *run) bool { return !r.rec.State.Terminal() && (r.task == nil || !r.task.launched()) }
	for s := range f.reached {
		if s.state == flow.Running && (s.started < s.items.Len() || slices.ContainsFunc(s.runs, isUnlaunched)) {
			return true
		}
	}
	return false
}

// noteChildEnd remembers when a task of a workflow ended, which may be long before its update arrives.
func (s *state) noteChildEnd(t *task, u *Update) {
	if t.run == nil || t.run.parent == nil || t.run.parent.workflow == nil {
		return
	}
	f := t.run.parent.workflow
	f.lastEndAt = max(f.lastEndAt, endedAt(u, s.wall())+s.behind)
}

// hasSucceededInTime reports whether only the updates of a workflow's tasks were late, once all of them have ended.
func (r *run) hasSucceededInTime() bool {
	f := r.workflow
	deadline := r.rec.StartedAt + f.graph.Spec.Timeout.Millis()
	hasEndedInTime := f.lastEndAt != 0 && f.lastEndAt < deadline
	isMark := func(t *record.ResolvedTask) bool { return t.State == runSucceeded && t.Run == "" }
	return hasEndedInTime && !r.rec.Cancel && !slices.ContainsFunc(r.rec.Resolved, isMark) && f.failureReason() == ""
}

// applyPostponedTimeout times out a run that has turned out to be late, if its timeout was postponed.
func (fs *workflows) applyPostponedTimeout(w *run) {
	if w.workflow.postponedAt != 0 && !w.rec.TimedOut && fs.deadline(w) <= fs.now {
		fs.timeOut(w)
	}
}

// timeOut stops the running tasks of a run, after which only handlers start. A second call also cancels the handlers.
func (fs *workflows) timeOut(w *run) {
	reason := w.workflow.timeoutReason()
	if w.rec.TimedOut {
		fs.runs.cancelRun(w, reason+", and its handlers did not end in time")
		return
	}
	rec := fs.editRun(w)
	rec.TimedOut, rec.TimedOutAt, rec.Reason = true, fs.now, reason
	for s := range w.workflow.reached {
		if s.state == flow.Running && (len(s.runs) > 0 || !s.node.IsHandler()) {
			s.stopped = true
			s.stop(reason)
		}
	}
	fs.recordProgress(w)
	fs.emitRunEvent(w, "run.cancelling")
	fs.wakeWorkflow(w)
}

func (f *workflowRun) timeoutReason() string {
	return "timed out after " + f.graph.Spec.Timeout.String()
}
