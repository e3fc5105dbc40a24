package cli

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/config"
)

// concurrentPlans is how many requests for plans are sent at a time.
const concurrentPlans = 4

// plannedJob is the plan of a job, or why it has none.
type plannedJob struct {
	plan *api.Plan
	err  error
}

// batchPlanner plans any number of jobs. To save round trips, it sends them as groups.
// These are arbitrary, so only a job's own request may reject it.
type batchPlanner struct {
	client *client.Client
	jobs   []config.Job
	index  map[string]int
	pools  map[string]api.PoolRequest
	// keepsGoing makes the rejection of a job its result, instead of an error.
	keepsGoing bool
	results    []plannedJob
}

func newBatchPlanner(c *client.Client, m *config.Manifest) *batchPlanner {
	p := &batchPlanner{
		client: c, jobs: m.Jobs, index: map[string]int{}, pools: config.PoolRequests(m.Pools),
		results: make([]plannedJob, len(m.Jobs)),
	}
	for i, j := range m.Jobs {
		p.index[j.Spec.Job] = i
	}
	return p
}

func (p *batchPlanner) run(ctx context.Context) error {
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(concurrentPlans)
	for from := 0; from < len(p.jobs); from += api.MaxGroup {
		requests.Go(func() error { return p.planRange(ctx, from, min(from+api.MaxGroup, len(p.jobs))) })
	}
	return requests.Wait()
}

// planRange plans jobs[from:to]. It halves a batch that is too large, or has an invalid job.
func (p *batchPlanner) planRange(ctx context.Context, from, to int) error {
	if to-from == 1 {
		return p.planAlone(ctx, from)
	}
	plans, err := planTogether(ctx, p.client, p.jobs[from:to], p.pools)
	if isRejection(err) {
		middle := (from + to) / 2
		if err := p.planRange(ctx, from, middle); err != nil {
			return err
		}
		return p.planRange(ctx, middle, to)
	}
	if err != nil {
		return err
	}
	for i, plan := range plans {
		p.results[from+i] = plannedJob{plan: plan}
		if plan.Blocked == "" {
			continue
		}
		if err := p.planAlone(ctx, from+i); err != nil {
			return err
		}
	}
	return nil
}

// planAlone plans a job with only the jobs that it needs.
func (p *batchPlanner) planAlone(ctx context.Context, i int) error {
	plans, err := planTogether(ctx, p.client, p.withUpstreams(i), p.pools)
	switch {
	case err == nil:
		p.results[i] = plannedJob{plan: plans[0]}
	case p.keepsGoing && isRejection(err):
		p.results[i] = plannedJob{err: err}
	default:
		return err
	}
	return nil
}

// withUpstreams returns a job, followed by as many of the jobs that it needs as fit into a group, the nearest first.
func (p *batchPlanner) withUpstreams(i int) []config.Job {
	jobs, seen := []config.Job{p.jobs[i]}, map[int]bool{i: true}
	for next := 0; next < len(jobs); next++ {
		for _, name := range jobs[next].Upstreams() {
			if k, ok := p.index[name]; ok && !seen[k] && len(jobs) < api.MaxGroup {
				seen[k] = true
				jobs = append(jobs, p.jobs[k])
			}
		}
	}
	return jobs
}

// planTogether plans jobs with one request.
func planTogether(
	ctx context.Context, c *client.Client, jobs []config.Job, pools map[string]api.PoolRequest,
) (plans []*api.Plan, err error) {
	if len(jobs) == 1 {
		plan, err := c.PlanWithPools(ctx, &api.DeployRequest{Spec: &jobs[0].Spec}, pools)
		return []*api.Plan{plan}, err
	}
	group, err := c.PlanGroupWithPools(ctx, &api.DeployGroupRequest{Specs: specsOfJobs(jobs)}, pools)
	if err != nil {
		return nil, err
	}
	if len(group.Plans) != len(jobs) {
		return nil, fmt.Errorf("the scheduler returned %d plans for %d jobs", len(group.Plans), len(jobs))
	}
	for i := range group.Plans {
		plans = append(plans, &group.Plans[i])
	}
	return plans, nil
}

func specsOfJobs(jobs []config.Job) []api.Spec {
	specs := make([]api.Spec, len(jobs))
	for i := range jobs {
		specs[i] = jobs[i].Spec
	}
	return specs
}
