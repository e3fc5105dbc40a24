package guarantees

import (
	"cmp"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// checkStart checks a task that has just been created.
func (w *world) checkStart(t *task) {
	for _, o := range w.tasks {
		if o.Instance == t.Instance && o != t {
			w.checkPredecessor(t, o)
		}
	}
	w.checkSurge(t)
	w.checkRollbackOrder(t)
	w.checkAddedInRollback(t)
	if v := w.expectedVersion(t); v != noVersion && t.version != v {
		w.fail(violation{1, "an instance starts on the wrong version"})
	}
}

// expectedVersion returns the version for the only task of an instance, or noVersion if several would be right.
func (w *world) expectedVersion(t *task) version {
	d, in := w.latest(), w.instances[t.Instance]
	if w.phase.isBlueGreen || w.hasTask(t.Instance, func(o *task) bool { return o != t && o.isActive() }) {
		return noVersion
	}
	last := cmp.Or(find(w.tasks, func(o *task) bool { return o.Instance == t.Instance && o != t }), in.lastEnded)
	if last != nil && w.service.isPerAgent && last.Pin != t.Pin { // another agent had the number
		return noVersion
	}
	if last != nil && last.isMarked() {
		if last.wasReplaced { // it only drains, and its replacement has ended
			return noVersion
		}
		isRestarted := last.mustRestart && last.hasServed && last.isStopping() && !last.isKilled && !in.isResuming
		isForced := isRestarted && (last.agent.isTaken || w.isOverdue(last.agent))
		if isRestarted && d.State == failed && last.StopAt > d.EndedAt && !in.isAdded && !isForced {
			return last.version
		}
		return noVersion
	}
	isRestarting := in.wasMoved && in.madeWayFor != noVersion && last != nil && last.version == in.lastServed
	switch {
	case d.isComplete() && isRestarting && t.version == last.version: // a restart keeps the version until it serves
		return last.version
	case d.isComplete():
		return w.target()
	case w.isStoppedByFailure(d) && w.service.hasVolumes && !d.reached[t.Instance] && t.version == in.lastLaunched:
		return t.version // that has opened its volumes, even if it has never served
	case w.isStoppedByFailure(d) && in.madeWayFor == d.version && !in.wasMoved:
		return d.version
	case w.isStoppedByFailure(d) && !d.reached[t.Instance], w.isStoppedByFailure(d) && in.lastServed == d.version:
		return in.lastServed
	case d.hasLeftInstances() && !w.service.hasVolumes:
		if hasMoved := in.madeWayFor == w.target() || in.returnedTo == w.target(); hasMoved || in.isAdded {
			return noVersion
		}
		if d.isRollback() && d.reached[t.Instance] && in.lastEnded != nil && in.lastEnded.version == d.version {
			return noVersion // it may have had no other task
		}
		if !d.isRollback() && in.lastServed < w.target() { // a successful deploy had left it behind
			return noVersion
		}
		return in.lastServed
	case d.State == rollingBack && last != nil && last.hasServed && in.lastLaunched == last.version:
		return w.target()
	}
	return noVersion
}

// checkPredecessor checks a new task against another one of its instance.
func (w *world) checkPredecessor(t, old *task) {
	hadRollout := w.rollout != nil || w.latest().isRollingBack() // a step may start a task, and then end the rollback
	mayMixDeploys := hadRollout || w.latest().hasLeftInstances()
	isRestart := old.version == t.version && (old.Deploy == t.Deploy || !mayMixDeploys)
	hasThird := w.hasTask(t.Instance, func(o *task) bool { return o != t && o != old })
	isLone := !old.hasOverlapped && !hasThird && (old.wasAlone || !old.wasStopping)
	isOtherSet := w.phase.isBlueGreen && !isRestart
	isEnding := old.isLaunched() && (old.wasStopping || old.isKilled) && !isOtherSet
	wasServed := w.hasTask(t.Instance, func(o *task) bool { return o != old && o.process != nil && !o.wasStopping })
	if isEnding && !wasServed && (w.neverReplaces() || w.service.isPerAgent) {
		w.fail(violation{2, "a task starts before an exclusive one has ended"})
	}
	if isEnding && old.hasProcess() && isLone && !old.isCutOff() { // nobody could see that one end
		w.fail(violation{2, "a task starts before the only task of its instance has ended"})
	}
	if !isRestart {
		return
	}
	if old.isUnreachable() && w.neverReplaces() && !old.wasReplaced {
		w.fail(violation{2, "an unreachable task is replaced despite unreachable.never"})
	}
	if old.isActive() && !old.isMarked() {
		w.fail(violation{1, "an instance gets a second task without a cause"})
	}
	isEarlyCrash := old.hasCrashed() && old.process != nil &&
		w.since(old.process.launchedAt) < time.Duration(api.DefaultRestartReset)
	if isEarlyCrash && time.UnixMilli(t.NotBefore).Sub(w.now) < w.restartDelay {
		w.fail(violation{1, "a task restarts without its backoff"})
	}
}

// checkLaunch checks a task whose process is about to start.
func (w *world) checkLaunch(t *task) {
	conflicts := func(o *task) bool {
		mayRun := o.hasProcess() || o.isCutOff()
		return o != t && mayRun && (w.forbidsOverlap(o.version) || w.forbidsOverlap(t.version))
	}
	if w.hasTask(t.Instance, conflicts) {
		w.fail(violation{2, "two tasks of an instance overlap despite stop_first"})
	}
	if w.deploys[t.Deploy-1].AwaitsBefore() {
		w.fail(violation{1, "a version starts before its update.before has succeeded"})
	}
	isDowngrade := w.service.hasVolumes && t.version < w.instances[t.Instance].floor
	isReturned := w.instances[t.Instance].returnedTo == t.version
	isRequested := t.isRequested || isReturned || w.rollout != nil && t.version == w.target()
	if isDowngrade && !isRequested {
		w.fail(violation{1, "an older version opens a volume outside a deploy or rollback"})
	}
}

// checkSurge checks a new task that a deploy or rollback puts beside an old one. With volumes, it only reserves.
func (w *world) checkSurge(t *task) {
	isFirstAttempt := w.latest().isUndone || !w.latest().reached[t.Instance]
	if w.rollout == nil || w.phase.isBlueGreen || w.service.hasVolumes || !isFirstAttempt || !w.isSurging(t) {
		return
	}
	if w.instancesWith(w.isSurging) > w.maxSurge() {
		w.fail(violation{2, "a deploy exceeds its surge"})
	}
}

// isSurging reports whether a task counts against update.surge.
func (w *world) isSurging(t *task) bool {
	isOld := func(o *task) bool {
		isRedeployed := isDeploying(w) && w.latest().owns(t) && !w.latest().owns(o)
		isSkipped := w.service.isPerAgent && o.isUnreachable()
		return (o.version != t.version || isRedeployed) && o.isActive() && !isSkipped
	}
	return t.version == w.target() && t.isActive() && w.hasTask(t.Instance, isOld) && !w.isTolerated(t.Instance)
}
