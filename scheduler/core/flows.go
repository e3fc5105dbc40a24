package core

import (
	"cmp"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxFlowItems limits the items of all tasks of a run, whose records stay until the run has ended.
const maxFlowItems = 200_000

// beginFlow starts a run of a workflow. It keeps the definition that it begins with.
func (fs *flows) beginFlow(w *run) {
	fs.runs.activate(w)
	fs.editRun(w).StartedAt = fs.now
	w.flow = newRunFlow(&fs.ledger, w)
	fs.tenants.countFlow(w, 1)
	fs.emitRunState(w)
	fs.wakeFlow(w)
	fs.setDeadline(w)
}

// deadline returns when an active run of a workflow times out, Unix ms.
func (fs *flows) deadline(w *run) int64 {
	if limit := w.flow.graph.Spec.Timeout; limit != 0 && !w.rec.Cancel {
		return fs.countsFrom(w.rec.StartedAt) + limit.Millis()
	}
	return never
}

// setDeadline files an active run under its deadline, and sets the timer for it.
func (fs *flows) setDeadline(w *run) {
	l := &w.job.runs
	l.dequeue(w)
	w.key = fs.deadline(w)
	if l.enqueue(w, &l.begun); w.key != never {
		fs.touchAt(w.job, w.key)
	}
}

// cancelTimedOut cancels the runs of a workflow that have exceeded their timeout until the turn is over, and reports
// whether it is done.
func (fs *flows) cancelTimedOut(j *job) bool {
	for w := j.runs.begun.first(); w != nil && w.key != never; w = j.runs.begun.first() {
		if w.key > fs.now {
			fs.touchAt(j, w.key)
			break
		}
		if fs.deadline(w) <= fs.now {
			fs.editRun(w).Overdue = true
			fs.runs.cancelRun(w, "took longer than "+w.flow.graph.Spec.Timeout.String()+", its timeout")
		}
		fs.setDeadline(w)
		if fs.charge(1); fs.turnOver() {
			return false
		}
	}
	return true
}

// wakeStarved wakes the runs of a workflow that could not start a task because too much was pending, if there is room
// now: the oldest ones, and more of them each time as long as room is left.
func (fs *flows) wakeStarved(j *job) {
	const batch = 100
	p := &j.parts
	if len(p.starved) == 0 {
		return
	}
	wait := int64(retryEvery)
	if fs.whyNoRoom(j) == "" {
		n := min(len(p.starved), batch)
		for _, w := range p.starved[:n] {
			if w.flow != nil {
				w.flow.starved = false
				fs.wakeFlow(w)
			}
		}
		clear(p.starved[:n])
		p.starved, wait = p.starved[n:], 4*minPause
	}
	if len(p.starved) > 0 {
		fs.touchAt(j, fs.now+wait)
	}
}

// advanceFlow starts the tasks of a run that may start, and ends the run when all of its tasks have ended. It returns
// false if the turn is over first, but only after making progress.
func (fs *flows) advanceFlow(w *run) bool {
	f := w.flow
	fs.runs.applyCancellation(w)
	for len(f.ended) > 0 {
		r := f.ended[0]
		f.ended[0], f.ended = nil, f.ended[1:]
		if fs.partEnded(f, r); fs.turnOver() && len(f.ended) > 0 {
			return false
		}
	}
	fs.charge((len(f.steps) + f.graph.Edges) / visitsPerUnit)
	f.cancelled, f.noRoom = w.rec.Cancel, ""
	over := true
	for i, n := range f.graph.Nodes {
		if f.steps[i] == nil && (f.cancelled || f.next(n) == flow.Waiting) {
			over = over && f.cancelled
			continue
		}
		s, before := f.step(n), fs.costs.spent
		switch {
		case s.state.Ended():
		case f.cancelled:
			s.cancel(w.rec.Reason)
		default:
			fs.advanceStep(w, s)
		}
		fs.cancelParts(s)
		if fs.costs.spent != before && fs.turnOver() {
			return false
		}
		over = over && s.state.Ended() && s.active == 0 // the runs of a task that a user has marked may still stop
	}
	switch {
	case over:
		fs.endFlow(w)
	case !w.rec.Cancel && (w.rec.Reason == "") != (f.noRoom == ""):
		fs.editRun(w).Reason = f.noRoom
	}
	return true
}

// advanceStep starts a task if those that it needs have ended accordingly, and its items until the turn is over.
func (fs *flows) advanceStep(w *run, s *step) {
	if s.state == flow.Waiting && !fs.beginStep(w, s) {
		return
	}
	for !w.job.rec.Paused && s.started < s.items.Len() && (s.task.Limit == 0 || s.active < s.task.Limit) {
		if !fs.mayStart(w, s) {
			return
		}
		if err := fs.startPart(w, s); err != nil {
			fs.pools.leave(w, s)
			fs.giveUp(w, s, err.Error())
			return
		}
		if fs.turnOver() {
			return
		}
	}
	s.judge()
}

// beginStep decides what becomes of a task that waits, and reports whether it is running now.
func (fs *flows) beginStep(w *run, s *step) bool {
	f := w.flow
	switch next := f.next(s.node); {
	case next == flow.Skipped:
		s.state = flow.Skipped
		return false
	case next == flow.Waiting, w.job.rec.Paused:
		return false
	}
	items, err := f.sources.Items(s.task.Each)
	if s.task.Each != nil {
		fs.charge(items.Len() / visitsPerUnit)
	}
	switch {
	case err != nil:
		fs.charge(api.MaxItems / visitsPerUnit)
		fs.giveUp(w, s, err.Error())
	case f.passed(s.node) && items.Len() > 0:
		s.state = flow.Skipped
	case f.items+items.Len() > maxFlowItems:
		fs.giveUp(w, s, fmt.Sprintf("with its %d items, the tasks of this run would have more than %d: "+
			"let each item do more, or split the workflow", items.Len(), maxFlowItems))
	default:
		s.state, s.items = flow.Running, items
		f.items += items.Len()
	}
	return s.state == flow.Running
}

// mayStart reports whether another run of a task may start now. If not, the run is woken when it may.
func (fs *flows) mayStart(w *run, s *step) bool {
	f := w.flow
	if f.noRoom == "" {
		f.noRoom = fs.whyNoRoom(w.job)
	}
	if f.noRoom == "" {
		return fs.pools.enter(w, s)
	}
	if !f.starved {
		f.starved, w.job.parts.starved = true, append(w.job.parts.starved, w)
		fs.touchAt(w.job, fs.now+retryEvery)
	}
	return false
}

// partEnded takes the end of a task's run into account.
func (fs *flows) partEnded(f *runFlow, r *run) {
	s := f.stepOf(r)
	s.active--
	s.count(&fs.ledger, r)
	fs.pools.leave(r.owner, s)
	if err := s.output.Check(s.items.Len()); err != nil && s.state == flow.Running && s.reason == "" {
		fs.giveUp(r.owner, s, err.Error())
		s.cancelReason = cmp.Or(s.cancelReason, s.name+" has failed: "+err.Error())
	}
	s.judge()
}

// giveUp fails a task that cannot start or go on, which its run records: later, it might. No more of its items start.
func (fs *flows) giveUp(w *run, s *step, why string) {
	failure := &record.Settled{Task: s.name, State: runFailed, Reason: clip(why, maxTaskReason)}
	s.reason = flow.ReasonOf(fs.noteSettled(w, failure))
	if s.started, s.input = s.items.Len(), nil; s.active > 0 {
		s.bad, s.state = s.bad+1, flow.Running
		return
	}
	s.state = flow.Failed
}

// cancel cancels a task because its workflow's run is cancelled.
func (s *step) cancel(reason string) {
	s.started, s.cancelReason = s.items.Len(), cmp.Or(s.cancelReason, reason)
	if s.active == 0 {
		s.state = flow.Cancelled
	}
}

// cancelParts cancels the runs of a task that has a cancelReason, until the turn is over. Those that are being
// cancelled already must not hurry.
func (fs *flows) cancelParts(s *step) {
	for s.cancelReason != "" && s.cancelNext < len(s.runs) {
		r := s.runs[s.cancelNext]
		s.cancelNext++
		if !r.rec.State.Terminal() && !r.rec.Cancel {
			fs.runs.cancelRun(r, s.cancelReason)
		}
		// An earlier version would not continue with the runs of a settled task.
		if fs.charge(1); fs.turnOver() && fs.hasFeature(featureCancellations) {
			return
		}
	}
}

// endFlow ends a run whose tasks have all ended. It has failed if any of them has.
func (fs *flows) endFlow(w *run) {
	state, reason := runSucceeded, ""
	switch failed := w.flow.failed(); {
	case w.rec.Overdue:
		state, reason = runFailed, w.rec.Reason
	case w.rec.Cancel:
		state, reason = runCancelled, w.rec.Reason
	case len(failed) > 0:
		state, reason = runFailed, failed[0].name+" "+failed[0].why()
		if len(failed) > 1 {
			reason += "; so did " + namesOfSteps(failed[1:])
		}
	}
	for s := range w.flow.reached {
		fs.editRun(w).Parts += uint32(len(s.runs))
	}
	fs.retention.heldRuns = append(fs.retention.heldRuns, w.flow.held...)
	fs.tenants.countFlow(w, -1)
	w.flow = nil
	fs.runs.endRun(w, state, reason)
}

// settle records how a task of an unfinished run has ended, because a user says so. Its own runs are cancelled.
func (fs *flows) settle(w *run, s *step, mark *record.Settled) {
	s.settle(&fs.ledger, fs.noteSettled(w, mark))
	s.input = nil
	if fs.runs.mayCancelInline(len(s.runs)) {
		for _, r := range s.runs {
			if !r.rec.State.Terminal() && !r.rec.Cancel {
				fs.runs.cancelRun(r, s.cancelReason)
			}
		}
	}
	for later := range w.flow.reached {
		if later.state == flow.Skipped && !later.settled {
			later.state = flow.Waiting // it may have been skipped because of this one
		}
	}
	fs.wakeFlow(w)
}

// noteSettled records that a run does not start a task any more, in place of what was recorded about the task before.
// It returns what it has recorded.
func (fs *flows) noteSettled(w *run, done *record.Settled) *record.Settled {
	rec := fs.editRun(w)
	rec.Settled, _ = fitReasons(w, withSettled(rec.Settled, done))
	fs.charge(1 + len(rec.Settled)/visitsPerUnit)
	fs.chargeBytes(len(done.Reason) + len(done.Values))
	return rec.Settled[len(rec.Settled)-1]
}
