package core

// Clients need time to notice that a task has left the endpoints. A stop.drain that the job sets is part of
// Task.kill_at. The default is optional: it ends as soon as a person or another task waits for the task's end.

// allowDrain gives a task that is about to be stopped the optional drain, if it has clients.
func (ts *tasks) allowDrain(t *task) {
	_, drain := t.class.spec.Drains()
	if !t.rec.Ready || t.stopping() || t.isPastDeadline {
		return
	}
	if left := ts.hadClientsUntil(t) + drain.Millis() - ts.now; left > 0 {
		ts.editTask(t).EditWaits().OptionalDrain = left
	}
}

// hadClientsUntil returns when a ready task that is about to be stopped has left the endpoints, or 0 if it was never
// in them.
func (s *state) hadClientsUntil(t *task) int64 {
	r := t.job.rollout
	switch {
	case r == nil || !t.isWithheld():
		return s.now
	case r.rec.Phase == phaseKeeping:
		return min(r.rec.KeepUntil-r.policy.Keep.Millis(), s.now)
	case t.rec.Deploy == t.job.rec.Withheld && r.rec.KeepUntil == 0 && !r.rec.Announced: // it has not been switched to
		return 0
	}
	return s.now
}

// isDraining reports whether the optional drain of a task is running.
func (s *state) isDraining(t *task) bool {
	drain := t.rec.Waits.GetOptionalDrain()
	return drain != 0 && s.now < s.countsFrom(t.rec.StopAt)+drain
}

// hasten ends the optional drain of a task, and reports whether that was running.
func (ts *tasks) hasten(t *task) bool {
	if !ts.isDraining(t) {
		return false
	}
	ts.editTask(t).EditWaits().OptionalDrain = 0
	ts.kill(t)
	return true
}
