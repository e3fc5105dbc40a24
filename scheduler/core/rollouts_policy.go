package core

import (
	"iter"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// newRollout returns a rollout with the policy of its deploy.
func newRollout(j *job, d *deploy, rec *record.Rollout) *jobRollout {
	return &jobRollout{entry: entryOf(rec), job: j, deploy: d, policy: steps.PolicyOf(d.class.spec, d.rec, rec)}
}

// isBlueGreen reports whether the deploy starts a whole set beside the old one.
func (r *jobRollout) isBlueGreen() bool { return r.policy.IsBlueGreen(r.rec) }

// fallback returns the deploy that a rollback restores, nil if there is none.
func (r *jobRollout) fallback() *deploy {
	if r.rec.Back == 0 {
		return nil
	}
	return r.job.deploy(r.rec.Back)
}

// goal returns the class that instances move to.
func (r *jobRollout) goal() *class {
	if r.rec.Phase == phaseRollingBack {
		return r.fallback().class
	}
	return r.deploy.class
}

// isRollback reports whether a rollout, which may be nil, is returning its job to an earlier spec.
func (r *jobRollout) isRollback() bool { return r != nil && rollout.IsRollback(r.rec, r.deploy.rec) }

// remedy returns what becomes of the deploy if it fails now.
func (ro *rollouts) remedy(r *jobRollout) rollout.Remedy {
	return rollout.RemedyOf(r.rec, r.deploy.rec, r.policy, func() bool { return ro.keepsData(r) })
}

// step returns the current deploy step, for a service with n instances.
func (r *jobRollout) step(n int) steps.Step { return r.policy.Step(r.rec.Step, n) }

func (r *jobRollout) members(step steps.Step) steps.Members {
	return steps.MembersOf(r.job.rec, r.rec, step)
}

// instancesOf yields the numbers of the instances that have moved once a step is complete.
func (r *jobRollout) instancesOf(step steps.Step) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		r.members(step).All(func(position int) bool { return yield(r.job.rec.InstanceAt(position)) })
	}
}

// isOutOfRetries reports whether the deploy has given up on an instance.
func (r *jobRollout) isOutOfRetries(instance uint32) bool {
	return r.policy.IsOutOfRetries(r.rec, instance)
}

// lastFailure returns the message of the last task of an instance that ended on the version that it moves to.
func lastFailure(r *jobRollout, instance uint32) string {
	if problem := r.rec.SidecarFailures[instance]; problem != "" {
		return problem
	}
	if r.isUnregistered(instance) {
		return "its load balancer did not register it: " + r.job.upstreams.rec.LastResponse
	}
	if t := r.job.slot(instance).lastOn(r.goal().version()); t != nil {
		return t.rec.Message
	}
	return "its tasks are no longer kept"
}

// isUnregistered reports whether an instance's new task could serve, but its load balancer has not added it.
func (r *jobRollout) isUnregistered(instance uint32) bool {
	t := r.job.slot(instance).onVersion(r.goal().version())
	couldServe := t != nil && t.rec.State == taskRunning && getsTraffic(t)
	return couldServe && r.job.upstreams != nil && t.upstream != upstreamAdded
}

// inheritedLimit returns 1 if a deploy or its return stops first only for the earlier version, and that can spare one
// of n instances. The deploy's own spec may spare none, since it expects to start first.
func (r *jobRollout) inheritedLimit(n int) int {
	earlier, stopsFirst := r.job.deploy(r.deploy.rec.From), r.rec.StopsFirst
	if r.job.isRollingBack() && !stopsFirst {
		earlier, stopsFirst = r.fallback(), r.fallback().class.spec.Update.StopFirst
	}
	if !stopsFirst || earlier == nil || earlier.class.spec.Keeps(n) >= n {
		return 0
	}
	return 1
}

// enrolMoved makes canary steps count the instances beyond a step that have moved to its version already, as after a
// scale or the return of an agent.
func (ro *rollouts) enrolMoved(r *jobRollout, step steps.Step) {
	members, version := r.members(step), r.deploy.class.version()
	for position := range int(r.job.rec.Instances) {
		number := r.job.rec.InstanceAt(position)
		i, isListed := slices.BinarySearch(r.rec.Early, number)
		if isListed || members.Has(position) {
			continue
		}
		s := r.job.slot(number)
		t := s.onVersion(version)
		if hasMoved := t != nil && t.launched() || s.state().Committed == version; hasMoved {
			ro.editRollout(r).Early = slices.Insert(slices.Clone(r.rec.Early), i, number)
		}
	}
}
