package httpapi

import (
	"context"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/unixusers"
)

// userHandlers handles operations on the Unix users of teams.
type userHandlers struct{ *handlerDeps }

func (s userHandlers) listUsers(
	ctx context.Context, v *engine.View, _ *ReadParams,
) (*opResponse[api.Page[api.StageUsers]], error) {
	c := callerOf(ctx)
	all := unixusers.Describe(v, s.specs, &s.Policy)
	return singlePage(slices.DeleteFunc(all, func(u api.StageUsers) bool { return !c.sees(u.Stage + "/job") })), nil
}

func (s userHandlers) switchUsers(
	ctx context.Context, _ *struct{}, r *api.SwitchUsersRequest,
) (*opResponse[api.Changed], error) {
	if len(r.Stages) == 0 || len(r.Stages) > api.MaxSwitchedStages {
		return nil, invalidInput("body.stages", nil, "has %d stages: name from 1 to %d", len(r.Stages), api.MaxSwitchedStages)
	}
	for i, stage := range r.Stages {
		if _, _, _, err := api.ParseJobKey(stage + "/job"); err != nil {
			return nil, invalidInput(fmt.Sprintf("body.stages[%d]", i), stage, "%q is not a stage: write it as shop/prod", stage)
		}
	}
	return s.executeChange(ctx, core.SwitchUsers{Stages: r.Stages})
}
