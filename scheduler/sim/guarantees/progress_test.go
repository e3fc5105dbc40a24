package guarantees

import (
	"cmp"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
)

const (
	// quietTime is how long no task must change for the service to be at rest. It exceeds outageTime.
	quietTime = 12 * time.Second
	// progressTimeout is how long a service at rest may owe something that the guarantees promise at once.
	progressTimeout = 45 * time.Second
)

// settle lets the service come to rest, and checks that Perigee has done all that it can.
func (w *world) settle() {
	w.await(w.stall)
	if w.scale != nil && !w.now.Before(w.scale.until) {
		w.scale = nil
	}
	w.traceState()
}

// await runs until the service is at rest and the check passes.
func (w *world) await(check func() *violation) {
	began := w.now
	w.changedAt = began
	isUpdated := func(t *task) bool { return t.serves && t.version == w.target() }
	mostUpdated := w.instancesWith(isUpdated)
	for w.since(began) < w.deadline/2 {
		w.run(quietTime / 2)
		// Each broken instance may hold up a deploy for a quarter of its deadline.
		if n := w.instancesWith(isUpdated); n > mostUpdated {
			mostUpdated, began = n, w.now
		}
		if w.since(w.changedAt) < quietTime || slices.ContainsFunc(w.tasks, w.isInDefaultDrain) {
			continue
		}
		v := check()
		if v == nil {
			return
		}
		if w.since(w.changedAt) > w.timeoutFor(v) {
			w.fail(*v)
		}
	}
	w.fail(violation{1, "tasks start and stop without end"})
}

func (w *world) timeoutFor(v *violation) time.Duration {
	followsUnfinished := hasHistory(w) && w.deploys[len(w.deploys)-2].isUnfinishedMove()
	isBroken := func(t *task) bool {
		in := w.instances[t.Instance]
		isOwnVersion := t.version == in.readyOn || in.isAdded && t.version == w.lastSuccessful()
		isLeftOver := followsUnfinished && !isOwnVersion && t.CreatedAt < w.latest().CreatedAt
		return t.failsCheck() && !isLeftOver && !t.hasServed
	}
	if v.guarantee == 4 && slices.ContainsFunc(w.tasks, isBroken) {
		return w.deadline/4 + progressTimeout
	}
	// During skip-health, an unready replacement gets the same time to start.
	hasGrace := func(t *task) bool { return t.failsCheck() && (w.isWorthKeeping(t) || w.skipsHealth()) }
	if slices.ContainsFunc(w.tasks, hasGrace) {
		return unreadyGrace + progressTimeout
	}
	return progressTimeout
}

// stall returns something that Perigee has yet to do, or nil.
func (w *world) stall() *violation {
	v := w.overdueScale()
	for i := range w.wanted {
		v = cmp.Or(v, w.missingTask(i), w.missingInNewSet(i), w.starvedByOldSet(i), w.starvedByDeploy(i))
	}
	for _, t := range w.tasks {
		v = cmp.Or(v, w.overdueReplacement(t), w.stalledRescue(t), w.needlessReplacement(t))
		if t.isRunning() && !w.standsIn(t) {
			v = cmp.Or(v, w.wrongReadiness(t), w.stalledMove(t), w.leftover(t))
		}
	}
	return cmp.Or(v, w.stalledDeploy(), w.stalledRollback(), w.stalledDrain(), w.idleStep(),
		w.overdueFailure(), w.wrongUpstreams())
}

// isTrying reports whether only a task's own defect keeps it from being ready.
func (w *world) isTrying(t *task) bool { return t.failsCheck() || w.isCrashing(t) }

