package guarantees

import "slices"

// checkSignal checks a process that is told to stop.
func (w *world) checkSignal(p *process) {
	if p.task != nil && p.task.State.Terminal() { // it was given up while its agent was away
		return
	}
	if p.task != nil && (p.task.serves || w.upstreams[p.task.Id] && !w.mayIgnoreBalancer(p.task)) {
		w.fail(violation{2, "a process is stopped while it gets traffic"})
	}
	if t := p.task; t != nil && t.wasReadyAtStop && w.since(t.leftAt) < w.drainTime {
		w.fail(violation{2, "a process is stopped before the end of stop.drain"})
	}
	if p.task != nil {
		w.checkDefaultDrain(p.task)
	}
}

// holdsInstance reports whether a task serves, or would if it were ready again.
func (w *world) holdsInstance(t *task) bool {
	isCurrent := t.hasServed && t.version == w.instances[t.Instance].lastServed
	return t.serves || isCurrent && t.process.isRunning()
}

func (w *world) isWorthKeeping(t *task) bool { return w.holdsInstance(t) && !t.isStopping() }

// isStoppedFirst reports whether this step voluntarily stops a task before its replacement is ready.
func (w *world) isStoppedFirst(t *task) bool {
	if !t.isStopping() || t.wasStopping || !w.holdsInstance(t) {
		return false
	}
	isForced := !w.wants(t.Instance) || t.agent.isTaken || t.isKilled || w.isOverdue(t.agent)
	return !isForced && !w.hasTask(t.Instance, w.isWorthKeeping)
}

func (w *world) checkStop(t *task) {
	isDrained := t.process.agent.isDrained
	isReplacement := func(o *task) bool { return t.wasDrained && o.version == t.version && o.isPlaced() }
	isUpdated := w.rollout != nil && (t.isStoppedFor(w.latest()) || t.isStoppedForReturn())
	isMoved := isDrained || t.mustRestart || w.hasTask(t.Instance, isReplacement) // a move can outlast its drain
	w.checkStopInOutage(t)
	w.checkOnlyInstance(t)
	if w.service.isPerAgent && isMoved {
		w.checkRestartBatch(t)
		return
	}
	waitsForMachine := w.service.hasVolumes && isDrained
	canStart := w.hasCapacity(t.Instance) || w.hasTask(t.Instance, (*task).isPlaced)
	if !canStart && !waitsForMachine {
		w.fail(violation{2, "a task is stopped although its replacement has no capacity"})
	}
	if !isMoved && w.isTooLarge(w.target()) {
		w.fail(violation{2, "a task is stopped for a version that fits nowhere"})
	}
	if w.isGivenUpByRollback(t) {
		return
	}
	w.checkNeedToStopFirst(t)
	required := w.availability
	isBatch := !isMoved && !w.phase.isBlueGreen // a switch of sets needs only the availability
	if required == 0 || isBatch {
		limit := w.maxUnavailable()
		if isBatch || isUpdated || w.rollout != nil && t.version != w.target() {
			limit = w.maxUnavailableInBatch() + max(w.toleratedInstances()+w.downInLaterSteps(t), w.downBeforeRollback())
		}
		required = max(required, w.size()-limit-w.starvedInstances())
	}
	restartsInPlace := t.mustRestart || t.Successor != 0 // the drain then decides about the next task
	if waitsForMachine && !restartsInPlace {             // which may take hours
		required = max(required, 1)
	}
	required -= w.instancesWith((*task).isJustPreempted) // which may have been decided after this stop

	// The other set need not be better than what a drain has left of this one.
	if w.phase.isBlueGreen {
		isJustEvicted := func(o *task) bool { return o.wasServing && o.isStopping() && w.isOverdue(o.agent) }
		required -= w.instancesWith(isJustEvicted)
	}
	if t.wasServing && t.process.passesCheck() {
		if w.instancesWith(w.seemsAvailable) < required {
			w.fail(violation{2, "a serving task is stopped below the availability"})
		}
		return
	}
	isOnlyDrained := isDrained && !t.mustRestart && w.rollout == nil
	if isOnlyDrained && w.instancesWith((*task).isServing) < required {
		w.fail(violation{2, "a drain counts unready instances as available"})
	}
	if t.mustRestart && !t.wasServing && w.since(t.leftAt) >= unreadyGrace {
		required = min(required, w.size()-1)
	}
	mayRecover := func(o *task) bool {
		isDisconnected := o.hasServed && !o.hasProcess() && o.isActive() && !o.isUnreachable()
		return w.isWorthKeeping(o) || isDisconnected
	}
	if w.instancesWith(mayRecover) < required {
		w.fail(violation{2, "an unready task that has served is stopped below the availability"})
	}
}

