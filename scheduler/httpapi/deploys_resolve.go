package httpapi

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/verify/buckets"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

// newResolver returns the resolver of the server's specs.
func (s *handlerDeps) newResolver() *resolve.Resolver {
	return &resolve.Resolver{Policy: &s.Policy, Images: s.Images, Mirror: s.Mirror, Signatures: s.Signatures,
		Stores: buckets.Transport{Base: s.Stores, Presign: s.Presign}, Specs: s.specs,
		Logins: func(v *engine.View, spec *api.Spec) map[string]string {
			logins, _, _ := s.loginsOf(v, spec) // without them, the store's response explains the failure
			return logins
		}}
}

// resolveJob returns the job that core gets for a spec, and the warnings of its lookups.
func (s *handlerDeps) resolveJob(
	ctx context.Context, spec *api.Spec, action admit.Action, pools core.DeployPools,
) (*admit.Job, []string, error) {
	v := s.Scheduler.View()
	if isRetry(ctx, v) {
		job, err := admit.Expand(spec, nil)
		return job, nil, err
	}
	job, warnings, err := s.resolver.Job(ctx, v, spec)
	if err != nil {
		return nil, nil, err
	}
	jobs, err := s.copyImages(ctx, core.PlanJobs{Jobs: []*admit.Job{job}, Action: action, Pools: pools.Records(v.Pool)})
	if err != nil {
		return nil, nil, err
	}
	return jobs[0], warnings, nil
}

// resolveGroup is resolveJob for the specs of a deploy group.
func (s *handlerDeps) resolveGroup(
	ctx context.Context, specs []api.Spec, pools core.DeployPools,
) (jobs []*admit.Job, warnings [][]string, err error) {
	v := s.Scheduler.View()
	if !isRetry(ctx, v) {
		if jobs, warnings, err = s.resolver.Group(ctx, v, specs); err == nil {
			jobs, err = s.copyImages(ctx, core.PlanJobs{Jobs: jobs, Group: true, Pools: pools.Records(v.Pool)})
		}
		return jobs, warnings, err
	}
	jobs = make([]*admit.Job, len(specs))
	for i := range specs {
		if jobs[i], err = admit.Expand(&specs[i], nil); err != nil {
			return nil, nil, err
		}
	}
	return jobs, make([][]string, len(specs)), nil
}

// inSpec moves the locations of a spec's errors from body to body.spec.
func inSpec(err error) error {
	if _, ok := errors.AsType[*admit.Rejection](err); ok {
		err = problemOf(err)
	}
	var p *problem
	if errors.As(err, &p) && p.Status == http.StatusUnprocessableEntity {
		for i := range p.Errors {
			p.Errors[i].Location = "body.spec" + strings.TrimPrefix(p.Errors[i].Location, "body")
		}
	}
	return err
}

// copyImages copies the missing images of resolved jobs into the mirror, unless admission rejects the jobs. A temporary
// conflict does not count: the request may replace the deploy in progress, or that may end before the copy does.
func (s *handlerDeps) copyImages(ctx context.Context, op core.PlanJobs) ([]*admit.Job, error) {
	if len(resolve.MissingCopies(op.Jobs...)) == 0 {
		return op.Jobs, nil
	}
	planned, _, err := s.dryRun(ctx, op)
	if err != nil {
		return nil, err
	}
	if r := planned.Rejection; r != nil && !r.Temporary {
		return nil, r
	}
	for _, member := range planned.Jobs { // a group reports only its first conflict
		if r := member.Rejection; r != nil && !r.Temporary {
			return nil, r
		}
	}
	return s.resolver.Copy(ctx, op.Jobs)
}
