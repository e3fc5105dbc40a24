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
