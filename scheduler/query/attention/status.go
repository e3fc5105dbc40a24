package attention

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// InstanceStatus returns the condition of a service's live task in one word, or "" for any other task.
func InstanceStatus(v *engine.View, r *record.Job, t *record.Task) string {
	if t.Run != "" || t.State.Terminal() {
		return ""
	}
	status := statusByBlocker[service.BlockerOf(t, v.Route(r, t))]
	switch {
	case status == "ready" && (t.CheckFailure() != "" || sidecarFailure(t) != ""):
		return "degraded"
	case status == "starting" && failsToBecomeReady(v, t):
		return "failing"
	}
	return status
}

var statusByBlocker = map[service.Blocker]string{
	service.None:             "ready",
	service.AgentAbsent:      "ready",
	service.AgentUnreachable: "unreachable",
	service.Stopping:         "stopping",
	service.Standby:          "standby",
	service.HealthCheck:      "failing",
	service.CrashLoop:        "failing",
	service.ReadinessCheck:   "unready",
	service.Routers:          "starting",
	service.Startup:          "starting",
	service.Backoff:          "restarting",
	service.Placement:        "pending",
}

// JobStatus refines a job's state with its failures and results.
func JobStatus(r *record.Job, f *Facts) string {
	switch f.State {
	case "running", "waiting":
		if f.Kind == api.KindService &&
			(r.Failing || f.neverReady || f.Tasks.Failing+f.Tasks.Unhealthy+f.Tasks.Unready > 0) {
			return "failing"
		}
		if f.Kind == api.KindService && f.Tasks.live == 0 &&
			f.Latest.GetState() == record.DeployState_DEPLOY_STATE_FAILED {
			return "failed"
		}
	case "idle":
		if last := LastResult(r); last != nil {
			return last.State
		}
	}
	return f.State
}

// JobHealth returns the condition of a job that has these problems, which OfJob has found.
func JobHealth(r *record.Job, f *Facts, problems []api.Attention) api.JobHealth {
	if len(problems) > 0 {
		return JobImpact(r, f, problems).Health()
	}
	if f.AwaitsPerson {
		return api.HealthDeployWaiting
	}
	switch status := JobStatus(r, f); status {
	case "failing", "failed", "missed": // too recent to need attention
		return api.HealthWaiting
	default:
		return api.JobHealth(status)
	}
}

// LastResult returns a job's newest unresolved failure, or else how its last run ended. It is nil before the first.
func LastResult(r *record.Job) *api.RunResult {
	if sets := r.Results.GetFailures(); len(sets) > 0 {
		set := slices.MaxFunc(sets, func(a, b *record.FailureSet) int { return cmp.Compare(a.FailedAt, b.FailedAt) })
		result := &api.RunResult{State: "failed", Group: set.Group, EndedAt: millis(set.FailedAt)}
		if f := set.Newest(); set.Group == "" {
			result.Run, result.EndedAt = f.GetId(), millis(f.GetEndedAt())
			if f.GetMissed() {
				result.State = "missed"
			}
		}
		return result
	}
	last := r.Results.GetLast()
	if last == nil {
		return nil
	}
	result := &api.RunResult{State: "succeeded", Run: last.Run, Group: last.Group, EndedAt: millis(last.EndedAt)}
	if last.Cancelled {
		result.State = "cancelled"
	}
	return result
}
