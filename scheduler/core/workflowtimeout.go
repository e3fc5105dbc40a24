package core

import (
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
		return fs.countsFrom(w.rec.StartedAt) + limit + w.rec.CopyPause.GetTotal()
	}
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
	deadline := r.rec.StartedAt + f.graph.Spec.Timeout.Millis() + r.rec.CopyPause.GetTotal()
	hasEndedInTime := f.lastEndAt != 0 && f.lastEndAt < deadline
	isMark := func(t *record.ResolvedTask) bool { return t.State == runSucceeded && t.Run == "" }
	return hasEndedInTime && !r.rec.Cancel && !slices.ContainsFunc(r.rec.Resolved, isMark) && f.failureReason() == ""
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
