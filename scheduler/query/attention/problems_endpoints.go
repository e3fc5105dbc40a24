package attention

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// endpointFacts are about a job's files with endpoints.
type endpointFacts struct {
	spec    *api.Spec    // nil unless it has such files
	failing *record.Task // the oldest running task that cannot update or reload one
}

func (f *endpointFacts) add(t *record.Task) {
	if t.Waits.GetFiles() != "" && t.State == record.TaskState_TASK_STATE_RUNNING && t.StopAt == 0 {
		f.failing = launchedFirst(f.failing, t)
	}
}

// endpointProblems returns the problems of a job's files with endpoints. They depend on other jobs, so they cannot be
// cached with its facts.
func (s *Finder) endpointProblems(v *engine.View, r *record.Job, f *endpointFacts) (all []api.Attention) {
	if t := f.failing; t != nil {
		all = append(all, api.Attention{Reason: api.AttentionEndpointsFailing, Task: t.Id,
			Message: Message("task "+t.Id+" may have outdated endpoints", t.Waits.Files),
			Diagnosis: api.Diagnosis{Cause: diagnose.Detailed("A task may have outdated endpoints", t.Waits.Files),
				Consequence: "It may send requests to instances that have stopped.",
				NextStep:    "Remove that cause. The task keeps running, and retries by itself.",
				Command:     "perigee logs " + t.Id}})
	}
	if f.spec == nil || r.Paused {
		return all
	}
	specOf := func(job string) *api.Spec {
		if other := v.Job(job); other != nil && !other.Removing {
			if p := s.Specs.Get(v.Deploy(job, other.Deploy)); p != nil {
				return &p.Spec
			}
		}
		return nil
	}
	for _, problem := range f.spec.EndpointProblems(specOf) {
		all = append(all, api.Attention{Reason: api.AttentionEndpointsFailing, Message: Message(problem),
			Diagnosis: api.Diagnosis{Cause: diagnose.Sentence("The " + problem),
				Consequence: "The job's tasks cannot reach that service.",
				NextStep:    "Deploy the service with that port, or correct the file's `endpoints`."}})
	}
	return all
}
