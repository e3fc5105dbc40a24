package httpapi

import (
	"context"

	"github.com/perigee-sched/perigee/api"
)

func (s tokenHandlers) getCaller(ctx context.Context, _ *struct{}) (*opResponse[api.Caller], error) {
	c := callerOf(ctx)
	out := reply(api.Caller{Name: c.Name, ID: c.ID, Everything: c.unrestricted, From: c.from, Claims: c.Claims})
	out.Body.ProductionStages = append([]string{}, s.Production...)
	out.Body.Actions = s.newActionFinder(ctx, s.Scheduler.View()).ofCaller()
	for _, g := range c.Grants {
		out.Body.Grants = append(out.Body.Grants,
			api.CallerGrant{Role: g.Role.String(), Team: g.Team, Stages: g.Stages})
	}
	return out, nil
}

func (s tokenHandlers) getLogin(context.Context, *struct{}) (*opResponse[api.Login], error) {
	login := api.Login{Cluster: s.Cluster}
	if s.Access != nil {
		login.TokenRequired, login.OIDC = true, s.Access.CLIClient
	}
	return reply(login), nil
}
