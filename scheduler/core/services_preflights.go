package core

import (
	"cmp"
	"fmt"
	"slices"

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
	if !old.isEstablished() || sv.isUnchecked(old, next) {
		return reconcile.Verdict{}
	}
	stop := preflight.Stop{
		UsesVault:    len(next.spec.SecretsIn(api.StoreVault)) > 0,
		UsesImages:   next.spec.NeedsImages(),
		UsesBalancer: next.spec.Balancer != nil,
		HasImages:    next.spec.NeedsImages() && sv.hasImages(old, next, agent),
		IsRegistered: old.rec.Ready && old.mayGetRequests(),
	}
	problem, works := sv.runPreflights(stop, next)
	isDeployAtFault := next.isImageGone
	if problem == "" && stop.Needs(preflight.Balancer) && j.upstreams.rec.IsFailing() {
		problem = "the " + j.upstreams.rec.Problem(sv.now)
		isDeployAtFault = j.rollout != nil && j.rollout.triesOtherBalancerSettings()
	}
	if problem != "" {
		obstacle := fmt.Sprintf("its new task could not take over: %s. To stop the old task anyway, run `%s`",
			problem, uncheckCommand(old, next))
		if failsAtDeadline := isDeployAtFault && j.rollout != nil; !failsAtDeadline {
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
func (s *state) runPreflights(stop preflight.Stop, next *class) (problem string, allWork bool) {
	allWork = true
	for system := range preflight.NumSystems {
		if !s.cfg.Preflights || !stop.Needs(system) {
			continue
		}
		check := &next.preflights[system]
		if check.Begin(s.now) {
			deploy := DeployOf{next.job.rec.Key, next.deploy.rec.Number}
			s.ready.Preflights = append(s.ready.Preflights, Preflight{deploy, system})
		}
		if found, works := check.Result(); !works {
			problem = cmp.Or(problem, found)
			allWork = false
			s.touchAt(next.job, check.DueAt())
		}
	}
	return problem, allWork
}

// hasImages reports whether the agent of old's replacement is known to have all of its images.
func (sv *services) hasImages(old *task, next *class, agent string) bool {
	s := old.job.slot(old.rec.Instance)
	if t := s.onVersion(next.version()); t != nil && t != old && t.launched() {
		return sv.hasPulled(t.rec.Agent, next, s)
	}
	agent = cmp.Or(agent, old.rec.Agent)
	mayGoElsewhere := !old.isPinned() && (!prefersSameAgents(old.class, next) || sv.placer.Avoids(agent))
	return !mayGoElsewhere && sv.hasPulled(agent, next, s)
}

func prefersSameAgents(a, b *class) bool {
	return a.spec.Spread == b.spec.Spread && slices.Equal(a.spec.Prefer, b.spec.Prefer)
}

// agentWithImages returns the agent that the stop of an instance's last version has counted on for its images, or "".
func (sv *services) agentWithImages(s *slot, next *class) string {
	if !next.spec.NeedsImages() {
		return ""
	}
	old := s.predecessor()
	if old == nil || old.class.version() == next.version() || !prefersSameAgents(old.class, next) {
		return ""
	}
	if agent := cmp.Or(old.rec.GetHeldAgent(), old.rec.Agent); sv.hasPulled(agent, next, s) {
		return agent
	}
	return ""
}

// hasPulled reports whether the images of a class are known to have run on an agent. An instance's own tasks show that
// also to a new leader. Once they have expired, a stop only asks the registry.
func (sv *services) hasPulled(agent string, cl *class, s *slot) bool {
	pulled := map[string]bool{}
	for _, t := range slices.Concat(s.live, s.ended) {
		if t.class != nil && t.rec.Agent == agent && t.rec.RunningAt != 0 {
			for _, p := range t.class.spec.InImages() {
				pulled[api.ImageDigest(*p.Image)] = true
			}
		}
	}
	for _, p := range cl.spec.InImages() {
		if digest := api.ImageDigest(*p.Image); !pulled[digest] && !sv.placer.HasRunImage(agent, digest) {
			return false
		}
	}
	return true
}

// recordDependencyWait records which other system holds a job up. A deploy's deadline starts over when the wait ends.
func (ro *rollouts) recordDependencyWait(j *job) {
	wait := cmp.Or(j.dependencyWait, ro.describeRollbackOutage(j), ro.describePreemptionWait(j))
	j.dependencyWait = ""
	if wait == j.rec.DependencyWait {
		return
	}
	ro.editJob(j).DependencyWait = wait
	if r := j.inProgress(); r != nil && wait == "" && (r.isRollback() || !ro.hasFailingTask(j)) {
		ro.restartDeadline(r)
	}
}
