package httpapi

import (
	"context"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// widenToTaskJobs makes a filter that names a workflow select its task jobs, since a workflow has no tasks of its own.
func (s *handlerDeps) widenToTaskJobs(
	ctx context.Context, v *engine.View, f api.HistoryFilter,
) (api.HistoryFilter, error) {
	workflow, sees := f.Job, callerOf(ctx).sees
	if isWorkflow, err := s.mayBeWorkflow(ctx, v, workflow); !isWorkflow {
		return f, err
	}
	f.Job = workflow + "*"
	f.Sees = func(job string) bool {
		live := v.Job(job)
		isTaskJob := strings.HasPrefix(job, api.PartKey(workflow, "")) && (live == nil || live.Workflow == workflow)
		return (job == workflow || isTaskJob) && sees(job)
	}
	return f, nil
}

// mayBeWorkflow reports whether a job is a workflow, or was removed without ever having a task.
func (s *handlerDeps) mayBeWorkflow(ctx context.Context, v *engine.View, job string) (bool, error) {
	if r := v.Job(job); r != nil {
		return s.finder.FactsOf(v, r).Kind == api.KindWorkflow, nil
	}
	tasks, _, err := s.History.Tasks(ctx, api.HistoryFilter{Job: job, Limit: 1})
	return err == nil && len(tasks) == 0, err
}
