package record

import "github.com/perigee-sched/perigee/api"

// Health returns the result of a task's last health check, which is unknown during its startup. It differs from
// Healthy, which tolerates health.failures, and includes the readiness check.
func (t *Task) Health() (isHealthy, isKnown bool) {
	passed := t.CheckFailures == 0
	if t.ChecksReadiness {
		return t.Successes > 0 && passed, t.Successes > 0
	}
	return t.Healthy && passed, t.HasHealth
}

// IsUnhealthy reports whether a task keeps running after its startup, and has failed its last health check.
func (t *Task) IsUnhealthy() bool {
	isHealthy, isKnown := t.Health()
	return isKnown && !isHealthy && t.keepsRunning()
}

// IsUnready reports whether a task has been ready, and keeps running until its readiness check lets it serve again.
func (t *Task) IsUnready() bool {
	return t.ChecksReadiness && t.ReadyAt != 0 && !t.Ready && t.keepsRunning()
}

func (t *Task) keepsRunning() bool { return t.State == TaskState_TASK_STATE_RUNNING && t.StopAt == 0 }

// CheckFailure is api.Task.CheckFailure for a record.
func (t *Task) CheckFailure() string {
	return api.Task{State: StateName(t.State), Check: t.Check, CheckFailures: int(t.CheckFailures),
		ReadyCheck: t.GetReadyCheck(), ReadyFailures: int(t.ReadyFailures)}.CheckFailure()
}

// UnreadySince returns since when the instance of a task that is not ready has not served.
func (t *Task) UnreadySince() int64 {
	switch {
	case t.UnreadyAt != 0:
		return t.UnreadyAt
	case t.ReadyAt != 0: // it stopped serving during a quarantine, or the time is not recorded
		return max(t.ReadyAt, t.StateAt)
	}
	return t.CreatedAt
}
