package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// requireHistory returns the history, or an error if there is none.
func (s *handlerDeps) requireHistory() (History, error) {
	if s.History == nil {
		return nil, newProblem(http.StatusServiceUnavailable,
			"this scheduler keeps no history: its history.url is none").withKind("no-history")
	}
	return s.History, nil
}

// pastTask returns a task from history, or an error if it does not exist or the caller may not see it.
func (s *handlerDeps) pastTask(ctx context.Context, p TaskPath) (*opResponse[api.Task], error) {
	h, err := s.requireHistory()
	if err != nil {
		return nil, err
	}
	r, err := h.FindTask(ctx, p.Task)
	switch {
	case err != nil:
		return nil, historyProblem(err)
	case r == nil || !callerOf(ctx).sees(r.Job):
		return nil, p.notFound()
	}
	v := s.Scheduler.View()
	t := s.apiTask(ctx, v, r)
	if len(r.Ports) > 0 && len(t.Ports) == 0 {
		d, err := h.FindDeploy(ctx, r.Job, r.Deploy)
		if err == nil && d != nil && len(d.Spec) > 0 {
			t.Ports = s.specs.Get(d).NamedPorts(r.Ports)
		}
	}
	t.Timeline, t.Archived = timeline(callerOf(ctx), r), v.Task(r.Id) == nil
	t.Startup = startupOf(r, time.Now())
	t.Diagnosis = taskDiagnosis(callerOf(ctx), r)
	return reply(t), nil
}

// pastRun returns a run from history.
func (s *handlerDeps) pastRun(ctx context.Context, p JobPath, id string) (*opResponse[api.Run], error) {
	h, err := s.requireHistory()
	if err != nil {
		return nil, err
	}
	r, err := h.FindRun(ctx, p.key(), id)
	switch {
	case err != nil:
		return nil, historyProblem(err)
	case r == nil:
		return nil, newProblem(http.StatusNotFound, "%s has no run %s, or it is no longer kept",
			p.key(), id).withKind("not-found")
	}
	out := reply(runOf(r))
	out.Body.Archived = s.Scheduler.View().Run(p.key(), id) == nil
	return out, nil
}

// pastDeploy returns a deploy from history, with its spec.
func (s *handlerDeps) pastDeploy(
	ctx context.Context, p JobPath, number uint32, original bool,
) (*opResponse[api.Deploy], error) {
	h, err := s.requireHistory()
	if err != nil {
		return nil, err
	}
	d, err := h.FindDeploy(ctx, p.key(), number)
	switch {
	case err != nil:
		return nil, historyProblem(err)
	case d == nil:
		return nil, newProblem(http.StatusNotFound, "%s has no deploy %d, or it is no longer kept",
			p.key(), number).withKind("not-found")
	}
	out := reply(deployOf(d))
	out.Body.Archived = s.Scheduler.View().Deploy(d.Job, d.Number) == nil
	out.Body.Variables = callerOf(ctx).variablesOf(d)
	if original {
		out.Body.Spec = originalSpec(callerOf(ctx), d)
	} else if len(d.Spec) > 0 {
		if spec := s.specs.Get(d); spec != nil {
			out.Body.Spec = callerOf(ctx).visibleSpec(spec.Spec)
		}
	}
	return out, nil
}
