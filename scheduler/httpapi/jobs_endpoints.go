package httpapi

import (
	"context"
	"maps"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func (s jobHandlers) getEndpoints(
	ctx context.Context, v *engine.View, in *jobInput,
) (*opResponse[api.Endpoints], error) {
	r, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	return reply(s.endpoints(v, r)), nil
}

func (s jobHandlers) followEndpoints(ctx context.Context, v *engine.View, in *jobInput) (*huma.StreamResponse, error) {
	r, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	job, last := r.Key, []api.Endpoint(nil)
	t := &watchStream{s: s.handlerDeps, kind: "endpoints", minInterval: minPollInterval}
	t.poll = func(v *engine.View) watchEvent {
		r := v.Job(job)
		if r == nil { // a client that reconnects gets 404
			return watchEvent{
				event: "endpoints",
				state: api.Endpoints{Job: job, Index: v.Index, Endpoints: []api.Endpoint{}},
				last:  true,
			}
		}
		state := s.endpoints(v, r)
		if last != nil && slices.EqualFunc(last, state.Endpoints, sameEndpoint) {
			return watchEvent{}
		}
		last = state.Endpoints
		return watchEvent{event: "endpoints", state: state}
	}
	return t.startAt(v), nil
}

// endpoints returns the serving tasks of a job, by instance and task.
func (s *handlerDeps) endpoints(v *engine.View, r *record.Job) api.Endpoints {
	out := api.Endpoints{Job: r.Key, Index: v.Index, Endpoints: []api.Endpoint{}}
	for _, t := range v.Serving(r) {
		e := api.Endpoint{
			Instance: int(t.Instance), Task: t.Id, Deploy: t.Deploy, Host: t.Host, ReadyAt: millis(t.ReadyAt),
			Unconfirmed: t.IsUnconfirmedEndpoint(),
		}
		if len(t.Ports) > 0 {
			e.Ports = s.specs.Get(v.Deploy(t.Job, t.Deploy)).NamedPorts(t.Ports)
		}
		out.Endpoints = append(out.Endpoints, e)
	}
	return out
}

func sameEndpoint(a, b api.Endpoint) bool {
	return a.Task == b.Task && a.Instance == b.Instance && a.Deploy == b.Deploy && a.Host == b.Host &&
		a.ReadyAt.Equal(b.ReadyAt) && maps.Equal(a.Ports, b.Ports) && a.Unconfirmed == b.Unconfirmed
}
