package httpapi

import (
	"context"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/plan"
)

type planInput struct {
	JobPath
	Reading
}

// read implements bodyReader: the path has the name of the spec's job.
func (in *planInput) read(ctx context.Context, body []byte) (*api.Spec, error) {
	return specOf(ctx, in.key(), body)
}

// planJob uses the leader's view, since only the leader knows the free resources. A standby has forwarded
// the request.
func (s jobHandlers) planJob(ctx context.Context, in *planInput, spec *api.Spec) (*answer[api.Plan], error) {
	v, err := s.view(ctx, in.Reading)
	if err != nil {
		return nil, err
	}
	out, err := s.plan(ctx, v, "", spec, nil)
	if err != nil {
		return nil, err
	}
	return reply(out), nil
}

// plan plans one spec at a location in the body, which is deployed together with others.
func (s *common) plan(ctx context.Context, v *engine.View, at string, spec *api.Spec, beside map[string]*api.Spec) (out api.Plan, err error) {
	if _, missing := core.SecretFinder(v.Secret).Of(spec, nil); len(missing) > 0 {
		for i := range missing {
			missing[i].Location = at + missing[i].Location
		}
		return out, api.Invalid(missing)
	}
	found, err := s.check(ctx, at, spec)
	if err != nil {
		return out, err
	}
	out = plan.Of(v, v.Observed, spec, beside)
	out.Warnings = append(out.Warnings, found.warnings...)
	out.Blocked = callerOf(ctx).discreet(v, out.Blocked)
	return out, nil
}

type planGroupInput struct{ Reading }

// read implements bodyReader: errors in a spec say which one it is.
func (*planGroupInput) read(ctx context.Context, body []byte) (*api.DeployGroupRequest, error) {
	return groupRequest(ctx, body)
}

func (s groupHandlers) planGroup(ctx context.Context, in *planGroupInput, body *api.DeployGroupRequest) (*answer[api.GroupPlan], error) {
	beside := map[string]*api.Spec{}
	for i := range body.Specs {
		spec := &body.Specs[i]
		if p := callerOf(ctx).needs(access.Viewer, spec.Job); p != nil {
			return nil, p
		}
		if beside[spec.Job] != nil {
			return nil, wrongInput(strict.Index("body.specs", i)+".job", spec.Job, "is in the group twice")
		}
		beside[spec.Job] = spec
	}
	v, err := s.view(ctx, in.Reading)
	if err != nil {
		return nil, err
	}
	out := reply(api.GroupPlan{})
	for i := range body.Specs {
		one, err := s.plan(ctx, v, strict.Index("specs", i)+".", &body.Specs[i], beside)
		if err != nil {
			return nil, err
		}
		out.Body.Plans = append(out.Body.Plans, one)
	}
	return out, nil
}
