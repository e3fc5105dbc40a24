package cli

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path"
	"strconv"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/fleet"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/cli/recall"
	"github.com/perigee-sched/perigee/config"
)

// fleetStart is the state of the cluster when `deploy --independent` began. Its maps are by job.
type fleetStart struct {
	jobs   map[string]*api.Job
	groups map[string]*api.DeployGroup // one that has not ended, or else the newest
	plans  map[string]plannedJob
}

// readFleetStart reads the jobs before anything slow, since their revisions decide which changes count as newer.
func readFleetStart(ctx context.Context, a *app, c *client.Client, m *config.Manifest) (*fleetStart, error) {
	s := &fleetStart{jobs: map[string]*api.Job{}, groups: map[string]*api.DeployGroup{}, plans: map[string]plannedJob{}}
	if err := s.readJobs(ctx, c, m.Jobs); err != nil {
		return nil, err
	}
	a.outages.isFollowing = true
	if err := await.OutlastFailover(ctx, c, func() error { return s.readGroups(ctx, c) }); err != nil {
		return nil, err
	}
	if err := a.readChecksums(ctx, m.Jobs); err != nil {
		return nil, err
	}
	if err := checkProjects(ctx, a.output, c, m.Jobs, false); err != nil {
		return nil, err
	}
	planner := newBatchPlanner(c, m)
	planner.keepsGoing = true
	if err := await.OutlastFailover(ctx, c, func() error { return planner.run(ctx) }); err != nil {
		return nil, err
	}
	for i, j := range m.Jobs {
		s.plans[j.Spec.Job] = planner.results[i]
	}
	return s, nil
}

func (s *fleetStart) readJobs(ctx context.Context, c *client.Client, jobs []config.Job) error {
	isRead := map[string]bool{}
	for _, j := range jobs {
		prefix := path.Dir(j.Spec.Job)
		if isRead[prefix] {
			continue
		}
		isRead[prefix] = true
		existing, err := jobsWithVariables(ctx, c, api.JobKey(j.Spec.Job).Team(), j.Stage)
		if err != nil {
			return err
		}
		for _, job := range existing {
			s.jobs[job.Job] = &job
		}
	}
	return nil
}

func (s *fleetStart) readGroups(ctx context.Context, c *client.Client) error {
	groups, err := paging.All(func(limit int, cursor string) (*api.Page[api.DeployGroup], error) {
		return c.Groups(ctx, limit, cursor)
	})
	for _, g := range groups {
		for _, m := range g.Members {
			if s.groups[m.Job] == nil || !g.State.Over() {
				s.groups[m.Job] = &g
			}
		}
	}
	return err
}

// skipChangedJobs drops the plans that would replace a change made since their job got the same spec.
func (s *fleetStart) skipChangedJobs(ctx context.Context, c *client.Client) error {
	for key, planned := range s.plans {
		job := s.jobs[key]
		if job == nil || planned.err != nil || planned.plan.Action == api.PlanNone {
			continue
		}
		deploys, err := c.Deploys(ctx, key, maxDeploysChecked, "")
		if isNotFound(err) {
			continue // its request will report the removal
		}
		if err != nil {
			return err
		}
		if change := fleet.ChangeSince(planned.plan.Digest, job, deploys.Items, s.groups[key]); change != "" {
			s.plans[key] = plannedJob{err: &exit.Error{Code: exit.Superseded, Err: errors.New(change)}}
		}
	}
	return nil
}

// plansOf returns the plans of the jobs that have one.
func (s *fleetStart) plansOf(jobs []config.Job) (plans []*api.Plan) {
	for _, j := range jobs {
		if p := s.plans[j.Spec.Job].plan; p != nil {
			plans = append(plans, p)
		}
	}
	return plans
}

// files returns the files of a manifest, with their dependencies.
func (s *fleetStart) files(m *config.Manifest, flags *deployFlags) (files []*fleetFile) {
	fileOf := map[string]int{}
	for i, jobs := range m.ByFile() {
		files = append(files, s.file(jobs, flags))
		for _, j := range jobs {
			fileOf[j.Spec.Job] = i
		}
	}
	for _, j := range m.Jobs {
		own := fileOf[j.Spec.Job]
		for _, upstream := range j.Upstreams() {
			other, isInFleet := fileOf[upstream]
			if !isInFleet || other == own {
				continue
			}
			if connectsToHotfix := j.Spec.Before() != nil && files[other].wasDeployedEarlier; !connectsToHotfix {
				files[own].Needs = append(files[own].Needs, other)
				files[other].isNeeded = true
			}
		}
	}
	return files
}

