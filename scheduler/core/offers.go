package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// How long to hold offers, in ms.
const (
	maxHold  = 30_000 // while there is demand
	holdIdle = 2_000  // after demand has ended
)

// reviveInterval returns the minimum time between REVIVE calls, in ms. REVIVE makes Mesos offer free resources
// immediately, which short runs depend on, but makes it examine all of its agents.
func (o *offers) reviveInterval() int64 { return min(max(10, int64(o.placer.Size())/5), 200) }

// busyReviveInterval replaces a shorter reviveInterval while only short runs are queued, and most of their executors
// are busy, in ms. A REVIVE, its offers and an ACCEPT are expensive for the master, so several runs share them.
const busyReviveInterval = 100

// isReviveDue reports whether to request offers for queued tasks now, and sets a timer if not.
func (o *offers) isReviveDue() bool {
	return o.checkDue(o.revivedAt+o.reviveInterval()) &&
		(!o.placer.AwaitsBusyExecutors() || o.checkDue(o.revivedAt+busyReviveInterval))
}

// refuseSeconds is the filter duration for declined offers. REVIVE clears the filters.
const refuseSeconds = 3600

// enqueue adds a pending task to placement's queue once its backoff is over.
func (o *offers) enqueue(t *task) {
	if t.gone || t.Queued() || t.rec.State != taskPending || t.job.rec.Paused || o.isHeldForReturn(t) {
		return
	}
	if t.rec.NotBefore > o.now {
		o.timers.add(timer{at: t.rec.NotBefore, kind: timerBackoff, task: t})
		return
	}
	s := t.run.workflowTask()
	if s != nil && t.run.rec.Failures > 0 && t.run.parent.isPausing(s.node) {
		t.job.runs.enqueue(t.run, &s.paused)
		return
	}
	if s != nil && t.run.rec.AwaitsSlot {
		t.job.runs.enqueue(t.run, &s.retries)
		o.wakeWorkflow(t.run.parent)
		return
	}
	if t.class.isStateful() {
		o.storage.touch(t.rec.Job)
	}
	o.placer.LimitPatience(t.Class(), t.patientUntil())
	o.placer.Enqueue(t)
}

// patientUntil returns until when a service's task leaves a held agent to its run, or 0. Only an added instance does,
// and not for so long that its deploy would fail.
func (t *task) patientUntil() int64 {
	if t.run != nil || t.rec.Pin != "" || t.isReplacement() {
		return 0
	}
	return t.rec.CreatedAt + t.job.classOf(t.class.version()).spec.Update.Deadline.Millis()/4
}

// isReplacement reports whether a pending task follows another of its instance, with no pause or scale-down in between.
func (t *task) isReplacement() bool {
	s := t.job.slot(t.rec.Instance)
	state := s.state()
	hasRun := state.RanIn != 0 && state.Exit != instance.Paused
	return hasRun || s.launchedOn() != "" || t.rec.Restarts > 0
}

// enqueueJob queues the pending tasks of a job that was resumed.
func (o *offers) enqueueJob(j *job) {
	for r := j.runs.first; r != nil; r = r.next {
		if r.task != nil {
			o.enqueue(r.task)
		}
	}
}

// dequeueJob takes the pending tasks of a paused job out of the queue.
func (o *offers) dequeueJob(j *job) {
	for r := j.runs.first; r != nil; r = r.next {
		if r.task != nil && r.task.rec.State == taskPending {
			o.placer.Dequeue(r.task)
		}
	}
}

