package httpapi

import (
	"context"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/attention"
	"github.com/perigee-sched/perigee/scheduler/query/plan"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

type planInput struct {
	JobPath
	ReadParams
	PlannedPools
}

// read implements bodyReader: the path has the name of the spec's job.
func (in *planInput) read(ctx context.Context, body []byte) (*api.Spec, error) {
	return parseJobSpec(ctx, in.key(), body)
}

// planJob returns the plan for deploying a spec. It runs at the leader, since only the leader admits jobs and knows the
// free resources; standbys forward the request.
func (s jobHandlers) planJob(ctx context.Context, in *planInput, spec *api.Spec) (*opResponse[api.Plan], error) {
	v, err := s.view(ctx, in.ReadParams)
	if err != nil {
		return nil, err
	}
	pools, err := in.pools()
	if err != nil {
		return nil, err
	}
	job, warnings, err := s.resolver.Job(ctx, v, spec)
	if err != nil {
		return nil, err
	}
	planned, v, err := s.dryRun(ctx, core.PlanJobs{
		Jobs: []*admit.Job{job}, Beside: resolve.BatchFrom(ctx), Pools: pools,
	})
	if err != nil {
		return nil, err
	}
	return reply(s.planOf(ctx, v, job, planned.Jobs[0], warnings)), ctx.Err()
}

func (s *handlerDeps) planOf(
	ctx context.Context, v *engine.View, job *admit.Job, planned core.PlannedJob, warnings []string,
) api.Plan {
	out := plan.Of(ctx.Err, v, v.Observed, job.Spec(), job.Images(), s.resolver.MirrorChanges(v, job)...)
	out.Copies, out.Production = plannedCopies(job), s.isProduction(job.Key())
	out.IntentRevision = v.IntentRevision(job.Key())
	if r := planned.Rejection; r == nil || r.Temporary { // otherwise, no deploy will have this digest
		out.Digest = api.Digest(job.Root().Canonical)
	}
	if out.Action != api.PlanNone {
		out.Warnings = slices.Concat(planned.Warnings, out.Warnings)
	}
	if planned.Rejection == nil {
		out.Warnings = append(out.Warnings, planned.Endpoints...)
		out.Warnings = append(out.Warnings, s.queryWarnings(ctx, job.Spec())...)
		out.Warnings = append(out.Warnings, s.artifactWarnings(ctx, v, job.Spec())...)
	}
	out.Warnings = core.JoinWarnings(out.Warnings, slices.Concat(warnings, s.identityWarnings(v, job.Spec())))
	if r := planned.Rejection; r != nil {
		out.Blocked, out.Temporary, out.Problem = r.Summary(), r.Temporary, &problemOf(r).truncated().Problem
		if r.Deploy != 0 {
			out.Problem.Deploy = s.blockingDeploy(v, core.PutJob{Job: job}, r.Deploy)
		}
	}
	return out
}

// queryWarnings tries the query of a planned service. Viewers may request plans, but must not run queries.
func (s *handlerDeps) queryWarnings(ctx context.Context, spec *api.Spec) []string {
	a := spec.Autoscale
	if a == nil || a.Query == nil || s.Autoscaler == nil || callerOf(ctx).requireRole(access.Deployer, spec.Job) != nil {
		return nil
	}
	if problem := s.Autoscaler.CheckQuery(ctx, spec.Job, spec.WithDefaults().Autoscale); problem != "" {
		return []string{attention.Message("autoscale." + problem)}
	}
	return nil
}

// artifactWarnings looks for the artifacts of a job. Viewers may request plans, but must not use the team's logins.
func (s *handlerDeps) artifactWarnings(ctx context.Context, v *engine.View, spec *api.Spec) []string {
	if callerOf(ctx).requireRole(access.Deployer, spec.Job) != nil {
		return nil
	}
	return s.sources.PlanWarnings(ctx, v, spec)
}

// plannedCopies returns the images that deploying a job would copy.
func plannedCopies(job *admit.Job) (images []string) {
	for _, image := range resolve.MissingCopies(job) {
		images = append(images, image.Name)
	}
	slices.Sort(images)
	return slices.Compact(images)
}

type planGroupInput struct {
	ReadParams
	PlannedPools
}

// read implements bodyReader, so that errors name the spec that they are in.
func (*planGroupInput) read(ctx context.Context, body []byte) (*api.DeployGroupRequest, error) {
	return parseGroupRequest(ctx, body)
}

func (s groupHandlers) planGroup(
	ctx context.Context, in *planGroupInput, body *api.DeployGroupRequest,
) (*opResponse[api.GroupPlan], error) {
	seen := map[string]bool{}
	for i := range body.Specs {
		job := body.Specs[i].Job
		if p := callerOf(ctx).requireRole(sandboxRole, job); p != nil {
			return nil, p
		}
		if seen[job] {
			return nil, invalidInput(strict.Index("body.specs", i)+".job", job, "is in the group twice")
		}
		seen[job] = true
	}
	v, err := s.view(ctx, in.ReadParams)
	if err != nil {
		return nil, err
	}
	pools, err := in.pools()
	if err != nil {
		return nil, err
	}
	declared, err := parseDeployPools(body.Pools)
	if err != nil {
		return nil, err
	}
	maps.Copy(pools, declared.Records(v.Pool))
	jobs, warnings, err := s.resolver.Group(ctx, v, body.Specs)
	if err != nil {
		return nil, err
	}
	planned, v, err := s.dryRun(ctx, core.PlanJobs{
		Jobs: jobs, Group: true, Beside: resolve.BatchFrom(ctx), Pools: pools,
	})
	if err != nil {
		return nil, err
	}
	out := reply(api.GroupPlan{})
	for i, job := range jobs {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		out.Body.Plans = append(out.Body.Plans, s.planOf(ctx, v, job, planned.Jobs[i], warnings[i]))
	}
	return out, ctx.Err()
}
