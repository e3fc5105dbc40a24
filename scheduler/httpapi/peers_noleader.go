package httpapi

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The journal does not contain the leader's observations: the state of agents, and why tasks are pending. A scheduler
// that cannot reach the leader falls back to the journal's records, and reports why details are missing.

type fallbackReasonKey struct{}

// withFallbackReason stores the reason why the leader could not be reached in the context.
func withFallbackReason(ctx context.Context, reason string) context.Context {
	return context.WithValue(ctx, fallbackReasonKey{}, reason)
}

func fallbackReason(ctx context.Context) string {
	reason, _ := ctx.Value(fallbackReasonKey{}).(string)
	return reason
}

// unknownPendingReason returns the text shown instead of the reason why tasks wait.
func unknownPendingReason(ctx context.Context) string {
	if reason := fallbackReason(ctx); reason != "" {
		return "the reason is unknown here: " + reason
	}
	return "only the leader knows the reason"
}

// taskPendingReason returns why a task waits, or nil if that is not known yet.
func (s *handlerDeps) taskPendingReason(ctx context.Context, v *engine.View, r *record.Task) *api.PendingReason {
	if !s.hasObservations(v) && awaitsPlacement(v.Job(r.Job), r) {
		return &api.PendingReason{Deploy: r.Deploy, Tasks: 1, Summary: unknownPendingReason(ctx)}
	}
	return pendingOf(v, r)
}

// pendingOf returns the leader's observation of why a task waits, or nil if there is none yet.
func pendingOf(v *engine.View, r *record.Task) *api.PendingReason {
	if summary := v.Observed.Pinned[r.Id]; summary != "" {
		return &api.PendingReason{Deploy: r.Deploy, Tasks: 1, Agents: 1, Summary: summary}
	}
	if reason := v.Observed.Sizes[core.SizeOfTask(r)]; reason != nil {
		return reason
	}
	reasons := v.Observed.Pending[r.Job]
	for i := range reasons {
		if reasons[i].Deploy == r.Deploy {
			return &reasons[i]
		}
	}
	return nil
}

// pendingJobs returns the jobs with waiting tasks, by name.
func (s *handlerDeps) pendingJobs(v *engine.View) []string {
	if s.hasObservations(v) {
		return slices.Sorted(maps.Keys(v.Observed.Pending))
	}
	jobs := map[string]bool{}
	v.Tasks("", func(t *record.Task) bool {
		if !jobs[t.Job] && awaitsPlacement(v.Job(t.Job), t) {
			jobs[t.Job] = true
		}
		return true
	})
	return slices.Sorted(maps.Keys(jobs))
}

// jobPendingReasons returns the reasons why tasks of a job wait.
func (s *handlerDeps) jobPendingReasons(ctx context.Context, v *engine.View, job string) []api.PendingReason {
	if s.hasObservations(v) {
		return v.Observed.Pending[job]
	}
	reasons := countPending(v, job)
	for i := range reasons {
		reasons[i].Summary = unknownPendingReason(ctx)
	}
	return reasons
}

// countPending counts the tasks of a job that wait for placement, by deploy.
func countPending(v *engine.View, job string) []api.PendingReason {
	var all []api.PendingReason
	r := v.Job(job)
	v.JobTasks(job, "", func(t *record.Task) bool {
		if !awaitsPlacement(r, t) {
			return true
		}
		i := slices.IndexFunc(all, func(p api.PendingReason) bool { return p.Deploy == t.Deploy })
		if i < 0 {
			i, all = len(all), append(all, api.PendingReason{Deploy: t.Deploy})
		}
		all[i].Tasks++
		return true
	})
	return all
}

// awaitsPlacement reports whether a task waits for placement, rather than for the end of its backoff or its job's
// pause.
func awaitsPlacement(j *record.Job, t *record.Task) bool {
	return t.State == record.TaskState_TASK_STATE_PENDING && !j.GetPaused() && t.NotBefore <= time.Now().UnixMilli()
}

// knownAgents returns the agents by host name, then id. Without observations, it returns the agents in the journal, and
// a note on why details are missing. It fails if it finds no agents and cannot determine whether there are any.
func knownAgents(ctx context.Context, v *engine.View) (agents []placement.Status, note string, err error) {
	if len(v.Observed.Agents) > 0 {
		return v.Observed.Agents, "", nil
	}
	tasks := map[string]int{}
	v.Tasks("", func(t *record.Task) bool {
		if t.Agent != "" && !t.State.Terminal() {
			tasks[t.Agent]++
		}
		return true
	})
	v.Agents(func(a *record.Agent) bool {
		agents = append(agents, placement.Status{ID: a.Id, Host: a.Host, Tasks: tasks[a.Id], Active: true,
			Neighbors: placement.Neighbors{IsPartial: true}})
		return true
	})
	reason := fallbackReason(ctx)
	if len(agents) == 0 && reason != "" {
		return nil, "", newProblem(http.StatusServiceUnavailable, "this scheduler knows no agents: %s",
			reason).withKind("unavailable").retryAfter(1)
	}
	slices.SortFunc(agents, func(a, b placement.Status) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.ID, b.ID))
	})
	return agents, "its resources are unknown: " + cmp.Or(reason, "this scheduler waits for Mesos to report them"), nil
}
