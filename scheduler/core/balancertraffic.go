package core

import "slices"

// A request to a load balancer is not its result. Until that has confirmed a change, requests still go to the old tasks.

// mayGetRequests reports whether a task's load balancer may be sending it requests.
func (t *task) mayGetRequests() bool {
	u := t.job.upstreams
	return u != nil && t.rec.ReadyAt != 0 && (t.upstream != upstreamUnknown || u.rec.MayHave(t.rec.Id))
}

// awaitTraffic reports whether a rollback whose instances are ready has to wait for the load balancer, and notes that
// for Job.stop_wait. The wait has no deadline: ending the rollback would move no traffic either.
func (ro *rollouts) awaitTraffic(r *rollout) bool {
	j := r.job
	if !r.isRollback() || j.target().class.spec.Balancer == nil {
		return false
	}
	isMisrouted := func(t *task) bool {
		if t.class.gen == j.target().class.gen {
			return t.rec.Ready && t.upstream != upstreamAdded
		}
		return t.stopping() && t.mayGetRequests()
	}
	if !j.hasLiveTask(isMisrouted) {
		return false
	}
	j.stopWait = "load balancer has yet to move the traffic"
	return true
}

func (j *job) hasLiveTask(matches func(*task) bool) bool {
	return slices.ContainsFunc(j.slots, func(s *slot) bool { return slices.ContainsFunc(s.live, matches) })
}

// postponeKill gives the load balancer more time if a KILL that is due would leave it with nothing, and reports whether
// it did. markDeregistered ends the wait.
func (ts *tasks) postponeKill(t *task, due int64) bool {
	j := t.job
	if j.upstreams == nil || t.rec.State != taskRunning || t.killBackoff != 0 || !t.isStoppedVoluntarily() {
		return false
	}
	balancer := j.target().class.spec.Balancer
	staysRegistered := func(other *task) bool { return !other.stopping() && other.upstream == upstreamAdded }
	if balancer == nil || j.hasLiveTask(staysRegistered) || !t.mayGetRequests() {
		return false
	}
	ts.editTask(t).KillAt += ts.now - due + t.class.spec.Stop.Drain.Millis() + balancer.Timeout.Millis()
	return true
}

// isStoppedVoluntarily reports whether a stopping task only makes way for another, and nobody insists on its end.
func (t *task) isStoppedVoluntarily() bool {
	job := t.job.rec
	_, isShortened := t.rec.KillGrace()
	isForced := isShortened || t.killUrgent || t.isPastDeadline || t.rec.Infrastructure
	wantsTraffic := !job.Paused && !job.Removing && job.Instances > 0
	return wantsTraffic && !isForced && (t.wasRestarted() || t.isOutgoing())
}
