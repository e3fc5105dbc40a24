package guarantees

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// canarySteps is the number of steps of a canary deploy. Each adds one instance, and has the same conditions.
const canarySteps = 2

// stepFailures is checks.failures of the manual step.
const stepFailures = 1

// canaryStep returns the step that a rollout of the latest deploy is in, or nil if that is only a batch.
func (w *world) canaryStep(r *record.Rollout) fields {
	if !w.isCanary() || r == nil || r.Step >= canarySteps {
		return nil
	}
	return w.phase.update["steps"].([]fields)[r.Step]
}

func (w *world) isCanary() bool {
	d := w.latest()
	skipsSteps := d.beganPaused || d.isInPlace() || d.isBounce()
	return w.phase.update["steps"] != nil && d.version == secondVersion && !skipsSteps
}

// stepEnd returns how many instances have moved after a step of the latest deploy.
func (w *world) stepEnd(step uint32) int {
	if d := w.latest(); d.From == 0 || d.beganPaused || d.isInPlace() || w.phase.isBlueGreen {
		return w.size()
	}
	steps, single := int(step)+1, 0
	if w.isCanary() {
		single = min(steps, canarySteps)
	} else if w.latest().isBounce() {
		single = steps
	}
	return min(single+(steps-single)*w.batchSize, w.size())
}

func (w *world) isInStep(instance uint32) bool {
	return instance < w.job.InstanceAt(w.stepEnd(w.rollout.Step))
}

// isReaching reports whether the start or stop of a task is the first that a deploy does to its instance.
func (w *world) isReaching(t *task) bool {
	d := w.latest()
	if d.State != inProgress || d.reached[t.Instance] {
		return false
	}
	makesWay := w.isStoppedFirst(t) && !t.isMarked()
	isReplaced := t.isStopping() && !t.wasStopping && t.isStoppedFor(d)
	return d.owns(t) || makesWay || isReplaced
}

// checkReach checks that a deploy may go on to a task's instance.
func (w *world) checkReach(t *task, previous *record.Rollout) {
	d, in := w.latest(), w.instances[t.Instance]
	isUpdate := (in.lastServed != d.version || d.isBounce()) && !d.beganPaused && !w.phase.isBlueGreen
	if !isUpdate || d.owns(t) && !t.isNew {
		return
	}
	if isSuspended(previous) && isSuspended(w.rollout) && !in.isAdded && in.madeWayFor != d.version {
		w.fail(violation{5, "a paused deploy reaches a further instance"})
	}
	hasLostTooMany := d.lostAgents > w.tolerated && !d.hasLostAllAgents
	if hasLostTooMany && w.isBad(d.version) && !slices.ContainsFunc(w.tasks, (*task).isCutOff) {
		w.fail(violation{6, "a per-agent deploy goes on after it has lost more agents than it tolerates"})
	}
	isCanary := func(o *task) bool { return d.owns(o) && o.isActive() || w.isReaching(o) }
	if w.canaryStep(w.rollout) != nil && w.instancesWith(isCanary) > w.stepEnd(w.rollout.Step) {
		w.fail(violation{5, "a canary step reaches more instances than its size"})
	}
	if !w.isInStep(t.Instance) && w.hasTask(t.Instance, w.isSound) {
		w.fail(violation{5, "a deploy reaches an instance before its step, although that is not broken"})
	}
}

// isSound reports whether a task of the successful version serves, or has not yet had its time to do so.
func (w *world) isSound(t *task) bool {
	if t.wasServing {
		return !t.isCutOff()
	}
	in := w.instances[t.Instance]
	if t.wasStopping || !t.hasProcess() || t.version != in.readyOn || t.version != w.lastSuccessful() {
		return false
	}
	if t.hasServed {
		return w.since(t.leftAt) < unreadyGrace
	}
	d := w.deploys[t.Deploy-1]
	isLeftOver := !d.hasSucceeded || !d.isInPlace() && t.Deploy != in.readyIn
	return !isLeftOver && in.crashes[t.version] < 2 && w.since(time.UnixMilli(t.CreatedAt)) < unreadyGrace
}

