package httpapi

import (
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// instanceStatus returns the condition of a service's live task in one word, or "" for any other task.
func instanceStatus(v *engine.View, r *record.Job, t *record.Task) string {
	switch {
	case t.Run != "" || t.State.Terminal():
		return ""
	case t.State == record.TaskState_TASK_STATE_UNREACHABLE:
		return "unreachable"
	case t.StopAt != 0 || t.State == record.TaskState_TASK_STATE_KILLING:
		return "stopping"
	case isServing(r, t) && (t.CheckFailure() != "" || sidecarFailure(t) != ""):
		return "degraded"
	case isServing(r, t):
		return "ready"
	case isProven(t): // a blue-green deploy keeps it out of the endpoints
		return "standby"
	case t.IsUnhealthy():
		return "failing"
	case t.IsUnready():
		return "unready"
	case t.QuickFailures >= crashLoopThreshold || failsToBecomeReady(v, t):
		return "failing"
	case t.State != record.TaskState_TASK_STATE_PENDING:
		return "starting"
	case t.QuickFailures > 0:
		return "restarting"
	}
	return "pending"
}
