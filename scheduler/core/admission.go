package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// PlanJobs checks whether a PutJob or a PutGroup would be admitted. It changes nothing.
type PlanJobs struct {
	Jobs  []*admit.Job
	Group bool // plan a PutGroup; otherwise, Jobs has one job
	// Action is for a single job; 0 means admit.Deploy.
	Action admit.Action
	// Beside lists the jobs that are about to be deployed, in order, including those of Jobs; nil if there are no
	// others.
	Beside []*admit.Unit
	// Pools has the pools that are about to be set, by name.
	Pools map[string]*record.Pool
}

func (op PlanJobs) cost() int { return admissionCost(op.Jobs...) }

func (op PlanJobs) subject(rq *requests) subject {
	return subject{quarantine: rq.quarantined.blocking(op.Jobs...)}
}

func (op PlanJobs) apply(rq *requests) (Result, *Error) { return rq.deploys.plan(op), nil }

// Planned is the result of PlanJobs.
type Planned struct {
	Jobs []PlannedJob
	// Rejection is the rejection of the request as a whole, or nil.
	Rejection *admit.Rejection
}

// PlannedJob is the admission result for one job.
type PlannedJob struct {
	Rejection *admit.Rejection // nil if the job would be admitted
	Warnings  []string         // about workflows that would no longer run, runs that keep their deploy, and schedules
	Endpoints []string         // why files would list no endpoints, whether or not the job changes
}

func (ds *deploys) plan(op PlanJobs) Result {
	r, planned := admit.Request{Caller: ds.caller, Beside: op.Beside, Pools: op.Pools, Preview: true}, &Planned{}
	var members []*admit.Rejection
	if op.Group {
		members, planned.Rejection = admit.CheckGroup(ds.admission, op.Jobs, r)
	} else {
		r.Action, r.Job = cmp.Or(op.Action, admit.Deploy), op.Jobs[0]
		planned.Rejection = admit.Check(ds.admission, r)
		members = []*admit.Rejection{planned.Rejection}
	}
	stays, ofEndpoints := ds.newStayCheck(), admit.EndpointWarnings(ds.admission, op.Jobs, op.Beside)
	for i, job := range op.Jobs {
		result := PlannedJob{Rejection: members[i]}
		if j := ds.jobByKey[job.Key()]; j != nil {
			result.Warnings = ds.breakageWarnings(j, job.Spec())
		}
		if result.Rejection == nil && planned.Rejection == nil {
			result.Endpoints = ofEndpoints[i]
			result.Warnings = append(result.Warnings, stays.plannedWarnings(job)...)
			result.Warnings = append(result.Warnings, ds.scheduleWarnings(ds.jobByKey[job.Key()], job.Root().Full)...)
		}
		planned.Jobs = append(planned.Jobs, result)
	}
	return Result{Planned: planned}
}

// ErrorOf converts an admission rejection to an Error. It returns nil for nil.
func ErrorOf(r *admit.Rejection) *Error {
	switch {
	case r == nil:
		return nil
	case len(r.Fields) > 0:
		return &Error{Kind: Invalid, Detail: r.Detail, Fields: r.Fields}
	}
	return &Error{Kind: Conflict, Detail: r.Detail, Deploy: r.Deploy}
}

// check applies the rules of package admit for the caller of the current request.
func (a *admission) check(r admit.Request) *Error {
	r.Caller = a.caller
	return ErrorOf(admit.Check(a, r))
}

// checkStored runs admission on a stored deploy. It uses the fresh image lookups in resolved if that has the same spec,
// and the stored lookups otherwise.
func (a *admission) checkStored(r admit.Request, j *job, d *deploy, resolved *admit.Job) *Error {
	r.Job = resolved
	if resolved == nil || api.Digest(resolved.Root().Canonical) != d.rec.Digest {
		units := []*admit.Unit{d.storedUnit("")}
		for _, task := range d.class.spec.TaskNames() {
			number, hasJob := d.rec.TaskDeploys[task]
			if !hasJob {
				continue
			}
			taskDeploy := a.taskJobDeploy(j, task, number)
			if taskDeploy == nil {
				return conflict("deploy %d of %s cannot run any more: the job of its task %s was removed",
					d.rec.Number, j.rec.Key, task)
			}
			units = append(units, taskDeploy.storedUnit(task))
		}
		r.Job = admit.Assemble(units)
	}
	return a.check(r)
}

// storedUnit returns the unit of a deploy as every leader sees it, without the lookups that are not stored.
func (d *deploy) storedUnit(task string) *admit.Unit {
	u := *d.class.unit
	u.Task, u.Matched, u.Lookup = task, nil, admit.Lookup{Image: d.rec.Image, Signatures: d.rec.Signatures}
	return &u
}

