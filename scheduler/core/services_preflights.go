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
	Failures []preflight.Failure // none if the system works
}

func (ReportPreflight) cost() int                 { return 1 }
func (ReportPreflight) subject(*requests) subject { return subject{} }

func (op ReportPreflight) apply(rq *requests) (Result, *Error) {
	if j := rq.jobByKey[op.Job]; j != nil && j.deploy(op.Number) != nil {
		failures := slices.Clone(op.Failures)
		for i := range failures {
			failures[i].Problem = redactedText(failures[i].Problem)
		}
		j.deploy(op.Number).class.preflights.Finish(rq.now, op.System, failures)
		rq.touch(j)
	}
	return Result{}, nil
}

// checkDependencies returns the zero Verdict if other systems allow a task of a class to take over from old. agent is
// where it would start, or "" for old's own.
func (sv *services) checkDependencies(old *task, next *class, agent string) reconcile.Verdict {
	j := old.job
	if !old.isEstablished() && !old.resumesServiceBefore(next) || sv.skipPreflight(old, next) {
		return reconcile.Verdict{}
	}
	stop := sv.needsOf(next, sv.copiesFor(old, next, agent))
	stop.IsRegistered = old.rec.Ready && old.mayGetRequests()
	stop.IsAnnounced = (old.rec.Ready || old.rec.Proven) && sv.isAnnounced(next.spec)
	verdict := sv.runPreflights(stop, next)
	problem, works, isDeployAtFault := verdict.Problem, verdict.Works, verdict.IsFault
	if problem == "" && stop.Needs(preflight.Balancer) && j.upstreams.rec.IsFailing() {
		problem = "the " + j.upstreams.rec.Problem(sv.now)
		isDeployAtFault = j.rollout != nil && j.rollout.triesOtherBalancerSettings()
	}
	if problem != "" {
		obstacle := fmt.Sprintf("its new task could not take over: %s. To stop the old task anyway, run `%s`",
			problem, uncheckCommand(old, next))
		if failsAtDeadline := isDeployAtFault && j.rollout != nil; !failsAtDeadline {
			j.dependency = cmp.Or(j.dependency, refusal(waitObstacle, old, obstacle))
		}
		return reconcile.Verdict{Obstacle: obstacle}
	}
	if !works { // a new leader keeps the reason until it has a result
		j.dependency = cmp.Or(j.dependency, j.rec.Dependency)
	}
	return reconcile.Verdict{IsDeferred: !works}
}

// resumesServiceBefore reports whether a task restarts the version that its instance has served, which a deploy of
// another class would give up.
func (t *task) resumesServiceBefore(next *class) bool {
	hasServed := t.job.slot(t.rec.Instance).state().Served == t.class.version()
	return hasServed && t.stopsForRollout(next) && !t.job.rollout.isRollback()
}

// needsOf returns what a task of a class needs, on an agent that has the images and artifacts in copies.
func (s *state) needsOf(next *class, copies map[string]bool) preflight.Stop {
	spec := next.spec
	hasLogins := len(spec.Artifacts) > 0 && len(SecretFinder(s.findSecret).Logins(spec)) > 0
	isCopied := func(digest string) bool { return copies[digest] }
	return preflight.Stop{
		UsesVault:    len(spec.SecretsIn(api.StoreVault)) > 0,
		UsesSecrets:  len(spec.SecretsIn(api.StorePerigee)) > 0 || spec.UsesBuckets() || hasLogins,
		UsesBalancer: spec.Balancer != nil,
		Images:       slices.DeleteFunc(imageDigests(spec), isCopied),
		Artifacts:    slices.DeleteFunc(artifactDigests(spec), isCopied),
	}
}

// runPreflights requests the checks that are due.
func (s *state) runPreflights(stop preflight.Stop, next *class) preflight.Verdict {
	if !s.cfg.Preflights {
		return preflight.Verdict{Works: true}
	}
	verdict, systems := next.preflights.Advance(s.now, stop)
	for _, system := range systems {
		deploy := DeployOf{next.job.rec.Key, next.deploy.rec.Number}
		s.ready.Preflights = append(s.ready.Preflights, Preflight{deploy, system})
	}
	if !verdict.Works {
		s.touchAt(next.job, verdict.DueAt)
	}
	return verdict
}

// recordDependencyWait records which other system holds a job up.
func (ro *rollouts) recordDependencyWait(j *job) {
	wait := cmp.Or(j.dependency, ro.findRollbackOutage(j), ro.findPreemptionWait(j))
	j.dependency = nil
	if !wait.Equal(j.rec.Dependency) {
		ro.editJob(j).Dependency = wait
	}
}
