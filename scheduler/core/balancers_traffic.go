package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A request to a load balancer is not its result. Until that has confirmed a change, requests still go to the old
// tasks.

// mayGetRequests reports whether a task's load balancer may be sending it requests.
func (t *task) mayGetRequests() bool {
	u := t.job.upstreams
	return u != nil && t.rec.ReadyAt != 0 && (t.upstream != upstreamUnknown || u.rec.MayHave(t.rec.Id))
}

// describeTraffic adds whether a rollback whose instances are ready has to wait for the load balancer. The wait has no
// deadline: ending the rollback would move no traffic either.
func (ro *rollouts) describeTraffic(r *jobRollout, d *description) {
	j := r.job
	if !r.isRollback() || j.target().class.spec.Balancer == nil {
		return
	}
	isMisrouted := func(t *task) bool {
		if t.class.version() == j.target().class.version() {
			return t.rec.Ready && t.upstream != upstreamAdded
		}
		return t.stopping() && t.mayGetRequests()
	}
	if j.hasLiveTask(isMisrouted) {
		d.Blocker, d.wait = rollout.Dependency, &record.Wait{Kind: waitBalancerTraffic}
	}
}

func (j *job) hasLiveTask(matches func(*task) bool) bool { return j.findLiveTask(matches) != nil }

// findLiveTask returns the first task of a service that matches, or nil.
func (j *job) findLiveTask(matches func(*task) bool) *task {
	for _, s := range j.slots {
		if i := slices.IndexFunc(s.live, matches); i >= 0 {
			return s.live[i]
		}
	}
	return nil
}

// holdKill reports whether a KILL that is due has to wait, since it would leave the load balancer with nothing. It then
// waits for the task's removal, or until somebody insists.
func (t *task) holdKill() bool {
	j, u := t.job, t.job.upstreams
	wasHeld := t.isKillHeld
	t.isKillHeld = false
	isSignaled := t.rec.State != taskRunning || t.killBackoff != 0
	if u == nil || isSignaled || j.target().class.spec.Balancer == nil || !t.isStoppedVoluntarily() {
		return false
	}
	staysRegistered := func(other *task) bool { return !other.stopping() && other.upstream == upstreamAdded }
	isLast := func() bool { return t.mayGetRequests() && (u.holdsKills || !j.hasLiveTask(staysRegistered)) }
	if wasHeld || isLast() {
		t.isKillHeld = true
		u.holdsKills = true
	}
	return t.isKillHeld
}

// reviewHeldKills sends the KILLs that a change of a job has released.
func (b *balancers) reviewHeldKills(j *job) {
	if j.upstreams == nil || !j.upstreams.holdsKills {
		return
	}
	j.upstreams.holdsKills = false
	for _, s := range j.slots {
		for _, t := range s.live {
			if t.isKillHeld {
				b.tasks.kill(t)
			}
		}
	}
}

// isStoppedVoluntarily reports whether a stopping task only makes way for another, and nobody insists on its end.
func (t *task) isStoppedVoluntarily() bool {
	job := t.job.rec
	_, isShortened := t.rec.KillGrace()
	isForced := isShortened || t.killUrgent || t.isPastDeadline || t.rec.Infrastructure
	rollout := t.job.inProgress()
	isInUncheckedDeploy := rollout != nil && rollout.rec.Unchecked && t.isOutgoing()
	isUnchecked := t.rec.UncheckedRestart || isInUncheckedDeploy
	wantsTraffic := !job.Paused && !job.Removing && job.Instances > 0
	makesWay := t.wasRestarted() || t.isOutgoing()
	return wantsTraffic && makesWay && !isForced && !isUnchecked
}