func (s *fleetStart) file(jobs []config.Job, flags *deployFlags) *fleetFile {
	f := &fleetFile{jobs: jobs, basedOn: map[string]uint64{}}
	f.State = fleet.Unchanged
	for _, j := range jobs {
		planned := s.plans[j.Spec.Job]
		if planned.err != nil {
			f.State = fleet.Rejected
			if exitCode(planned.err) == exit.Superseded {
				f.State, f.wasDeployedEarlier = fleet.Superseded, true
			}
			f.err = planned.err
			return f
		}
		s.addJob(f, planned.plan)
		changesCount := j.Spec.Instances != nil && planned.plan.Starts+planned.plan.Stops > 0
		if job := s.jobs[j.Spec.Job]; job != nil && changesCount {
			f.earlierCounts = append(f.earlierCounts, jobText{job.Job, strconv.Itoa(job.Instances)})
		}
	}
	if err := flags.checkKept(jobs); err != nil {
		f.State, f.err = fleet.Rejected, err
		return f
	}
	flags.file.recall.source.BaseOn(f.basedOn, jobs)
	if !s.hasStored(recall.ToStore(jobs)) {
		f.State = fleet.NotStarted // only a request stores them
	}
	return f
}

// hasStored reports whether the deploys of some jobs have these variables.
func (s *fleetStart) hasStored(byJob map[string]api.Variables) bool {
	for key, variables := range byJob {
		job := s.jobs[key]
		if job == nil || job.Variables.Requested == nil || !maps.Equal(job.Variables.Requested.Values, variables) {
			return false
		}
	}
	return true
}

// addJob adds to a file what is known about one of its jobs.
func (s *fleetStart) addJob(f *fleetFile, p *api.Plan) {
	job := s.jobs[p.Job]
	f.basedOn[p.Job] = startRevision(job, p)
	f.replacesVersion = f.replacesVersion || p.Action == api.PlanDeploy || p.Action == api.PlanInPlace
	for _, text := range p.Warnings {
		f.warnings = append(f.warnings, jobText{p.Job, text})
	}
	if at := s.failedAt(p); at.After(f.FailedAt) {
		f.FailedAt = at
	}
	isUnderWay := s.isUnderWay(p)
	f.IsUnderWay = f.IsUnderWay || isUnderWay
	if job != nil && isDeployingSpec(job, p.Digest) {
		f.continuedFleet = cmp.Or(job.LatestDeploy.Fleet, f.continuedFleet)
	}
	hadSpec := p.Action == api.PlanNone && job != nil && job.IntentRevision == p.IntentRevision
	f.IsBroken = f.IsBroken || hadSpec && hasFailedSpec(job)
	// For a spec that is not known to run, the response to the request has the verdict.
	if !hadSpec || isUnderWay || f.IsBroken || job.State == "removing" {
		f.State = fleet.NotStarted
	}
}

func isDeployingSpec(job *api.Job, digest string) bool {
	d := job.LatestDeploy
	return d != nil && d.State == api.DeployInProgress && d.Digest == digest
}

// startRevision returns the intent revision that a job had at the start. job is nil if it did not exist.
func startRevision(job *api.Job, p *api.Plan) uint64 {
	switch {
	case job != nil:
		return job.IntentRevision
	case p.Action == api.PlanCreate:
		return p.IntentRevision
	}
	return 0 // somebody has created it since
}

func hasFailedSpec(job *api.Job) bool {
	hasFailedScaling := job.Scaling != nil && job.Scaling.State == api.DeployFailed
	awaitsDecision := job.LatestDeploy != nil && isPausedOnFailure(job.LatestDeploy)
	return job.DeployFailure() != "" || hasFailedScaling || awaitsDecision
}

// isUnderWay reports whether a group has the job, or its instances are moving to the planned spec.
func (s *fleetStart) isUnderWay(p *api.Plan) bool {
	if g := s.groups[p.Job]; g != nil && !g.State.Over() {
		return true
	}
	job := s.jobs[p.Job]
	if job == nil || p.Action != api.PlanNone {
		return false
	}
	isDeploying := job.LatestDeploy != nil && job.LatestDeploy.State == api.DeployInProgress
	isScaling := job.Scaling != nil && !job.Scaling.State.Over()
	return isScaling || isDeploying
}

// failedAt returns when the last attempt at a plan began if it has failed, or else zero.
func (s *fleetStart) failedAt(p *api.Plan) time.Time {
	hasFailed := func(s api.DeployState) bool { return s != api.DeploySucceeded && s != api.DeployInProgress }
	if job := s.jobs[p.Job]; job != nil && job.LatestDeploy != nil {
		if d := job.LatestDeploy; d.Digest == p.Digest && hasFailed(d.State) {
			return d.CreatedAt
		}
	}
	if g := s.groups[p.Job]; g != nil && hasFailed(g.State) { // it may have removed the job
		return g.CreatedAt
	}
	return time.Time{}
}

// maxDeploysChecked is the largest page, which holds all deploys that the live state keeps of a job.
const maxDeploysChecked = 1000
