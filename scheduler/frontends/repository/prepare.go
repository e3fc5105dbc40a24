package repository

import (
	"context"
	"errors"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

// preflight checks the changes of a commit as their deploys would, without deploying anything.
type preflight struct {
	*follower
	client *client.Client
	record *record.Repository
	pools  []config.Pool                    // pools that the commit sets
	recs   map[string]*record.RepositoryJob // of the changed jobs, by name
	errs   rejection
}

// prepare resolves the checksums of changes and plans them. It returns an error if any of them would be rejected.
func (f *follower) prepare(
	ctx context.Context, c *client.Client, repo *record.Repository, changes []change, pools []config.Pool,
) error {
	p := &preflight{follower: f, client: c, record: repo, pools: pools, recs: map[string]*record.RepositoryJob{}}
	var specs []*api.Spec
	for _, ch := range sortByDependency(changes) {
		for i := range ch.jobs {
			specs = append(specs, &ch.jobs[i].Spec)
			p.recs[ch.recs[i].Job] = ch.recs[i]
		}
	}
	ctx = resolve.WithBatch(ctx, specs)
	for _, ch := range changes {
		if p.resolveChecksums(ctx, ch.jobs) {
			p.plan(ctx, ch.jobs)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if p.errs.isFull() {
			break
		}
	}
	if len(p.errs.problems) > 0 {
		return &p.errs
	}
	return nil
}

// resolveChecksums reads the checksums of jobs, and reports whether all were read.
func (p *preflight) resolveChecksums(ctx context.Context, jobs []config.Job) bool {
	ok := true
	for i := 0; i < len(jobs) && !p.errs.isFull(); i++ {
		err := config.Resolve(ctx, p.ChecksumClient(jobs[i].Spec.Job), &jobs[i])
		if invalid := new(config.Error); errors.As(err, &invalid) {
			p.addInvalid(&p.errs, p.record, invalid)
		}
		ok = ok && err == nil
	}
	return ok
}

// plan plans the jobs of one file the way they will be deployed: several as a group, which has limits of its own.
func (p *preflight) plan(ctx context.Context, jobs []config.Job) {
	if len(jobs) == 1 {
		p.planEach(ctx, jobs)
		return
	}
	if len(jobs) > api.MaxGroup {
		p.reject(jobs, fmt.Sprintf("%s: changes %d jobs, and at most %d can be deployed as one group: split the file",
			jobs[0].File, len(jobs), api.MaxGroup))
		return
	}
	group := new(api.DeployGroupRequest)
	for i := range jobs {
		group.Specs = append(group.Specs, jobs[i].Spec)
	}
	plans, err := p.client.PlanGroupWithPools(ctx, group, config.PoolRequests(p.pools))
	if err == nil {
		for i := range plans.Plans {
			p.reviewPlan(jobs[i:i+1], &plans.Plans[i])
		}
		return
	}
	before := len(p.errs.problems)
	p.planEach(ctx, jobs)
	if len(p.errs.problems) == before { // no single job is to blame
		p.reject(jobs, fmt.Sprintf("%s: %v", jobs[0].File, err))
	}
}

// planEach plans each job by itself.
func (p *preflight) planEach(ctx context.Context, jobs []config.Job) {
	for i := range jobs {
		j := &jobs[i]
		if plan, err := p.client.PlanWithPools(ctx, &api.DeployRequest{Spec: &j.Spec},
			config.PoolRequests(p.pools)); err != nil {
			p.reject(jobs[i:i+1], fmt.Sprintf("%s:%d: %s: %v", j.File, j.Line, j.Spec.Job, err))
		} else {
			p.reviewPlan(jobs[i:i+1], plan)
		}
	}
}

// reviewPlan records the specs that match a job's file, and a problem if its plan is blocked by anything that waiting
// does not resolve.
func (p *preflight) reviewPlan(job []config.Job, plan *api.Plan) {
	j := &job[0]
	addSpec(p.recs[j.Spec.Job], plan.Digest)
	if plan.Action == api.PlanNone || plan.Action == api.PlanScale {
		addSpec(p.recs[j.Spec.Job], p.Engine.View().Deploy(j.Spec.Job, plan.From).GetDigest())
	}
	if plan.Blocked != "" && !plan.Temporary {
		p.reject(job, fmt.Sprintf("%s:%d: %s: %s", j.File, j.Line, j.Spec.Job, plan.Blocked))
	}
}

func (p *preflight) reject(jobs []config.Job, text string) {
	p.errs.add(p.scopesOf(jobs, text), text)
}