// place launches the tasks that fit on the held offers.
func (o *offers) place() {
	if !o.mesos.subscribed || o.inRestoreGrace() {
		o.placer.Skip()
		return
	}
	launches := map[int][]Launch{}
	o.expireExecutors()
	o.launchPulls()
	if !o.beginPass() {
		return // without Skip, so that new offers stay fresh
	}
	if o.placer.Defer == nil {
		o.placer.Defer = o.shouldDefer
	}
	uses := o.placer.Pass(func(t placement.Task, at placement.Place) {
		launches[at.Use] = append(launches[at.Use], o.launch(t.(*task), at))
		t.Record().HeldAgent = nil // launch has made a copy
	})
	o.trace.cluster(Placing)
	if at := o.placer.HoldQuotas(scanBudget); at != 0 {
		o.checkDue(at)
	}
	if at := o.placer.RetryAt(); at != 0 {
		o.checkDue(at)
	}
	if at := o.placer.HoldCapacity(scanBudget); at != 0 {
		o.checkDue(at)
	}
	if len(uses) > 0 {
		o.idleSince = 0 // there was demand in this step
	}
	for i, use := range uses {
		o.call(Accept{Agent: use.Agent, Offers: use.Offers, Launches: launches[i],
			Operations: o.storage.takeOperations(use.Agent)})
	}
	o.dismiss(o.placer.DismissForCapacity())
}

// explain returns the reason why the tasks of a class are pending. placing is their placement class, which may differ
// from cl's in size.
func (o *offers) explain(cl *class, placing *placement.Class) api.PendingReason {
	blocker := ""
	switch {
	case cl.job.rec.Paused:
		blocker = "the job is paused"
	case !o.mesos.subscribed:
		blocker = NotConnected
	case o.inRestoreGrace():
		blocker = "the state was restored from a backup: nothing is launched until Mesos has reported all of its " +
			"tasks, and those that the backup does not know have ended"
	}
	if blocker == "" {
		blocker = cmp.Or(cl.job.siblings.CappedReason(), placing.OverBudgetReason())
	}
	if blocker == "" && o.placer.Claims(placing) > 0 {
		blocker = "waits until tasks of lower priority have stopped for it"
	}
	reason := o.placer.Explain(placing, blocker)
	if blocker != "" && blocker == placing.OverBudgetReason() {
		reason.Diagnosis = placing.DiagnoseBudget()
	}
	if wait := o.launchWaitReason(); wait != "" && blocker == "" && placement.MayFit(reason) {
		reason.Summary = wait
	}
	full := func(r api.Refusal) bool {
		return slices.Contains([]string{"cpus", "memory", "disk", "free-gpus", "ports", "fixed-port", "apart"}, r.Filter)
	}
	if wait := cl.preemptionWait.at(o.now).Describe(); wait != "" {
		reason.Summary += "; the " + wait
	} else if cl.preempts() && o.cfg.PreemptAfter > 0 && slices.ContainsFunc(reason.Refused, full) &&
		o.placer.MayPreempt(placing, o.priority(cl.job, int32(cl.spec.Priority))) {
		reason.Summary += "; tasks with a lower priority may be stopped for it after " +
			formatMillis(o.preemptAfter(cl.job))
	}
	if t := o.tenants.forJob(cl.job); o.exceedsShare(t, 1) {
		reason.Summary += "; " + o.describeShare(t) + ", so its new runs are rejected"
	}
	return reason
}

// explainTask returns the reason why one task is pending.
func (o *offers) explainTask(t *task) string {
	if o.placer.PinOf(t) != "" && o.mesos.subscribed && !o.inRestoreGrace() {
		return o.placer.ExplainPinned(t)
	}
	return o.explain(t.class, t.Class()).Summary
}

// NotConnected is the pending reason while there is no subscription.
const NotConnected = "the scheduler is not connected to a Mesos master"

// hasDemand reports whether offers in a role are useful now. The role is "" for the scheduler's own.
func (o *offers) hasDemand(role string) bool {
	if o.inRestoreGrace() {
		return false
	}
	hasPull := slices.ContainsFunc(o.pulls, func(p pendingPull) bool { return p.role == role })
	expectsTasks := o.deployingIn[role] > 0 || o.rebalanceUntil[role] > o.now
	return expectsTasks || hasPull || o.storage.demand[role] || o.placer.HasDemand(role)
}

