package core

// isUnproven reports whether a task has yet to show for the first time that it can serve.
func (t *task) isUnproven() bool { return t.rec.ReadyAt == 0 && !t.rec.Proven }

// hasServingSibling reports whether another task serves the instance of one that is not ready, so that waiting costs no
// availability.
func (t *task) hasServingSibling() bool { return t.job.slot(t.rec.Instance).serving() != nil }

// readyAfter returns how long an instance must run before it is ready, in ms. That is ready.after, or longer if the
// time has to stand in for a check.
func (t *task) readyAfter() int64 {
	after := t.class.spec.Ready.After.Millis()
	if !t.isUnproven() {
		return after
	}
	if trial := t.sidecarTrial(); trial > after && t.hasServingSibling() {
		after = trial
	}
	return max(after, t.healthSkipTrial())
}

func (ts *tasks) setReadyWait(t *task, reason string) {
	if t.rec.ReadyWait() != reason {
		ts.editTask(t).EditWaits().ReadyWait = reason
	}
}

// recheckReadiness evaluates the waiting tasks of some instances again, once the reconciler has seen this step.
func (s *state) recheckReadiness(slots ...*slot) {
	for _, slot := range slots {
		for _, t := range slot.live {
			if t.rec.ReadyWait() != "" {
				s.timers.add(timer{at: s.now + 1, kind: timerReady, task: t})
			}
		}
	}
}