// checkStepEnd checks the conditions of a step that a deploy has just left.
func (w *world) checkStepEnd(previous *record.Rollout) {
	d := w.latest()
	if previous.GetDeploy() != d.Number || d.was != inProgress || w.size() == 0 {
		return
	}
	if hasLeft := d.State == succeeded || w.rollout.GetStep() > previous.Step; !hasLeft {
		return
	}
	if isSuspended(previous) && isSuspended(w.rollout) {
		w.fail(violation{5, "a paused deploy begins its next step"})
	}
	isAway := func(t *task) bool { return t.isCutOff() || w.awaitsReturn(t.Instance) }
	hasObstacle := w.failedInstances() > 0 || w.mayHaveSkipped(d) || slices.ContainsFunc(w.tasks, isAway) ||
		slices.ContainsFunc(w.agents, func(a *agent) bool { return w.service.hasVolumes && a.isDrained })
	mayGoOn := d.isRollback() && d.State == inProgress && hasObstacle
	if !mayGoOn && w.size()-w.awaitedInstances(d.version, d.isInPlace()) < w.stepEnd(previous.Step) {
		w.fail(violation{6, "a step ends before its instances are ready"})
	}
	if step := w.canaryStep(previous); step != nil {
		w.checkCanary(step, previous.Step < d.promoted)
	}
}

func (w *world) checkCanary(step fields, isPromoted bool) {
	isFresh := func(t *task) bool {
		since := w.instances[t.Instance].servedSince
		return w.latest().owns(t) && t.serves && (since.IsZero() || w.since(since) < holdTime)
	}
	t := find(w.tasks, func(t *task) bool { return t.version == secondVersion && t.serves })
	switch {
	case t == nil:
		w.fail(violation{6, "a canary step ends without a canary that serves"})
	case isPromoted:
	case step["manual"] != nil, w.phase.shows == atGate && !w.isReleased:
		w.fail(violation{5, "a canary step ends without its promotion or gate"})
	case w.phase.shows == baking && w.instancesWith(isFresh) > 0:
		w.fail(violation{4, "a bake is cut short, or does not start over"})
	}
}

func (w *world) exceedsStepFailures(r *record.Rollout) bool {
	total := w.latest().failuresOfGone
	for _, n := range w.latest().failures {
		total += n
	}
	return w.canaryStep(r)["manual"] != nil && total > stepFailures
}

// idleStep reports an instance that a step leaves alone, although its limits allow more.
func (w *world) idleStep() *violation {
	d := w.latest()
	isMoving := d.State == inProgress && w.rollout.GetPhase() == moving && !isSuspended(w.rollout)
	isCanary := w.canaryStep(w.rollout) != nil
	if !isMoving || isCanary || w.isTooLarge(d.version) || w.exclusive != nil || !w.deployFits() {
		return nil
	}
	usesSurge := func(t *task) bool {
		isBeside := d.owns(t) && !w.isServed(t.Instance) && w.hasTask(t.Instance, (*task).lingers)
		return w.isSurging(t) || isBeside
	}
	hasRoom := w.instancesWith(usesSurge)+w.blockedAgents() < w.maxSurge()
	if w.stopsFirst() {
		hasRoom = w.instancesWith((*task).isAvailable) > max(w.availability, w.size()-w.maxUnavailable())
	}
	isReached := func(t *task) bool { return d.reached[t.Instance] }
	if !hasRoom || w.instancesWith(isReached) >= w.stepEnd(w.rollout.Step) {
		return nil
	}
	for i := range w.wanted {
		isDrained := w.hasTask(i, func(t *task) bool { return t.serves && t.agent.isDrained })
		hasNoPlace := isDrained && !w.hasSpareCapacity(i)
		if w.isInStep(i) && !d.reached[i] && w.isServed(i) && !w.mayWait(i) && !hasNoPlace {
			return &violation{4, "a step moves fewer instances than its limits allow"}
		}
	}
	return nil
}