// adjustOffers requests offers while there is demand, and declines unused ones, so that other frameworks get them.
func (o *offers) adjustOffers() {
	freed := o.freed
	o.freed, o.needsRevive = false, o.needsRevive || freed
	if !o.mesos.subscribed {
		return
	}
	o.adjustFurtherRoles(freed)
	if !o.hasDemand("") {
		o.adjustIdle()
		return
	}
	o.idleSince = 0
	o.placer.WantsOffers = o.placer.WantsOffers || o.suppressed || freed && o.placer.Queued() > 0
	if (o.placer.WantsOffers || o.hasFreedForOwnRole) && o.isReviveDue() {
		o.placer.WantsOffers, o.suppressed, o.needsRevive, o.revivedAt = false, false, false, o.now
		o.hasFreedForOwnRole = false
		o.call(Revive{})
	}
	o.declineOlderThan(&o.roleOffers, o.holdTime())
}

// adjustIdle suppresses and declines offers once there has been no demand for a while.
func (o *offers) adjustIdle() {
	if o.idleSince == 0 {
		o.idleSince = o.now
	}
	o.placer.WantsOffers = false
	if o.suppressed && !o.placer.IsOffering("") {
		return
	}
	if !o.checkDue(o.idleSince + holdIdle) {
		// An ACCEPT returns the unused rest of an offer. The next run starts immediately on a lingering executor, but
		// only if its agent has made another offer.
		if !o.suppressed && o.needsRevive && o.placer.AwaitsOffer() && o.checkDue(o.revivedAt+o.reviveInterval()) {
			o.needsRevive, o.revivedAt = false, o.now
			o.call(Revive{})
		}
		o.declineOlderThan(&o.roleOffers, o.holdTime()) // intermittent demand must not hold offers forever
		return
	}
	if !o.suppressed {
		o.suppressed = true
		o.call(Suppress{})
	}
	o.declineOlderThan(&o.roleOffers, 0)
}

// holdTime returns how long to hold offers while there is demand. Mesos drops a launch whose offer times out before
// it gets to the ACCEPT, so half of that timeout is left for the master's queue.
func (o *offers) holdTime() int64 {
	if o.mesos.offerTimeout == 0 {
		return maxHold
	}
	return min(maxHold, (o.mesos.offerTimeout+1)/2)
}

// declineOlderThan declines a role's offers of the agents that have had one for longer than hold.
func (o *offers) declineOlderThan(r *roleOffers, hold int64) {
	if hold > 0 && o.now < r.holdUntil {
		o.checkDue(r.holdUntil) // the timer may have fired for something earlier
		return
	}
	ids, oldest := o.placer.ReleaseOffers(r.role, o.now-hold)
	r.holdUntil = 0 // nothing is held: check again when offers come
	if oldest != 0 {
		r.holdUntil = oldest + hold
		o.checkDue(r.holdUntil)
	}
	if len(ids) > 0 {
		decline := Decline{Offers: ids, RefuseSeconds: refuseSeconds}
		if o.isStillThrottled(o.throttledAt) || hold > 0 && hold <= maxHold/2 {
			decline.RefuseSeconds = 0 // pending tasks may fit on them, or Mesos was about to offer them anew
		}
		o.call(decline)
	}
}

// checkDue reports whether the time at has come, and sets a timer if it has not.
func (o *offers) checkDue(at int64) bool {
	if at <= o.now {
		return true
	}
	if o.timer == 0 || at < o.timer {
		o.timer = at
		o.timers.add(timer{at: at, kind: timerOffers})
	}
	return false
}

// countDeploying counts the deploys whose next instances will be pending soon. Core holds
// offers for them.
func (o *offers) countDeploying(j *job) {
	r := j.rollout
	soon := r != nil && !j.rec.Paused && !j.rec.Removing && !j.gone && !r.rec.IsPaused() && !r.rec.PulseMissed &&
		(r.rec.Phase == phaseMoving || r.rec.Phase == phaseRollingBack)
	if j.deploying {
		o.deploying--
		o.deployingIn[j.deployingIn]--
	}
	j.deploying = soon
	if soon {
		j.deployingIn = j.role()
		o.deploying++
		o.deployingIn[j.deployingIn]++
	}
}