func (w *world) missingTask(i uint32) *violation {
	if w.isServed(i) || !w.hasSpareCapacity(i) || w.mayWait(i) {
		return nil
	}
	in := w.instances[i]
	hasLostSet := w.phase.isBlueGreen && w.latest().isRollingBack() && w.instancesWith((*task).isServing) == 0
	isVacated := in.madeWayFor != noVersion || in.isAdded || w.latest().beganPaused || hasLostSet
	awaitsMigration := w.latest().beganPaused && w.rollout.GetPhase() == migrating
	isCrashLooping := in.crashes[in.lastServed] > 1
	if w.awaitsItsStep(i) || awaitsMigration {
		return nil
	}
	hasRightTask := w.hasTask(i, func(t *task) bool {
		wasBroken := isCrashLooping || in.starvedFor == t.version
		mayMove := isVacated || wasBroken || w.stopsFirst() || w.isLeftBehind(i) || w.latest().isComplete()
		takesOver := t.version == w.target() && mayMove
		fallsBack := t.version == w.lastSuccessful() && (isVacated || w.isLeftBehind(i) || t.version == in.returnedTo)
		keepsVolumes := w.service.hasVolumes && t.version == in.lastLaunched
		hasNoAlternative := w.latest().beganPaused && w.isTooLarge(t.version)
		isRightVersion := t.version == in.lastServed || takesOver || fallsBack || keepsVolumes
		return hasNoAlternative || isRightVersion && w.isTrying(t)
	})
	if hasRightTask {
		return nil
	}
	if in.isAdded {
		return &violation{1, "an added instance gets no task of the version that should serve it"}
	}
	return &violation{1, "an instance has no task of the version that should serve it"}
}

// isLeftBehind reports whether a deploy has succeeded, or a rollback has ended, without an instance.
func (w *world) isLeftBehind(i uint32) bool {
	served := w.instances[i].lastServed
	hasFailedRollback := slices.ContainsFunc(w.deploys, func(d *deploy) bool {
		isUndone := d.version == served || d.version > served && served != w.lastSuccessful()
		return d.isUndone && d.State == failed && isUndone || d.isStoppedRollback()
	})
	wasSkipped := w.latest().State == succeeded && served != w.lastSuccessful()
	return served < w.lastSuccessful() || wasSkipped || hasFailedRollback
}

// awaitsItsStep reports whether an instance was added by the deploy in progress, whose progress is checked separately.
func (w *world) awaitsItsStep(i uint32) bool { return w.instances[i].isAddedByDeploy && isDeploying(w) }

func (w *world) missingInNewSet(i uint32) *violation {
	if !w.phase.isBlueGreen || w.rollout.GetPhase() != moving || !w.hasSpareCapacity(i) || w.mayWait(i) {
		return nil
	}
	if w.hasTask(i, func(t *task) bool { return t.version == w.target() && (t.isRunning() || w.isTrying(t)) }) {
		return nil
	}
	return &violation{1, "the new set of a blue-green deploy lacks a task"}
}

func (w *world) wrongReadiness(t *task) *violation {
	isInNewSet := w.phase.isBlueGreen && w.deploys[t.Deploy-1].State == inProgress
	isKept := w.rollout.GetPhase() == keeping && t.Deploy < w.rollout.Deploy
	shouldServe := t.version == w.instances[t.Instance].lastServed && !isInNewSet && !isKept
	switch {
	case w.isCrashing(t), w.awaitsItsStep(t.Instance):
		return nil
	case w.skipsHealth() && !t.Ready && !t.Proven:
		return &violation{7, "a task is unready during skip-health"}
	case !w.skipsHealth() && t.serves && t.failsCheck():
		return &violation{7, "a task that fails its check serves without skip-health"}
	case t.process.passesCheck() && shouldServe && !w.isServed(t.Instance):
		return &violation{1, "a ready task of the right version gets no traffic"}
	}
	return nil
}

func (w *world) leftover(t *task) *violation {
	isKept := w.rollout.GetPhase() == keeping && t.version == w.deploys[w.rollout.Back-1].version
	switch {
	case !w.wants(t.Instance):
		return &violation{1, "a task outlives its instance"}
	case w.isAbandoned(t) && !isKept:
		return &violation{5, "a task of an abandoned version keeps running"}
	case t.serves && w.hasTask(t.Instance, func(o *task) bool { return o != t && o.serves }):
		return &violation{1, "two tasks keep serving one instance"}
	}
	return nil
}