// checkPinnedDeploys checks each deploy other than the current one that runs are pinned to.
func (a *admission) checkPinnedDeploys(j *job, op StartRuns) *Error {
	var checked map[uint32]bool
	for _, run := range op.Runs {
		if run.Deploy == 0 || run.Deploy == j.rec.Deploy || checked[run.Deploy] {
			continue
		}
		d := j.deploy(run.Deploy)
		if d == nil {
			return nil // startRuns reports which deploys are still stored
		}
		if err := a.checkStored(admit.Request{Action: admit.Run}, j, d, op.Older[run.Deploy]); err != nil {
			return err
		}
		if checked == nil {
			checked = map[uint32]bool{}
		}
		checked[run.Deploy] = true
	}
	return nil
}

// The methods below implement admit.Cluster.

func (a *admission) Policy() *admit.Policy { return &a.cfg.Policy }

func (a *admission) LacksContainerizer(c api.Containerizer) bool {
	return a.placer.LacksContainerizer(c)
}

func (a *admission) MatchingAgents(u *admit.Unit) int {
	if a.matchesStep != a.step || a.matches == nil {
		a.matches, a.matchesStep = map[*admit.Unit]int{}, a.step
	}
	if n, ok := a.matches[u]; ok {
		return n
	}
	runtime := placement.RuntimeOf(u.Full, u.ImageConfig)
	cl := placement.NewClass(u.Requirements, runtime, 0, a.cfg.Overhead, placement.NewSiblings())
	a.charge(a.matchingCost(u.Spec))
	a.matches[u] = a.placer.CountEligible(cl, u.Matched)
	return a.matches[u]
}

func (a *admission) DeployHold() string {
	if err := a.rejectIfStopped(api.WorkDeploys); err != nil {
		return err.Detail
	}
	return ""
}

func (a *admission) Job(key string) (admit.JobState, bool) {
	j := a.jobByKey[key]
	if j == nil {
		return admit.JobState{}, false
	}
	s := admit.JobState{Spec: j.target().class.spec, Instances: j.reservedInstances(), Reserved: j.reserved,
		Workflow: j.rec.Workflow, Removing: j.rec.Removing, Paused: j.rec.Paused, Signatures: j.target().rec.Signatures,
		Requirements: j.target().class.unit.Requirements, Record: j.rec}
	s.Rollout = j.activeRollout().admissionState()
	if j.upstreams != nil {
		s.Registered = j.upstreams.service().Service
	}
	return s, true
}

func (a *admission) Progress(job string) string {
	return a.rollouts.describeProgress(a.jobByKey[job].rollout)
}

func (a *admission) Differs(u *admit.Unit) bool {
	j := a.jobByKey[u.Spec.Job]
	return j == nil || !equalExceptInstances(j.requested().class.unit, u) || a.changesMirror(u)
}

func (a *admission) IsMixed(job string) bool { return a.jobByKey[job].isMixed() }

func (a *admission) MissingSecrets(spec *api.Spec) []api.ProblemField {
	_, missing := SecretFinder(func(name string) *record.Secret { return a.secretByName[name] }).Resolve(spec, nil)
	return missing
}

func (a *admission) Pool(name string) *record.Pool {
	if p := a.pools.byName[name]; p != nil {
		return p.rec
	}
	return nil
}

func (a *admission) Budget(job string) *placement.Budget {
	team, stage, _ := api.JobKey(job).Split()
	return a.budgets[BudgetKey{team, a.isProductionStage(stage)}]
}

func (a *admission) Reservations(b *placement.Budget) map[string]placement.Charge {
	reserved := map[string]placement.Charge{}
	for key, j := range a.jobByKey {
		if j.reserved != (placement.Charge{}) && a.budgetOf(j) == b {
			reserved[key] = j.reserved
		}
	}
	for key, set := range a.storage.byJob {
		if set.charged > 0 && a.Budget(key) == b {
			reserved[key] = reserved[key].Plus(placement.Charge{Amounts: placement.Amounts{Disk: set.charged}})
		}
	}
	return reserved
}

func (a *admission) BalancerUsers(service string) (keys []string) {
	for _, j := range a.jobsOfService(service, "") {
		keys = append(keys, j.rec.Key)
	}
	return keys
}

func (a *admission) Unplaced(job string, adding int) (unplaced, limit int) {
	const countThreshold = 100 // counting takes a pass over all services
	limit = max(a.cfg.MaxPending, cmp.Or(a.cfg.MaxInstances, admit.DefaultMaxInstances))
	if adding < countThreshold && a.placer.Queued() < limit {
		return 0, limit
	}
	team, stage, _ := api.JobKey(job).Split()
	for _, j := range a.jobByKey {
		if j.team != team || j.kind() != api.KindService || j.rec.Removing ||
			a.isProduction(j) != a.isProductionStage(stage) {
			continue
		}
		unplaced += max(j.reservedInstances()-j.placedInstances(), 0)
	}
	return unplaced, limit
}
