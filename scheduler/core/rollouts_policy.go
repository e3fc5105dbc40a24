package core

import (
	"iter"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// newRollout returns a rollout with the policy of its deploy.
func newRollout(j *job, d *deploy, rec *record.Rollout) *rollout {
	return &rollout{entry: entryOf(rec), job: j, deploy: d, policy: steps.PolicyOf(d.class.spec, d.rec, rec)}
}

// isBlueGreen reports whether the deploy starts a whole set beside the old one.
func (r *rollout) isBlueGreen() bool { return r.policy.IsBlueGreen(r.rec) }

// fallback returns the deploy that a rollback restores, nil if there is none.
func (r *rollout) fallback() *deploy {
	if r.rec.Back == 0 {
		return nil
	}
	return r.job.deploy(r.rec.Back)
}

// step returns the current deploy step, for a service with n instances.
func (r *rollout) step(n int) steps.Step { return r.policy.Step(r.rec.Step, n) }

func (r *rollout) members(step steps.Step) steps.Members {
	return steps.MembersOf(r.job.rec, r.rec, step)
}

// instancesOf yields the numbers of the instances that have moved once a step is complete.
func (r *rollout) instancesOf(step steps.Step) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		r.members(step).All(func(position int) bool { return yield(r.job.rec.InstanceAt(position)) })
	}
}

// isOutOfRetries reports whether the deploy has given up on an instance.
func (r *rollout) isOutOfRetries(instance uint32) bool {
	return r.policy.IsOutOfRetries(r.rec, instance) && !r.isBlameless(instance)
}

// lastFailure returns the message of the last task of an instance that ended on the new
// spec.
func lastFailure(r *rollout, instance uint32) string {
	if problem := r.rec.SidecarFailures[instance]; problem != "" {
		return problem
	}
	if r.isUnregistered(instance) {
		return "its load balancer did not register it: " + r.job.upstreams.rec.LastResponse
	}
	if t := r.job.slot(instance).lastOn(r.deploy.class.version()); t != nil {
		return t.rec.Message
	}
	return "its tasks are no longer kept"
}

// isUnregistered reports whether an instance's new task could serve, but its load balancer has not added it.
func (r *rollout) isUnregistered(instance uint32) bool {
	t := r.job.slot(instance).onVersion(r.deploy.class.version())
	return t != nil && r.job.upstreams != nil && t.rec.State == taskRunning && t.upstream != upstreamAdded && getsTraffic(t)
}

// rollsBackOnFailure reports whether a failure rolls the instances back to an earlier deploy.
func (r *rollout) rollsBackOnFailure() bool {
	return r.policy.OnFailure == api.FailureRollsBack && r.fallback() != nil && !r.keepsData()
}

// countFailed returns how many of n instances the deploy has given up on. example is the first one whose tasks failed,
// or nil if all were skipped or lost.
func (r *rollout) countFailed(n int) (failed int, example *uint32) {
	for i := range n {
		if instance := r.job.rec.InstanceAt(i); r.isOutOfRetries(instance) {
			if failed++; example == nil && !r.rec.Skipped[instance] {
				example = new(instance)
			}
		}
	}
	return failed + int(r.rec.LostAgents), example
}

// inheritedLimit returns 1 if a deploy stops first only for the earlier version, and that can spare one of n instances.
// The deploy's own spec may spare none, since it expects to start first.
func (r *rollout) inheritedLimit(n int) int {
	from := r.job.deploy(r.deploy.rec.From)
	if !r.rec.StopsFirst || from == nil || from.class.spec.Keeps(n) >= n {
		return 0
	}
	return 1
}
