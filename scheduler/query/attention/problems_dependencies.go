package attention

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// dependencyProblems returns at most one outage of another system that holds a job up.
func dependencyProblems(v *engine.View, r *record.Job, f *Facts, now time.Time) []api.Attention {
	problem := r.DependencyWait
	if problem == "" && f.isBalanced {
		problem = v.Upstreams(r.Key).Problem(now.UnixMilli())
	}
	if t := f.credentials.blocked; problem == "" && t != nil {
		problem = "task " + t.Id + " keeps running on expiring secrets, since it gets no new ones from Vault: " +
			t.Waits.Secrets
	}
	if problem == "" {
		return nil
	}
	return []api.Attention{{Reason: api.AttentionDependencyFailing, Message: Message(problem)}}
}
