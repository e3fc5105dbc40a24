package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
)

// A task that starts first shows by itself whether it can. Before a working task stops first, core checks the systems
// that its replacement needs, and repeats that until they work.

// Preflight requests a check of a system for the tasks of a deploy. The response is a ReportPreflight.
type Preflight struct {
	DeployOf
	System preflight.System
}

// ReportPreflight is the result of a Preflight. It comes from the scheduler itself.
type ReportPreflight struct {
	Preflight
	Problem string // names the system; "" if that works
	// IsImageGone means that the problem is no outage, so that a deploy does not wait beyond its deadline.
	IsImageGone bool
}

func (ReportPreflight) cost() int                 { return 1 }
func (ReportPreflight) subject(*requests) subject { return subject{} }

func (op ReportPreflight) apply(rq *requests) (Result, *Error) {
	if j := rq.jobByKey[op.Job]; j != nil && j.deploy(op.Number) != nil {
		j.deploy(op.Number).class.preflights[op.System].Finish(rq.now, redactedText(op.Problem))
		if op.System == preflight.Registry {
			j.deploy(op.Number).class.isImageGone = op.IsImageGone
		}
		rq.touch(j)
	}
	return Result{}, nil
}

// checkDependencies returns the zero Verdict if other systems allow a task of a class to take over from old. agent is
// where it would start, or "" for old's own.
func (sv *services) checkDependencies(old *task, next *class, agent string) reconcile.Verdict {
	j := old.job
	if !old.isEstablished() {
		return reconcile.Verdict{}
	}
	stop := preflight.Stop{
		UsesVault:    len(next.spec.SecretsIn(api.StoreVault)) > 0,
		UsesImages:   next.spec.NeedsImages(),
		UsesBalancer: next.spec.Balancer != nil,
		HasImages:    sv.hasImages(old, next, agent),
		IsRegistered: old.rec.Ready && old.mayGetRequests(),
	}
	problem, works := sv.runPreflights(stop, next)
	if problem == "" && stop.Needs(preflight.Balancer) && j.upstreams.rec.IsFailing() {
		problem = "the " + j.upstreams.rec.Problem(sv.now)
	}
	if problem != "" {
		obstacle := "its new task could not take over: " + problem
		if !next.isImageGone {
			j.dependencyWait = cmp.Or(j.dependencyWait, describeRefusal(old, obstacle))
		}
		return reconcile.Verdict{Obstacle: obstacle}
	}
	if !works { // a new leader keeps the reason until it has a result
		j.dependencyWait = cmp.Or(j.dependencyWait, j.rec.DependencyWait)
	}
	return reconcile.Verdict{IsDeferred: !works}
}

// runPreflights requests the checks that are due, and returns the first problem. Without one, results may be missing.
func (sv *services) runPreflights(stop preflight.Stop, next *class) (problem string, allWork bool) {
	allWork = true
	for system := range preflight.NumSystems {
		if !sv.cfg.Preflights || !stop.Needs(system) {
			continue
		}
		check := &next.preflights[system]
		if check.Begin(sv.now) {
			deploy := DeployOf{next.job.rec.Key, next.deploy.rec.Number}
			sv.ready.Preflights = append(sv.ready.Preflights, Preflight{deploy, system})
		}
		if found, works := check.Result(); !works {
			problem = cmp.Or(problem, found)
			allWork = false
			sv.touchAt(next.job, check.DueAt())
		}
	}
	return problem, allWork
}

// hasImages reports whether the agent of old's replacement is known to have all of its images.
func (sv *services) hasImages(old *task, next *class, agent string) bool {
	agent = cmp.Or(agent, old.rec.Agent)
	if t := old.job.slot(old.rec.Instance).onGen(next.gen); t != nil && t != old && t.launched() {
		agent = t.rec.Agent
	}
	pulled := map[string]bool{}
	for _, p := range old.class.spec.InImages() {
		pulled[api.ImageDigest(*p.Image)] = agent == old.rec.Agent
	}
	for _, p := range next.spec.InImages() {
		if digest := api.ImageDigest(*p.Image); !pulled[digest] && !sv.placer.HasRunImage(agent, digest) {
			return false
		}
	}
	return true
}

// recordDependencyWait records what checkDependencies has noted since the last call. A deploy's deadline starts over
// when the wait ends.
func (ro *rollouts) recordDependencyWait(j *job) {
	wait := cmp.Or(j.dependencyWait, ro.describeRollbackOutage(j))
	j.dependencyWait = ""
	if wait == j.rec.DependencyWait {
		return
	}
	ro.editJob(j).DependencyWait = wait
	if r := j.inProgress(); r != nil && wait == "" && (r.isRollback() || !ro.hasFailingTask(j)) {
		ro.restartDeadline(r)
	}
}
