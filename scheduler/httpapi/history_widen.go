package httpapi

import (
	"context"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// widenToParts takes the actor and the agent of a filter for parts of names, unless they are full names. A full name
// selects nothing else, and history has an index for it. After an error, the result is still a valid filter.
func widenToParts[R any](
	ctx context.Context, v *engine.View, f api.HistoryFilter,
	list func(context.Context, api.HistoryFilter) ([]R, string, error),
) (api.HistoryFilter, error) {
	isKnown := func(actor, agent string) (bool, error) {
		found, next, err := list(ctx, api.HistoryFilter{
			Actor: actor, Agent: agent, Types: f.Types, Sees: f.Sees, Audits: f.Audits, Limit: 1,
		})
		return len(found) > 0 || next != "", err
	}
	f.Actor, f.Agent = strings.TrimSpace(f.Actor), strings.TrimSpace(f.Agent)
	if f.Actor != "" {
		known, err := isKnown(f.Actor, "")
		if !known {
			f.Actor, f.ActorPart = "", f.Actor
		}
		if err != nil {
			return f, err
		}
	}
	if f.Agent == "" || isLiveAgent(v, f.Agent) {
		return f, nil
	}
	known, err := isKnown("", f.Agent)
	if !known {
		f.Agent, f.HostPart = "", f.Agent
	}
	return f, err
}

func isLiveAgent(v *engine.View, idOrHost string) (found bool) {
	v.Agents(func(a *record.Agent) bool {
		found = a.Id == idOrHost || a.Host == idOrHost
		return !found
	})
	return found
}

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
