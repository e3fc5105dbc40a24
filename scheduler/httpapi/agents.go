package httpapi

import (
	"context"
	"net/http"
	"sort"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// agentHandlers handles operations on agents.
type agentHandlers struct{ *handlerDeps }

type listAgentsInput struct {
	ReadParams
	Paging
}

func (s agentHandlers) listAgents(
	ctx context.Context, v *engine.View, in *listAgentsInput,
) (*opResponse[api.Page[api.Agent]], error) {
	agents, note, err := agentsAndHeldHosts(ctx, v)
	if err != nil {
		return nil, err
	}
	return page(in.Paging, func(from string, yield func(string, *placement.Status) bool) {
		key := func(a *placement.Status) string { return a.Host + "\x00" + a.ID }
		first := sort.Search(len(agents), func(i int) bool { return key(&agents[i]) > from })
		for i := first; i < len(agents) && yield(key(&agents[i]), &agents[i]); i++ {
		}
	}, func(a *placement.Status) (api.Agent, bool) { return agentFor(ctx, v, a, note), true })
}

type agentInput struct {
	ReadParams
	Agent string `path:"agent" maxLength:"255" doc:"ID or host name of the agent"`
}

func (s agentHandlers) getAgent(ctx context.Context, v *engine.View, in *agentInput) (*opResponse[api.Agent], error) {
	agents, note, err := agentsAndHeldHosts(ctx, v)
	if err != nil {
		return nil, err
	}
	for i := range agents {
		if a := &agents[i]; a.ID == in.Agent || a.Host == in.Agent {
			out := agentFor(ctx, v, a, note)
			out.Reservations = reservationsOn(callerOf(ctx), v, out.ID)
			out.Actions = s.newActionFinder(ctx, v).ofAgent(a)
			out.HeldFor = callerOf(ctx).redactHolders(a.HeldFor)
			return reply(out), nil
		}
	}
	return nil, newProblem(http.StatusNotFound, "no agent is called %s, by id or host", in.Agent).withKind("not-found")
}
