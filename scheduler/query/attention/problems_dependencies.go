package attention

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// dependencyProblems returns at most one outage of another system that holds a job up.
func dependencyProblems(v *engine.View, r *record.Job, f *Facts, now time.Time) []api.Attention {
	problem, consequence := r.Dependency.Describe(), "The job's tasks are not replaced meanwhile."
	if problem == "" && f.isBalanced {
		problem = v.Upstreams(r.Key).Problem(now.UnixMilli())
		consequence = "Traffic does not follow changes of the job's instances."
	}
	cause := diagnose.Sentence(problem)
	if t := f.credentials.blocked; problem == "" && t != nil {
		problem = "task " + t.Id + " keeps running on expiring secrets, since it gets no new ones from Vault: " +
			t.Waits.Secrets
		cause = diagnose.Detailed("Vault gives a task no new secrets", t.Waits.Secrets)
		consequence = "The task keeps running on secrets that will expire."
	}
	if problem == "" {
		return nil
	}
	return []api.Attention{{Reason: api.AttentionDependencyFailing, Message: Message(problem),
		Diagnosis: api.Diagnosis{Cause: cause, Consequence: consequence,
			NextStep: "Check the system that the job waits for.", Command: "perigee explain " + r.Key}}}
}
