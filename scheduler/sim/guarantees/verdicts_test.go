package guarantees

import (
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// checkVerdict checks the new state of a deploy. previous is the rollout before this step.
func (w *world) checkVerdict(d *deploy, previous *record.Rollout) {
	switch {
	case d.State == succeeded:
		w.checkSuccess(d)
	case d.State == superseded, w.isUndoing:
	case d.was == inProgress:
		w.checkFailure(d, previous)
	case d.was == rollingBack && d.State == failed && !d.AwaitsBefore() && !d.mayHaveSkipped && !w.mayTimeOut(d):
		w.fail(violation{5, "a rollback fails through no fault of its version"})
	}
	isBack := d.State == rolledBack || d.State == cancelled && d.isUndone
	if isBack {
		w.checkRolledBack(d)
	}
	if isBack || d.State == succeeded && d.isRollback() {
		w.checkTrafficMoved()
	}
}

func (w *world) checkSuccess(d *deploy) {
	if w.job.Paused || w.size() == 0 {
		return
	}
	if w.isBad(d.version) && !d.isInPlace() {
		w.fail(violation{6, "a deploy of a bad version succeeds"})
	}
	if w.awaitedInstances(d.version, d.isInPlace()) > 0 {
		w.fail(violation{6, "a deploy succeeds although an instance does not run it"})
	}
	namesHost := strings.Contains(d.Reason, "host")
	if w.instancesWith(runs(d.version)) < w.size() && !strings.Contains(d.Reason, "instance") && !namesHost {
		w.fail(violation{6, "a deploy does not name the instances that it has not waited for"})
	}
}

func (w *world) checkFailurePause(previous *record.Rollout) {
	if w.rollout.IsPaused() && !previous.IsPaused() && w.rollout.IsPausedByFailure() {
		w.checkFailure(w.latest(), previous)
	}
}

// checkFailure checks that a deploy has a reason to fail, and follows update.on_failure.
func (w *world) checkFailure(d *deploy, previous *record.Rollout) {
	isCanary := w.canaryStep(previous) != nil
	needsOne := isCanary || d.isRollback() || w.failedInstances() >= w.size()
	hasTooManyFailures := w.failedInstances() > w.tolerated || needsOne && w.failedInstances() > 0
	hasTooManyFailures = hasTooManyFailures || d.mayHaveSkipped
	hasRoom := func(i uint32) bool { return w.isServed(i) || w.hasCapacity(i) }
	hasOnlyFullAgents := w.service.isPerAgent && d.isRollback() && count(slices.Collect(w.wanted), hasRoom) == 0
	hasTooManyFailures = hasTooManyFailures || hasOnlyFullAgents
	if !hasTooManyFailures && !w.exceedsStepFailures(previous) && !w.mayFail[d.version] && !w.mayTimeOut(d) {
		w.fail(violation{4, "a deploy fails through no fault of its version"})
	}
	var onFailure any
	if d.isBounce() || d.isRollback() {
		onFailure = "stop"
	} else if d.version == secondVersion {
		onFailure = w.phase.update["on_failure"]
	}
	if onFailure == nil && d.keepsData {
		onFailure = "stop"
	}
	isFollowed := (onFailure == "pause") == (d.State == inProgress) && (onFailure == nil) == d.isUndone
	if !isFollowed && !d.AwaitsBefore() {
		w.fail(violation{5, "a failed deploy does not follow update.on_failure"})
	}
}

// isGivenUp reports whether an instance has used up its retries in the deploy in progress.
func (w *world) isGivenUp(instance uint32) bool {
	d := w.latest()
	return d.was == inProgress && d.failures[instance] > w.retries
}

// failedInstances counts the instances that count against update.failures.
func (w *world) failedInstances() int {
	n := w.latest().lostAgents
	for i := range uint32(maxInstances) { // a rollback may have removed it already
		if w.isGivenUp(i) {
			n++
		}
	}
	return n
}

// isTolerated reports whether a deploy may go on without an instance, given enough update.failures.
func (w *world) isTolerated(instance uint32) bool {
	home := w.instances[instance].home
	isSkipped := w.service.isPerAgent && home != nil && !home.isUsable()
	return w.isGivenUp(instance) || isSkipped
}

// toleratedInstances counts the instances that are down, and that a deploy goes on without.
func (w *world) toleratedInstances() (n int) {
	for i := range w.wanted {
		if w.isTolerated(i) && !w.hasTask(i, (*task).isAvailable) {
			n++
		}
	}
	return min(n, w.tolerated)
}

// mayTimeOut reports whether the deadline may end a deploy or its rollback.
func (w *world) mayTimeOut(d *deploy) bool {
	return w.since(w.obstructedAt) < w.deadline && w.since(d.progressAt) >= w.deadline
}

// isObstructed reports whether a deploy or rollback waits for something that its deadline applies to.
func (w *world) isObstructed() bool {
	if phase := w.rollout.GetPhase(); phase == atGate || phase == migrating || !w.isHealthy(w.target()) {
		return true
	}
	isEvicted := func(a *agent) bool { return w.service.hasVolumes && w.isReserved(a) && a.hold.DrainedAt != 0 }
	isWithheld := func(a *agent) bool { return a.isTaken || a.isDrained && !isEvicted(a) }
	isUpdated := func(t *task) bool { return t.isAvailable() && t.version == w.target() }
	holdsUp := func(t *task) bool { return w.awaitsAgent(t) && !w.hasTask(t.Instance, isUpdated) }
	awaitsAgents := slices.ContainsFunc(w.tasks, holdsUp) || slices.ContainsFunc(w.agents, isEvicted)
	awaitsOnlyAgents := awaitsAgents && !slices.ContainsFunc(w.agents, isWithheld)
	fitsOnReturn := w.minAvailable() < w.size() && len(w.agents) >= w.agentsToDeploy(w.size())
	if awaitsOnlyAgents && !w.service.isPerAgent && fitsOnReturn {
		return false
	}
	return !w.deployFits() || count(w.agents, (*agent).isUsable) < w.agentsToDeploy(w.size())
}

// overdueFailure reports a deploy that goes on with more failures than it tolerates.
func (w *world) overdueFailure() *violation {
	runsNothing := w.job.Paused || w.size() == 0
	if !isDeploying(w) || isSuspended(w.rollout) || runsNothing || w.latest().isInPlace() {
		return nil
	}
	if w.latest().mustFail && isHeld(w) {
		return &violation{6, "a deploy goes on although its canary has failed a check"}
	}
	givenUp := count(slices.Collect(w.wanted), w.isGivenUp)
	if givenUp > w.tolerated && !w.latest().isRollback() || w.rollout.Step == 0 && w.exceedsStepFailures(w.rollout) {
		return &violation{6, "a deploy goes on beyond update.failures"}
	}
	hasRetries := func(t *task) bool {
		canStart := t.isPlaced() || w.hasSpareCapacity(t.Instance)
		keepsOldBackoff := w.latest().failuresOfGone > 0 && t.NotBefore > w.now.UnixMilli() // its agent has returned
		canStart = canStart && !keepsOldBackoff
		return w.latest().owns(t) && w.isCrashing(t) && canStart && !w.isGivenUp(t.Instance) &&
			!w.mayWait(t.Instance)
	}
	if w.instancesWith(hasRetries) > 0 {
		return &violation{6, "a deploy reaches no verdict on an instance that keeps failing"}
	}
	return nil
}

// checkScaling checks the verdict on a spec that needed no deploy.
func (w *world) checkScaling() {
	v := w.recounted
	state := w.job.Scaling.GetState()
	if state == succeeded && !w.runsEverywhere(v) {
		w.fail(violation{6, "a change of the count succeeds although an instance does not run its spec"})
	}
	isWithdrawn := v != w.file.version || w.isUndoing || w.latest().isUndone
	sharesVerdict := w.latest().State == failed && w.latest().version == v // checkFailure has judged that
	mayFail := w.mayFail[v] || isWithdrawn || sharesVerdict || w.mayTimeOut(w.latest())
	if state == failed && w.isHealthy(v) && !mayFail {
		w.fail(violation{4, "a change of the count fails through no fault of its version"})
	}
}

// runsEverywhere reports whether a spec that needed no deploy has no instance left to wait for.
func (w *world) runsEverywhere(v version) bool { return w.awaitedInstances(v, true) == 0 }

func runs(v version) func(*task) bool {
	return func(t *task) bool { return t.version == v && t.ReadyAt != 0 && (t.isPlaced() || t.isJustPreempted()) }
}

// awaitedInstances counts the instances that neither run a version, as far as Perigee can know, nor are excused.
func (w *world) awaitedInstances(v version, replacesNoTask bool) (n int) {
	spare := w.tolerated
	for i := range w.wanted {
		in := &w.instances[i]
		isStarved := !w.isServed(i) && (!w.hasSpareCapacity(i) || w.isStarved(i))
		if w.hasTask(i, runs(v)) || replacesNoTask && w.isUntouchedBySpec(i) || isStarved && w.isOptional(i) {
			continue
		}
		lacksAgent := !w.hasCapacity(i) || in.home != nil && w.since(in.home.repairedAt) < quietTime
		if w.service.isPerAgent && w.latest().isRollback() && !w.isServed(i) && lacksAgent {
			continue
		}
		awaitsOffer := w.service.isPerAgent && in.home != nil && w.since(in.home.repairedAt) < time.Second
		isSkipped := w.latest().isRollback() && w.mayHaveSkipped(w.latest()) && !w.isServed(i)
		if spare > 0 && (w.isTolerated(i) || awaitsOffer || isSkipped || replacesNoTask && in.crashes[v] > 0) {
			spare--
		} else {
			n++
		}
	}
	return n
}

// isUntouchedBySpec reports whether an instance has been ready, or exists only for a new agent or a temporary scale.
func (w *world) isUntouchedBySpec(i uint32) bool {
	isTemporary := w.scale != nil && int(i) >= w.file.instances
	return w.instances[i].readyOn != noVersion || isTemporary || w.service.isPerAgent
}
