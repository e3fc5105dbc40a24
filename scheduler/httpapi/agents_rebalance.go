package httpapi

import (
	"context"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// rebalance moves the misplaced instances of the services that a caller names, or of all that the caller may deploy.
func (s jobHandlers) rebalance(
	ctx context.Context, _ *struct{}, in *api.RebalanceRequest,
) (*opResponse[api.Rebalanced], error) {
	c := callerOf(ctx)
	for _, job := range in.Jobs {
		if p := c.requireRole(access.Deployer, job); p != nil {
			return nil, p
		}
	}
	if len(in.Jobs) == 0 {
		v, err := s.view(ctx, ReadParams{})
		if err != nil {
			return nil, err
		}
		v.Jobs("", func(r *record.Job) bool {
			if c.requireRole(access.Deployer, r.Key) == nil {
				in.Jobs = append(in.Jobs, r.Key)
			}
			return true
		})
	}
	result, _, err := s.execute(ctx, core.Rebalance{Jobs: in.Jobs, Plan: in.Plan})
	if err != nil {
		return nil, err
	}
	out := api.Rebalanced{Moves: result.Moves, Began: result.Changed}
	if out.Moves == nil {
		out.Moves = []api.Move{}
	}
	return reply(out), nil
}
