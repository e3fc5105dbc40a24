package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The executor decides whether a task's health and readiness checks allow it to serve, and says so in Mesos's healthy
// field. Unlike the data of an update, that is part of reconciliation responses. The rest of a report only explains it.

// recordChecks records the results of checks in an update, and withdraws a task that may no longer serve.
func (m *master) recordChecks(t *task, u *Update) {
	wasHealthy, wasKnown := t.rec.Health()
	if r := u.Report; r != nil && u.Source == SourceExecutor && r.Phase == api.PhaseRun {
		rec := m.editTask(t)
		rec.Check, rec.CheckFailures = redactedText(r.Check), uint32(max(r.Failures, 0))
		rec.ReadyCheck = record.Optional(redactedText(r.ReadyCheck))
		rec.ReadyFailures = uint32(max(r.ReadyFailures, 0))
		if problem := redactedText(r.SecretsProblem); problem != rec.Waits.GetSecrets() {
			rec.EditWaits().Secrets = problem
		}
		if problem := redactedText(r.FilesProblem); problem != rec.Waits.GetFiles() {
			rec.EditWaits().Files = problem
		}
	}
	if u.Report != nil && u.Source == SourceExecutor {
		m.editTask(t).SkipHealthUntil = u.Report.SkipHealthUntil
	}
	if u.Report != nil && u.Healthy != nil && u.Source == SourceExecutor {
		m.editTask(t).Successes = uint32(max(u.Report.Successes, 0))
	}
	changes := u.Healthy != nil && (!t.rec.HasHealth || t.rec.Healthy != *u.Healthy) &&
		(u.Source == SourceExecutor || m.trustsMasterHealth(t))
	if changes {
		m.setHealthy(t, u)
	}
	switch isHealthy, isKnown := t.rec.Health(); {
	case isHealthy && !wasHealthy:
		m.emitTask(t, "task.healthy", u.Message, "")
	case isKnown && !isHealthy && (wasHealthy || !wasKnown):
		m.emitTask(t, "task.unhealthy", cmp.Or(u.Message, t.rec.Check), "")
	}
	if changes && !t.rec.Healthy && !t.job.rec.SkipHealth {
		m.tasks.markUnready(t)
	}
}

func (m *master) setHealthy(t *task, u *Update) {
	rec := m.editTask(t)
	rec.HasHealth, rec.Healthy = true, *u.Healthy
	switch spec := t.class.spec; {
	case !rec.Healthy:
		rec.Message = u.Message
	case u.Source != SourceExecutor: // the master has no report, and the recorded one is older
		rec.Check, rec.CheckFailures, rec.ReadyCheck, rec.ReadyFailures = "", 0, nil, 0
		if spec.Health != nil && t.run == nil {
			rec.Successes = uint32(spec.Ready.Successes)
		}
	}
}

// passesChecks reports whether the checks of an instance, if any apply, allow it to serve.
func (t *task) passesChecks() bool { return t.job.rec.SkipHealth || t.hasPassingChecks() }

// hasPassingChecks is like passesChecks, but ignores skip-health.
func (t *task) hasPassingChecks() bool {
	rec, spec := t.rec, t.class.spec
	if !spec.HasChecks() || rec.Unchecked {
		return true
	}
	return rec.Healthy && (spec.Health == nil || int(rec.Successes) >= spec.Ready.Successes)
}

// isEstablished reports whether a task serves, or will again once its readiness check passes. That check usually fails
// for all instances together, when a dependency is down, so core stops an unready task no sooner than a ready one.
func (t *task) isEstablished() bool { return t.rec.Ready || t.rec.IsUnready() }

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
