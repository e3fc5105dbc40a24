package core

import (
	"cmp"
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// The return of a blue-green deploy completes the old set without traffic, and then switches to it. The endpoints
// switch first, and the ServerSet and the load balancer follow.

func (r *jobRollout) awaitsSwitchBack() bool { return rollout.AwaitsSwitchBack(r.rec, r.job.rec) }

func (r *jobRollout) oldSetSize() int { return steps.OldSetSize(r.job.rec, r.rec) }

// allowsOldSet reports whether the version that a deploy returns to can start beside another set.
func (r *jobRollout) allowsOldSet() bool {
	old := r.fallback().class.spec
	return !old.PerAgent && !old.Update.StopFirst
}

// returnFromKeeping begins the return of a deploy whose set has the traffic. If it can, it switches in this entry.
func (ro *rollouts) returnFromKeeping(r *jobRollout) {
	if r.allowsOldSet() || ro.canSwitchBack(r) {
		ro.advance(r)
		return
	}
	ro.services.dropWithheldSet(r.job, r.job.updateReason())
	ro.editJob(r.job).ServingOnly = 0
	ro.restoreInstanceCount(r)
}

// returnBeforeSwitch begins the return of a deploy whose set has no endpoints. If the ServerSet has switched ahead of
// them, that has to switch back first.
func (ro *rollouts) returnBeforeSwitch(r *jobRollout) {
	ro.restoreInstanceCount(r)
	if r.job.hasWithheldSet() && r.rec.Announced && ro.isAnnounced(r.fallback().class.spec) {
		ro.editJob(r.job).Switching = r.rec.Back
		return
	}
	ro.withholdOldSet(r)
}

// withholdOldSet makes a blue-green deploy return as a set, if a third version has the traffic. That is so if the
// deploy has replaced a rollback before its switch.
func (ro *rollouts) withholdOldSet(r *jobRollout) {
	if !r.isBlueGreen() || !r.allowsOldSet() {
		return
	}
	j, serving := r.job, r.job.classWithTraffic()
	if serving == nil || serving.version() == r.goal().version() {
		return
	}
	ro.services.dropWithheldSet(j, j.updateReason())
	ro.editJob(j).Withheld = r.rec.Back
}

// canSwitchBack reports whether the old set has as many ready instances as its availability requires, and at least one.
// It never has to do better than the set that has the traffic.
func (ro *rollouts) canSwitchBack(r *jobRollout) bool {
	j, old, size := r.job, r.fallback().class, r.oldSetSize()
	ready := 0
	for position := range size {
		if t := j.slot(j.rec.InstanceAt(position)).ready(old.version()); t != nil && ro.isConfirmed(t) {
			ready++
		}
	}
	required := min(max(old.spec.Keeps(size), 1), size)
	return ready >= required || ready >= ro.countServing(j)
}

// countServing counts the instances that serve, or are only briefly unready. Those that restart count as one, if there
// are no others: a set without a ready task is no better.
func (ro *rollouts) countServing(j *job) int {
	var serving, restarting int
	for position := range int(j.rec.Instances) {
		s := j.slot(j.rec.InstanceAt(position))
		t := cmp.Or(s.incumbent(), s.find(func(t *task) bool { return !t.isWithheld() }))
		switch {
		case s.serving() != nil, s.hasUnconfirmedEndpoint():
			serving++
		case t != nil && ro.services.countsAsBroken(t):
		case t != nil && t.rec.IsUnready():
			serving++
		default:
			restarting++
		}
	}
	return max(serving, min(restarting, 1))
}

func (s *slot) hasUnconfirmedEndpoint() bool {
	for t := range s.withPresumedLost {
		if t.rec.IsUnconfirmedEndpoint() && !t.isWithheld() {
			return true
		}
	}
	return false
}

// switchBack points the endpoints to the old set.
func (ro *rollouts) switchBack(r *jobRollout) {
	j, back := r.job, r.rec.Back
	ro.restoreInstanceCount(r)
	rec := ro.editJob(j)
	if rec.Withheld == back { // the other set may belong to several deploys
		rec.Withheld, rec.ServingOnly = 0, back
	} else {
		rec.Withheld, rec.ServingOnly = r.deploy.rec.Number, 0
	}
	if ro.isAnnounced(r.fallback().class.spec) {
		rec.Switching = back
	}
	ro.emitDeploy(j, r.deploy, "deploy.switched", fmt.Sprintf("the endpoints point to deploy %d again", back))
	ro.touch(j)
}

// awaitsServerSetBack reports whether a rollback has switched the endpoints back, and the ServerSet may still list the
// new set. That keeps running meanwhile, unless it serves nobody.
func (r *jobRollout) awaitsServerSetBack() bool {
	j := r.job
	isSwitching := r.rec.Phase == phaseRollingBack && j.rec.Switching != 0
	mayBeListed := func(t *task) bool { return t.isWithheld() && t.rec.Ready && !t.stopping() }
	return isSwitching && j.hasLiveTask(mayBeListed)
}
