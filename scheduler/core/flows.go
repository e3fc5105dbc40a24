package core

import (
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// beginFlow starts a run of a workflow. It keeps the definition that it begins with.
func (fs *flows) beginFlow(w *run) {
	rec := fs.editRun(w)
	rec.State, rec.Reason, rec.StartedAt = runActive, "", fs.now
	w.flow = newRunFlow(w)
	fs.emitRunState(w)
	fs.wakeFlow(w)
	fs.awaitTimeout(w)
}

// awaitTimeout sets the timer for the end of a run that takes too long.
func (fs *flows) awaitTimeout(w *run) {
	if limit := w.flow.spec.Timeout; limit != 0 {
		fs.touchAt(w.job, fs.countsFrom(w.rec.StartedAt)+limit.Millis())
	}
}

// overdue stops the runs of a workflow that have taken too long.
func (fs *flows) overdue(j *job) {
	for w := j.runs.first; w != nil; w = w.next {
		if w.flow == nil || w.flow.spec.Timeout == 0 || w.rec.Cancel {
			continue
		}
		if limit := w.flow.spec.Timeout; fs.now >= fs.countsFrom(w.rec.StartedAt)+limit.Millis() {
			fs.editRun(w).Overdue = true
			fs.runs.cancelRun(w, "took longer than "+limit.String()+", its timeout")
		} else {
			fs.awaitTimeout(w)
		}
	}
}

// advance continues the runs of workflows in which something has changed, and reports whether there were any.
func (fs *flows) advance() bool {
	moved := fs.moved
	fs.moved = nil
	for _, w := range moved {
		if f := w.flow; f != nil {
			turns := f.turns
			f.moved, f.turns = false, nil
			fs.advanceFlow(w)
			if w.flow == nil { // it has got these meanwhile, and needs them no more
				turns = append(turns, f.turns...)
			}
			fs.pools.pass(w, turns)
		}
	}
	return len(moved) > 0
}

// advanceFlow starts the tasks of a run that may start, and ends the run when all of its tasks have ended.
func (fs *flows) advanceFlow(w *run) {
	f := w.flow
	ended := f.ended
	f.ended = nil
	for _, r := range ended {
		fs.partEnded(f, r)
	}
	over := true
	for _, s := range f.steps {
		switch {
		case s.state.Ended():
		case w.rec.Cancel:
			fs.cancelStep(w, s)
		default:
			fs.advanceStep(w, s)
		}
		over = over && s.state.Ended() && s.active == 0 // the runs of a task that a user has marked may still stop
	}
	if over {
		fs.endFlow(w)
	}
}

// advanceStep starts a task if those that it needs have ended accordingly.
func (fs *flows) advanceStep(w *run, s *step) {
	if s.state == flow.Waiting {
		switch next := s.next(); {
		case next == flow.Skipped:
			s.state = flow.Skipped
			return
		case next == flow.Waiting, w.job.rec.Paused:
			return
		}
		items, err := w.flow.sources(w).Items(s.task.Each)
		if err != nil {
			fs.giveUp(w, s, err.Error())
			return
		}
		if s.passed() && len(items) > 0 {
			s.state = flow.Skipped
			return
		}
		s.state, s.items = flow.Running, items
	}
	for !w.job.rec.Paused && s.started < len(s.items) && (s.task.Limit == 0 || s.active < s.task.Limit) {
		if !fs.mayStart(w, s) {
			return
		}
		if err := fs.startPart(w, s); err != "" {
			fs.pools.leave(w, s)
			fs.giveUp(w, s, err)
			return
		}
	}
	s.judge()
}

// mayStart reports whether another run of a task may start now. If not, the run is woken when it may.
func (fs *flows) mayStart(w *run, s *step) bool {
	if fs.placer.Queued() >= fs.cfg.MaxPending {
		fs.touchAt(w.job, fs.now+1000)
		w.flow.waitsForRoom = true
		return false
	}
	return fs.pools.enter(w, s)
}

// startPart starts the run of a task's next item. It returns why it cannot, or "".
func (fs *flows) startPart(w *run, s *step) string {
	f := w.flow
	j := fs.jobByKey[f.spec.JobOf(s.name)]
	if j == nil || j.rec.Removing {
		return fmt.Sprintf("there is no job %s any more", f.spec.JobOf(s.name))
	}
	item := s.items[s.started]
	given, err := f.sources(w).Given(s.task, item)
	if err != nil {
		return err.Error()
	}
	d := j.target()
	own := j.deploy(w.job.deploy(w.rec.Deploy).rec.Parts[s.name])
	if own != nil {
		d = own
	}
	values, wrong := d.class.bind(given)
	if len(wrong) > 0 {
		return fmt.Sprintf("%s cannot run with these parameters: %s %s", j.rec.Key, wrong[0].Location, wrong[0].Message)
	}
	if err := checkItemInput(values, item, len(s.items)); err != nil {
		return err.Error()
	}
	spec, part := d.class.spec, &record.Part{Job: w.rec.Job, Run: w.rec.Id, Task: s.name}
	if s.task.Each != nil {
		part.Item = uint32(s.started + 1)
	}
	rec := &record.Run{
		Id: time.UnixMilli(fs.now).UTC().Format("20060102T150405Z") + "-" + fs.nextID(), Part: part, Group: w.rec.Id,
		Parameters: values, Given: namesOf(given), Deploy: d.rec.Number, Pinned: own != nil,
		Priority: int32(spec.Priority), Retries: uint32(spec.Retries), RequestedBy: w.rec.RequestedBy,
	}
	if s.task.Run != "" && s.task.Retries != 0 {
		rec.Retries, rec.OwnRetries = uint32(s.task.Retries), true
	}
	if s.task.Run != "" && s.task.Priority != 0 {
		rec.Priority, rec.OwnPriority = int32(s.task.Priority), true
	}
	s.started++
	s.active++
	r := fs.runs.newRun(j, rec, runActive, "")
	r.owner = w
	s.runs = append(s.runs, r)
	return ""
}

// partEnded takes the end of a task's run into account.
func (fs *flows) partEnded(f *runFlow, r *run) {
	s := f.byName[r.rec.Part.Task]
	s.active--
	s.count(r)
	fs.pools.leave(r.owner, s)
	if err := s.wrote.Check(len(s.items)); err != nil && s.state == flow.Running && s.reason == "" {
		fs.giveUp(r.owner, s, err.Error())
		fs.cancelParts(s, s.name+" has failed: "+err.Error())
	}
	s.judge()
}

// giveUp fails a task that cannot start or go on, which its run records: later, it might. No more of its items start.
func (fs *flows) giveUp(w *run, s *step, why string) {
	fs.noteSettled(w, &record.Settled{Task: s.name, State: runFailed, Reason: why})
	s.reason = why
	if s.started = len(s.items); s.active > 0 {
		s.bad, s.state = s.bad+1, flow.Running
		return
	}
	s.state = flow.Failed
}

// cancelStep cancels the runs of a task.
func (fs *flows) cancelStep(w *run, s *step) {
	if !s.stopped {
		s.stopped, s.started = true, len(s.items)
		fs.cancelParts(s, w.rec.Reason)
	}
	if s.active == 0 {
		s.state = flow.Cancelled
	}
}

// cancelParts cancels the runs of a task. Those that are being cancelled already must not hurry.
func (fs *flows) cancelParts(s *step, reason string) {
	for _, r := range s.runs {
		if !r.rec.State.Terminal() && !r.rec.Cancel {
			fs.runs.cancelRun(r, reason)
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
	for _, s := range w.flow.steps {
		fs.editRun(w).Parts += uint32(len(s.runs))
	}
	w.flow = nil
	fs.retention.flowEnded = true
	fs.runs.endRun(w, state, reason)
}

// settle records how a task of an unfinished run has ended, because a user says so. Its own runs are cancelled.
func (fs *flows) settle(w *run, s *step, values flow.Values, by string) {
	fs.noteSettled(w, &record.Settled{Task: s.name, State: runSucceeded, Values: values.Text(), By: by})
	s.settled, s.state, s.values = true, flow.Succeeded, values
	fs.cancelParts(s, "marked as succeeded by "+by)
	for _, later := range w.flow.steps {
		if later.state == flow.Skipped && !later.settled {
			later.state = flow.Waiting // it may have been skipped because of this one
		}
	}
	fs.wakeFlow(w)
}

// noteSettled records that a run does not start a task any more, in place of what was recorded about the task before.
func (fs *flows) noteSettled(w *run, done *record.Settled) {
	rec := fs.editRun(w)
	others := slices.DeleteFunc(slices.Clone(rec.Settled), func(s *record.Settled) bool { return s.Task == done.Task })
	rec.Settled = append(others, done)
}
