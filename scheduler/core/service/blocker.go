package service

import (
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Blocker is what keeps a task from serving.
type Blocker string

// The blockers. Of those that apply, a task has the first.
const (
	None             Blocker = ""
	NoTask           Blocker = "no task"
	AgentUnreachable Blocker = "unreachable agent"
	Stopping         Blocker = "stopping"
	Standby          Blocker = "standby"      // it is ready, but withheld
	AgentAbsent      Blocker = "absent agent" // it is ready, but unconfirmed
	HealthCheck      Blocker = "health check"
	ReadinessCheck   Blocker = "readiness check" // it has served before
	CrashLoop        Blocker = "crash loop"
	Routers          Blocker = "routers" // see Route.IsJoining
	Startup          Blocker = "startup"
	Backoff          Blocker = "backoff" // it is pending after a failure
	Placement        Blocker = "placement"
)

// BlockerOf returns what keeps a task with a route from serving. t may be nil.
func BlockerOf(t *record.Task, route Route) Blocker {
	switch {
	case t == nil, t.State.Terminal():
		return NoTask
	case route.Contact == Unreachable:
		return AgentUnreachable
	case t.StopAt != 0, t.State == killing:
		return Stopping
	case route.Serves():
		return None
	case route.IsReady && route.IsWithheld:
		return Standby
	case route.IsReady:
		return AgentAbsent
	case t.IsUnhealthy():
		return HealthCheck
	case t.IsUnready() && !route.IsJoining:
		return ReadinessCheck
	case IsCrashLooping(t):
		return CrashLoop
	case route.IsJoining:
		return Routers
	case t.State != pending:
		return Startup
	case t.QuickFailures > 0:
		return Backoff
	}
	return Placement
}

// IsCrashLooping reports whether the attempts before a live task keep failing, whoever is at fault, and it has yet to
// do better. The task may be of a run.
func IsCrashLooping(t *record.Task) bool {
	return t.QuickFailures >= instance.CrashLoopFailures && !t.Ready && !t.IsUnready()
}
