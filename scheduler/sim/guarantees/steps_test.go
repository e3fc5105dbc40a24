package guarantees

import "github.com/perigee-sched/perigee/scheduler/record"

// canarySize is the number of instances in the first step of a canary deploy.
const canarySize = 1

// stepFailures is checks.failures of the manual step.
const stepFailures = 1

// canaryStep returns the first step of the latest deploy, or nil if it has only batches.
func (w *world) canaryStep() fields {
	steps, ok := w.phase.update["steps"].([]fields)
	if d := w.latest(); !ok || d.version != secondVersion || d.beganPaused || d.isInPlace() {
		return nil
	}
	return steps[0]
}

// stepEnd returns how many instances have moved after a step of the latest deploy.
func (w *world) stepEnd(step uint32) int {
	if d := w.latest(); d.From == 0 || d.beganPaused || d.isInPlace() || w.phase.isBlueGreen {
		return w.size()
	}
	first := w.batchSize
	if w.canaryStep() != nil {
		first = canarySize
	}
	return min(first+int(step)*w.batchSize, w.size())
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
	isReplaced := t.isStopping() && !t.wasStopping && t.Successor == d.Number
	return d.owns(t) || makesWay || isReplaced
}

// checkReach checks that a deploy may go on to a task's instance.
func (w *world) checkReach(t *task, previous *record.Rollout) {
	d, in := w.latest(), w.instances[t.Instance]
	isUpdate := in.lastServed != d.version && !d.beganPaused && !w.phase.isBlueGreen
	if !isUpdate || d.owns(t) && !t.isNew {
		return
	}
	if isSuspended(previous) && isSuspended(w.rollout) && !in.isAdded && in.madeWayFor != d.version {
		w.fail(violation{5, "a paused deploy reaches a further instance"})
	}
	isCanary := func(o *task) bool { return d.owns(o) && o.isActive() || w.isReaching(o) }
	if w.canaryStep() != nil && w.rollout.Step == 0 && w.instancesWith(isCanary) > canarySize {
		w.fail(violation{5, "a canary step reaches more instances than its size"})
	}
	if !w.isInStep(t.Instance) && w.hasTask(t.Instance, func(o *task) bool { return o.wasServing }) {
		w.fail(violation{5, "a deploy reaches a serving instance before its step"})
	}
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
	if w.size()-w.awaitedInstances(d.version, d.isInPlace()) < w.stepEnd(previous.Step) {
		w.fail(violation{6, "a step ends before its instances are ready"})
	}
	if step := w.canaryStep(); step != nil && previous.Step == 0 {
		w.checkCanary(step)
	}
}

func (w *world) checkCanary(step fields) {
	t := find(w.tasks, func(t *task) bool { return t.version == secondVersion && t.serves })
	switch {
	case t == nil:
		w.fail(violation{6, "a canary step ends without a canary that serves"})
	case w.isPromoted:
	case step["manual"] != nil, w.phase.shows == atGate && !w.isReleased:
		w.fail(violation{5, "a canary step ends without its promotion or gate"})
	case w.phase.shows == baking && w.since(w.instances[t.Instance].servedSince) < holdTime:
		w.fail(violation{4, "a bake is cut short, or does not start over"})
	}
}

func (w *world) exceedsStepFailures() bool {
	total := 0
	for _, n := range w.latest().failures {
		total += n
	}
	return w.canaryStep()["manual"] != nil && total > stepFailures
}

// idleStep reports an instance that a step leaves alone, although its limits allow more.
func (w *world) idleStep() *violation {
	d := w.latest()
	isMoving := d.State == inProgress && w.rollout.GetPhase() == moving && !isSuspended(w.rollout)
	isCanary := w.canaryStep() != nil && w.rollout.GetStep() == 0
	if !isMoving || isCanary || w.isTooLarge(d.version) || w.exclusive != nil || !w.deployFits() {
		return nil
	}
	hasRoom := w.instancesWith(w.isSurging) < w.maxSurge()
	if w.stopsFirst() {
		hasRoom = w.instancesWith((*task).isAvailable) > max(w.availability, w.size()-w.maxUnavailable())
	}
	for i := range w.wanted {
		if hasRoom && w.isInStep(i) && !d.reached[i] && w.isServed(i) && !w.mayWait(i) {
			return &violation{4, "a step moves fewer instances than its limits allow"}
		}
	}
	return nil
}
