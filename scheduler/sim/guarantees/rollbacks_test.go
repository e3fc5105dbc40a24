package guarantees

import (
	"github.com/perigee-sched/perigee/scheduler/record"
)

// observeRollback notes what a rollback begins with. rec is the next record of its deploy.
func (w *world) observeRollback(d *deploy, rec *record.Deploy) {
	isNew := d.Deploy == nil && rec.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK
	beginsReturn := d.Deploy != nil && d.State != rollingBack && rec.State == rollingBack
	if !isNew && !beginsReturn {
		return
	}
	for i := range w.wanted {
		d.wasDown[i] = !w.hasTask(i, func(t *task) bool { return t.wasServing && !t.isCutOff() })
	}
	if beginsReturn && d.isRollback() && !w.isUndoing {
		w.fail(violation{5, "a rollback is undone"})
	}
}

// downBeforeRollback counts the instances that use none of a rollback's budget.
func (w *world) downBeforeRollback() (n int) {
	for i := range w.wanted {
		if d := w.latest(); d.isRollingBack() && d.wasDown[i] && !w.hasTask(i, w.seemsAvailable) {
			n++
		}
	}
	return n
}

// mayHaveSkipped reports whether a rollback has had a reason to go on without an instance.
func (w *world) mayHaveSkipped(d *deploy) bool {
	return d.mayHaveSkipped || w.since(d.progressAt) >= w.deadline
}

// hasMissedReturn reports whether a return has waited a whole deadline for a task that fails its check.
func (w *world) hasMissedReturn(t *task) bool {
	d := w.latest()
	isReturning := d.was == rollingBack && t.version == w.target() && t.version != w.instances[t.Instance].lastServed
	if !isReturning || t.process == nil || t.process.passesCheck() {
		return false
	}
	return min(w.since(d.progressAt), w.since(t.process.launchedAt)) >= w.deadline
}

func (w *world) checkRolledBack(d *deploy) {
	if count(w.tasks, func(t *task) bool { return t.isAvailable() && t.version != w.target() }) > 0 {
		w.fail(violation{5, "a rollback ends while another version serves"})
	}
	if d.restoresSize && d.sizeBefore != 0 && hasCount(w) && !w.service.isAutoscaled && w.size() != d.sizeBefore {
		w.fail(violation{5, "a rollback does not restore the number of instances"})
	}
}

// checkRollbackOrder checks a new task. A rollback takes serving instances in batches, from the highest.
func (w *world) checkRollbackOrder(t *task) {
	isServing := func(o *task) bool { return o.serves && !o.isCutOff() && o.version != t.version }
	isRetry := func(o *task) bool { return o != t && o.version == t.version }
	isRollback := w.latest().State == rollingBack && t.version == w.target() && !w.phase.isBlueGreen
	if !isRollback || w.mayHaveSkipped(w.latest()) || !w.hasTask(t.Instance, isServing) || w.hasTask(t.Instance, isRetry) {
		return
	}
	isAhead := func(o *task) bool {
		isReturning := o.version == t.version && o.isRequested && o.failsCheck() && !o.Proven && !w.isServed(o.Instance)
		d := w.latest()
		hadServed := !d.wasDown[o.Instance] || w.instances[o.Instance].wasStoppedFirst
		isTouched := d.reached[o.Instance] && o.CreatedAt > d.CreatedAt && hadServed
		return o.Instance > t.Instance && (isServing(o) || isReturning && isTouched)
	}
	if w.instancesWith(isAhead) >= w.batchSize {
		w.fail(violation{5, "a rollback reaches an instance before its turn"})
	}
}

// checkAddedInRollback checks a new task. A rollback gives the version that it leaves to no further instance.
func (w *world) checkAddedInRollback(t *task) {
	in := w.instances[t.Instance]
	isNew := in.isAdded && in.lastServed == noVersion && in.lastLaunched == noVersion
	isRolling := w.rollout != nil && w.rollout.Phase != migrating && w.latest().isRollingBack() && !w.phase.isBlueGreen
	if isNew && isRolling && !w.service.hasVolumes && t.version != w.target() {
		w.fail(violation{5, "an instance that is added during a rollback starts on another version"})
	}
}

// stalledRollback reports a rollback that waits only for tasks that were unready before its deploy.
func (w *world) stalledRollback() *violation {
	d := w.latest()
	if d.State != rollingBack || d.hasSucceeded {
		return nil
	}
	isBack := func(t *task) bool {
		isUntouched := t.isRunning() && t.hasServed && t.CreatedAt < d.CreatedAt
		return t.version == w.target() && t.Deploy <= w.rollout.Back && (t.serves || isUntouched)
	}
	if len(w.tasks) == w.size() && w.instancesWith(isBack) == w.size() {
		return &violation{5, "a rollback waits for an instance that its deploy has not touched"}
	}
	return nil
}
