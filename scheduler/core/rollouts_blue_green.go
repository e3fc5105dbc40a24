package core

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// The endpoints of a blue-green deploy switch only to a set that can serve, unless the other one serves no better.

// countReady counts how many of the first n instances have a ready task of a version.
func (j *job) countReady(version reconcile.Version, n int) (ready int) {
	for i := range n {
		if j.slot(j.rec.InstanceAt(i)).ready(version) != nil {
			ready++
		}
	}
	return ready
}

// switchTraffic moves the load balancer and the ServerSet, if any, to the new set of a blue-green deploy, and reports
// whether both have confirmed that. The old set runs until then.
func (ro *rollouts) switchTraffic(r *rollout, n int, step steps.Step) bool {
	j, next := r.job, r.deploy.class
	hasBalancer, isAnnounced := next.spec.Balancer != nil, ro.isAnnounced(next.spec)
	if !r.isBlueGreen() || !(hasBalancer || isAnnounced) {
		return true
	}
	if j.rec.Switching == 0 {
		ro.editJob(j).Switching = r.deploy.rec.Number
		ro.editRollout(r).Announced = false
	}
	if isAnnounced && !r.rec.Announced {
		ro.checkAnnouncement(r, step)
		return false
	}
	for i := 0; i < n && hasBalancer; i++ {
		if t := j.slot(uint32(i)).ready(next.version()); t != nil && t.upstream != upstreamAdded {
			return false
		}
	}
	return true
}

// endSwitch leaves the load balancer and the ServerSet with the set that has the endpoints.
func (s *state) endSwitch(j *job) {
	if j.rec.Switching != 0 {
		s.editJob(j).Switching = 0
		s.releaseUnannounced(j)
	}
}

// reverseServerSetSwitch makes a rollback wait for the ServerSet, if that has switched ahead of the endpoints.
func (ro *rollouts) reverseServerSetSwitch(r *rollout) {
	if r.job.hasWithheldSet() && r.rec.Announced && ro.isAnnounced(r.fallback().class.spec) {
		ro.editJob(r.job).Switching = r.rec.Back
	}
}

// awaitsServerSetBack reports whether a rollback has switched the endpoints back, and the ServerSet may still list the
// new set. That keeps running meanwhile, unless it serves nobody.
func (r *rollout) awaitsServerSetBack() bool {
	j := r.job
	isSwitching := r.rec.Phase == phaseRollingBack && j.rec.Switching != 0
	mayBeListed := func(t *task) bool { return t.isWithheld() && t.rec.Ready && !t.stopping() }
	return isSwitching && j.hasLiveTask(mayBeListed)
}

// awaitsSwitchBack reports whether a blue-green deploy is rolling back while its new set still has the endpoints.
func (r *rollout) awaitsSwitchBack() bool {
	return r.rec.Phase == phaseRollingBack && r.job.rec.ServingOnly == r.deploy.rec.Number
}

func (r *rollout) oldSetSize() int { return steps.OldSetSize(r.job.rec, r.rec) }

// countOldSet returns how many instances of the old set are ready, and how many it needs to get the endpoints back:
// those that its availability requires and at least one, but no more than the new set has.
func (ro *rollouts) countOldSet(r *rollout) (ready, needed int) {
	j, prev, size := r.job, r.fallback().class, r.oldSetSize()
	serving := j.countReady(r.deploy.class.version(), int(j.rec.Instances))
	if r.awaitsSwitchBack() && !j.rec.Paused {
		unready, restarting := ro.countRecovering(r)
		serving = max(serving+unready, min(restarting, 1))
	}
	serving += j.countUnconfirmedEndpoints()
	required := max(prev.spec.Keeps(size), 1)
	for i := range size {
		if t := j.slot(j.rec.InstanceAt(i)).ready(prev.version()); t != nil && ro.isConfirmed(t) {
			ready++
		}
	}
	return ready, min(required, size, serving)
}

// countRecovering counts the instances of the set that has the endpoints which may soon serve again.
func (ro *rollouts) countRecovering(r *rollout) (unready, restarting int) {
	version := r.deploy.class.version()
	for instance := range r.job.rec.Instances {
		s := r.job.slot(instance)
		established := s.find(func(t *task) bool { return t.class.version() == version && t.isEstablished() })
		switch t := cmp.Or(established, s.onVersion(version)); {
		case t == nil:
			restarting++
		case r.job.isReadyOn(instance, version), ro.services.countsAsBroken(t):
		case t.rec.IsUnready():
			unready++
		default:
			restarting++
		}
	}
	return unready, restarting
}

// trySwitchBack points the endpoints to the old set if that can serve, and reports whether it did.
func (ro *rollouts) trySwitchBack(r *rollout) bool {
	if ready, needed := ro.countOldSet(r); ready < needed {
		return false
	}
	ro.restoreInstanceCount(r)
	rec := ro.editJob(r.job)
	rec.Withheld, rec.ServingOnly = r.deploy.rec.Number, 0
	if ro.isAnnounced(r.fallback().class.spec) {
		rec.Switching = r.rec.Back
	}
	ro.emitDeploy(r.job, r.deploy, "deploy.switched", fmt.Sprintf("the endpoints point to deploy %d again", r.rec.Back))
	return true
}

// resumeSwitchBack continues a rollback that has waited for its old set, if that can serve now.
func (ro *rollouts) resumeSwitchBack(r *rollout) {
	if ro.trySwitchBack(r) {
		rec := ro.editRollout(r)
		rec.StepAt, rec.ProgressAt, rec.MaxStable = ro.now, ro.now, 0
		ro.editDeploy(r.deploy).Reason = rec.Cause
		ro.touch(r.job) // the number of instances may have changed
	}
}

// checkOldSet records the progress of an old set that cannot serve yet, until the rollback's deadline.
func (ro *rollouts) checkOldSet(r *rollout, n int) {
	j, prev := r.job, r.fallback().class
	ready, needed := ro.countOldSet(r)
	if ready > int(r.rec.MaxStable) {
		rec := ro.editRollout(r)
		rec.MaxStable, rec.ProgressAt = uint32(ready), ro.now
	}
	j.stopWait = validText(strings.TrimSuffix(fmt.Sprintf(
		"deploy %d keeps serving, since deploy %d has too few ready instances (%d, and it needs %d): %s",
		r.deploy.rec.Number, r.rec.Back, ready, needed, ro.describeUnready(r, prev.version(), n, unexplained)), ": "))
	if r.hasPendingOldTask() {
		j.stopWait += "; if both sets do not fit, deploy the old spec with `strategy: rolling` and --replace"
	}
	ro.checkRollbackDeadline(r, n)
}

func (r *rollout) hasPendingOldTask() bool {
	old := r.fallback().class
	for position := range r.oldSetSize() {
		if t := r.job.slot(r.job.rec.InstanceAt(position)).onVersion(old.version()); t != nil && !t.launched() {
			return true
		}
	}
	return false
}

// abandonSwitchBack ends the wait for the old set. The job stays on the set that serves, unless it is paused.
func (ro *rollouts) abandonSwitchBack(r *rollout) {
	if r.job.rec.Paused {
		ro.restoreInstanceCount(r)
		return
	}
	rec := ro.editJob(r.job)
	rec.Deploy, rec.Stable = r.deploy.rec.Number, r.deploy.rec.Number
}
