package core

// Tasks keep running and ending while no scheduler is subscribed. Their agents resend those updates afterwards, one at
// a time. Until then the absence of an update proves nothing, so a timer must not conclude that a task is running.

// resendTime is how long Mesos takes to resend all earlier updates, in ms.
const resendTime = 5_000

// markReported records that Mesos has sent an update for a task.
func (m *master) markReported(t *task) {
	isFirst := t.updateRound < m.mesos.firstRound
	t.updateRound = m.mesos.round
	if isFirst {
		t.reportedAt = m.now
		if t.awaitsReadyAfter() {
			m.tasks.maybeMarkReady(t) // sets its timer, even if the update is a duplicate
		}
	}
}

// isReported reports whether Mesos has launched or reported a task in this subscription, and has not reported its end.
func (s *state) isReported(t *task) bool {
	return s.mesos.subscribed && t.updateRound >= s.mesos.firstRound && t.endReportedAt == 0
}

// awaitsReadyAfter reports whether an instance has yet to show that it keeps running for ready.after.
func (t *task) awaitsReadyAfter() bool {
	return t.run == nil && !t.hasBeenReady() && !t.rec.Proven && t.class.spec.Ready.After.Millis() > 0
}

// areUpToDate reports whether all updates of the ready tasks of a deploy's first n instances have arrived.
func (ro *rollouts) areUpToDate(r *rollout, n int) bool {
	for i := range n {
		t := r.job.slot(r.job.rec.InstanceAt(i)).ready(r.deploy.class.gen)
		if t != nil && (!ro.isReported(t) || ro.now < t.reportedAt+resendTime) {
			return false
		}
	}
	return true
}

// mayLackUpdates reports whether Mesos may have yet to resend updates for the tasks of a run.
func (s *state) mayLackUpdates(r *run) bool {
	predatesSubscription := r.rec.CreatedAt < s.mesos.since
	return !s.mesos.subscribed || predatesSubscription && s.now < s.mesos.since+resendTime
}