// downInLaterSteps counts the instances of a per-agent service that are down by themselves, and whose turn comes
// after that of a task. A rollback goes in reverse.
func (w *world) downInLaterSteps(t *task) (n int) {
	if !w.service.isPerAgent || (w.batchSize == maxInstances && w.canaryStep(w.rollout) == nil) {
		return 0
	}
	for i := range w.wanted {
		isLater := i > t.Instance
		if w.latest().isUndone {
			isLater = i < t.Instance || !w.latest().reached[i]
		}
		hasMadeWay := w.instances[i].madeWayFor == w.target() && (w.latest().reached[i] || w.latest().isUndone)
		makesWay := func(o *task) bool { return o.wasServing && w.isStoppedFirst(o) }
		isDownForDeploy := hasMadeWay || w.hasTask(i, makesWay)
		if isLater && !w.isServed(i) && !isDownForDeploy {
			n++
		}
	}
	return n
}

// seemsAvailable reports whether a task serves, as far as Mesos has told Perigee.
func (w *world) seemsAvailable(t *task) bool {
	return t.isAvailable() || t.serves && w.pingTimeout == quickPingTimeout
}

// checkNeedToStopFirst checks that a serving task goes before its replacement only if they cannot overlap.
func (w *world) checkNeedToStopFirst(t *task) {
	if !t.wasServing || !t.process.passesCheck() || w.stopsFirst() || w.phase.isBlueGreen {
		return
	}
	isSpare := func(a *agent) bool {
		hasBeenOffered := w.since(a.repairedAt) > quietTime
		isInUse := slices.ContainsFunc(w.tasks, func(o *task) bool { return o.agent == a })
		return a.isUsable() && hasBeenOffered && !isInUse
	}
	awaitsProcess := func(o *task) bool { return o.process == nil }
	if !w.hasTask(t.Instance, awaitsProcess) || count(w.agents, isSpare) > count(w.tasks, (*task).isPending) {
		w.fail(violation{2, "a serving task is stopped first although both tasks have room"})
	}
	if t.version != w.target() && !t.isMarked() && w.latest().failures[t.Instance] > 0 && w.isBad(w.target()) {
		w.fail(violation{2, "a task makes room for a version that has only ever crashed"})
	}
}

// checkCause checks that something has asked for the stop of a task that has served.
func (w *world) checkCause(t *task) {
	if !t.hasServed || t.isMarked() || t.isKilled || t.agent.isTaken || !w.wants(t.Instance) {
		return
	}
	isReplaced := w.hasTask(t.Instance, func(o *task) bool { return o.serves && o.Deploy != t.Deploy })
	isRedeployed := w.rollout != nil && !w.latest().isInPlace() && t.Deploy != w.job.Deploy
	isOutdated := t.version != w.target() && (w.rollout != nil || w.phase.isBlueGreen || !t.wasServing)
	isOtherSet := t.Deploy != w.job.Deploy || t.version != w.instances[t.Instance].lastServed
	isOldSet := w.phase.isBlueGreen && isOtherSet && !t.wasServing
	if !isReplaced && !isRedeployed && !isOutdated && !isOldSet && !w.hasMissedReturn(t) && !w.isCrashing(t) {
		w.fail(violation{2, "a task is stopped without a cause"})
	}
}

// checkInterruptedRestart checks the stop of a task that was about to bring its instance back.
func (w *world) checkInterruptedRestart(t *task) {
	isInterrupted := !t.hasServed && w.isSound(t) && t.isStoppedFor(w.latest()) && !w.isServed(t.Instance)
	isAbandoned := func(o *task) bool { return o.hasServed && w.isGivenUpByRollback(o) }
	if isInterrupted && !w.stopsFirst() && w.maxUnavailable() == 0 && !w.hasTask(t.Instance, isAbandoned) {
		w.fail(violation{2, "a deploy stops a restarting task despite max_unavailable: 0"})
	}
}