func (w *world) stalledDeploy() *violation {
	lowersCount := w.latest().sizeBefore > w.file.instances
	holdsUp := func(t *task) bool {
		mayBeItsSurplus := lowersCount && t.isCutOff() && !w.job.HasInstance(t.Instance)
		return w.isInTheWay(t) || w.awaitsReturn(t.Instance) || mayBeItsSurplus
	}
	mayWait := isSuspended(w.rollout) || w.job.Paused || slices.ContainsFunc(w.tasks, holdsUp)
	if w.rollout == nil || mayWait || !w.isTolerable(w.target()) || !w.deployFits() {
		return nil
	}
	lacksRoom := func(t *task) bool {
		return w.isCrashing(t) && t.isPending() && w.isServed(t.Instance) && !w.hasSpareCapacity(t.Instance)
	}
	if slices.ContainsFunc(w.tasks, lacksRoom) { // no task makes way for one that has crashed
		return nil
	}
	if slices.ContainsFunc(w.tasks, w.isStuckReplacement) && !slices.ContainsFunc(w.agents, w.isFree) {
		return nil
	}
	if !w.isHealthy(w.target()) && slices.ContainsFunc(w.tasks, w.standsIn) { // no success while a surplus task serves
		return nil
	}
	awaitsRetry := func(t *task) bool {
		return w.latest().owns(t) && w.isCrashing(t) && t.NotBefore > w.now.UnixMilli() && !w.isGivenUp(t.Instance)
	}
	isDone := func(t *task) bool { return w.latest().owns(t) && t.serves || awaitsRetry(t) }
	if isDeploying(w) && slices.ContainsFunc(w.tasks, awaitsRetry) &&
		w.instancesWith(isDone) >= w.stepEnd(w.rollout.Step) {
		return nil
	}
	if w.latest().State == rollingBack && w.isHealthy(w.target()) {
		return &violation{5, "a rollback to a healthy version stalls"}
	}
	mayHold := w.latest().version == secondVersion && (isHeld(w) || w.rollout.Phase == migrating) &&
		w.rollout.Step >= w.latest().promoted
	if isDeploying(w) && !mayHold {
		return &violation{4, "a deploy of a healthy version stalls"}
	}
	return nil
}

func (w *world) wrongUpstreams() *violation {
	if !w.service.isBalanced {
		return nil
	}
	tasks := slices.Concat(w.tasks, w.presumedLost)
	isEndpoint := func(t *task) bool { return w.routeOf(t).IsEndpoint }
	isMissing := func(t *task) bool { return isEndpoint(t) && !w.upstreams[t.Id] }
	if slices.ContainsFunc(tasks, isMissing) {
		return &violation{1, "the load balancer lacks an endpoint"}
	}
	if len(w.upstreams) > count(tasks, isEndpoint) {
		return &violation{5, "the load balancer keeps an upstream that is no endpoint"}
	}
	return nil
}

func (w *world) overdueScale() *violation {
	if w.scale == nil || w.now.Before(w.scale.until) {
		return nil
	}
	// An autoscaled service keeps its size until the autoscaler decides.
	inSpec := must(api.ParseSpec(w.deploys[w.job.Deploy-1].Spec)).InitialInstances()
	isRestored := func(d *deploy) bool {
		isEarlier := d.EndedAt != 0 && d.EndedAt < w.scale.until.Add(-overrideTime).UnixMilli()
		return d.isUndone && !isEarlier && d.sizeBefore == w.size()
	}
	isReverted := w.service.isAutoscaled || slices.ContainsFunc(w.deploys, isRestored) ||
		slices.Contains([]int{w.scale.from, w.file.instances, inSpec}, w.size())
	if isReverted && w.job.TimedScale() == nil {
		return nil
	}
	return &violation{7, "scale --for outlasts its time"}
}
