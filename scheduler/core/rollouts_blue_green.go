package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The endpoints of a blue-green deploy switch only to a set that can serve. Until then, a rollback lets both sets serve.

// countReady counts how many of the first n instances have a ready task of a version.
func (j *job) countReady(version reconcile.Version, n int) (ready int) {
	for i := range n {
		if j.slot(j.rec.InstanceAt(i)).ready(version) != nil {
			ready++
		}
	}
	return ready
}

// describeSwitch adds what a blue-green deploy waits for until its load balancer and its ServerSet, if any, have the new
// set. The old set runs until then.
func (ro *rollouts) describeSwitch(r *jobRollout, d *description) {
	j, next := r.job, r.deploy.class
	hasBalancer, isAnnounced := next.spec.Balancer != nil, ro.isAnnounced(next.spec)
	isUnregistered := func(t *task) bool {
		return t.class.version() == next.version() && t.rec.Ready && !t.stopping() && t.upstream != upstreamAdded
	}
	switch {
	case !r.isBlueGreen(), !hasBalancer && !isAnnounced:
	case j.rec.Switching == 0:
		d.Conditions.NeedsSwitch = true
	case isAnnounced && !r.rec.Announced:
		d.Blocker, d.wait = rollout.ServerSet, &record.Wait{Kind: waitServerSet}
		if r.isRollback() && !r.triesOtherServerSet() {
			d.Blocker = rollout.Dependency
		}
	case hasBalancer && j.hasLiveTask(isUnregistered):
		d.Blocker = rollout.Dependency
	}
}

// endSwitch leaves the load balancer and the ServerSet with the set that has the endpoints.
func (s *state) endSwitch(j *job) {
	if j.rec.Switching != 0 {
		s.editJob(j).Switching = 0
		s.releaseUnannounced(j)
	}
}

// reverseServerSetSwitch makes a rollback wait for the ServerSet, if that has switched ahead of the endpoints.
func (ro *rollouts) reverseServerSetSwitch(r *jobRollout) {
	if r.job.hasWithheldSet() && r.rec.Announced && ro.isAnnounced(r.fallback().class.spec) {
		ro.editJob(r.job).Switching = r.rec.Back
	}
}

// awaitsServerSetBack reports whether a rollback has switched the endpoints back, and the ServerSet may still list the
// new set. That keeps running meanwhile, unless it serves nobody.
func (r *jobRollout) awaitsServerSetBack() bool {
	j := r.job
	isSwitching := r.rec.Phase == phaseRollingBack && j.rec.Switching != 0
	mayBeListed := func(t *task) bool { return t.isWithheld() && t.rec.Ready && !t.stopping() }
	return isSwitching && j.hasLiveTask(mayBeListed)
}

func (r *jobRollout) awaitsSwitchBack() bool { return rollout.AwaitsSwitchBack(r.rec, r.job.rec) }

// canSwitchBack reports whether the old set has as many ready instances as its availability requires, and at least one.
func (ro *rollouts) canSwitchBack(r *jobRollout) bool {
	j, prev, size := r.job, r.fallback().class, steps.OldSetSize(r.job.rec, r.rec)
	ready := 0
	for i := range size {
		if t := j.slot(j.rec.InstanceAt(i)).ready(prev.version()); t != nil && ro.isConfirmed(t) {
			ready++
		}
	}
	return ready >= min(max(prev.spec.Keeps(size), 1), size)
}

// switchBack points the endpoints to the old set. If it shares them, the instances return one by one.
func (ro *rollouts) switchBack(r *jobRollout, isShared bool) {
	j, back := r.job, r.rec.Back
	ro.restoreInstanceCount(r)
	ro.editJob(j).ServingOnly = 0
	j.rec.SettledThrough = min(j.rec.SettledThrough, r.deploy.class.generation-1) // its success no longer stands
	ro.touch(j)
	if isShared {
		ro.rejoinOldSet(r)
		ro.emitDeploy(j, r.deploy, "deploy.switched", fmt.Sprintf(
			"the endpoints point to both sets, since deploy %d has too few ready instances", back))
		return
	}
	j.rec.Withheld = r.deploy.rec.Number
	if ro.isAnnounced(r.fallback().class.spec) {
		j.rec.Switching = back
	}
	ro.emitDeploy(j, r.deploy, "deploy.switched", fmt.Sprintf("the endpoints point to deploy %d again", back))
}

// rejoinOldSet treats the tasks of the old set as starting, unless clients can reach them at once. Otherwise they would
// stand for their instances in place of the tasks that serve.
func (ro *rollouts) rejoinOldSet(r *jobRollout) {
	for _, s := range r.job.slots {
		for _, t := range s.live {
			if t.class.version() == r.deploy.class.version() || t.stopping() {
				continue
			}
			t.announced = false
			if isReachable := t.rec.Ready && !ro.awaitsRoute(t) && ro.isConfirmed(t); !isReachable {
				ro.tasks.treatAsStarting(t)
			}
		}
	}
}

// stopOldSet ends the rollout of a blue-green deploy that has succeeded, and with it the old set.
func (ro *rollouts) stopOldSet(r *jobRollout) {
	ro.endRollout(r, r.takeoverReason())
	ro.emitDeploy(r.job, r.deploy, "deploy.old_set_stopped", "")
	ro.retention.pruneDeploys(r.job)
	ro.touch(r.job)
}

func (r *jobRollout) takeoverReason() string {
	return fmt.Sprintf("the tasks of deploy %d have replaced it", r.deploy.rec.Number)
}
