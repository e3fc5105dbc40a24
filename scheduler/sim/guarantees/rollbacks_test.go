package guarantees

func (w *world) checkRolledBack(d *deploy) {
	if w.instancesWith(func(t *task) bool { return t.isAvailable() && t.version != w.target() }) > 0 {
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
	if !isRollback || !w.hasTask(t.Instance, isServing) || w.hasTask(t.Instance, isRetry) {
		return
	}
	isAhead := func(o *task) bool {
		isReturning := o.version == t.version && o.isRequested && o.failsCheck() && !o.Proven && !w.isServed(o.Instance)
		isTouched := w.latest().reached[o.Instance] && o.CreatedAt > w.latest().CreatedAt
		return o.Instance > t.Instance && (isServing(o) || isReturning && isTouched)
	}
	if w.instancesWith(isAhead) >= w.batchSize {
		w.fail(violation{5, "a rollback reaches an instance before its turn"})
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
