package reconcile

// availability ranks instances by how close they are to serving.
type availability uint8

const (
	down       availability = iota
	restarting              // on the version that has served it
	recovering              // it serves again once its readiness check passes
	available
)

// availabilityBy returns what a task does for its instance.
func (in *instance) availabilityBy(t *Task) availability {
	switch {
	case t.IsStopping, t.Version == in.Standby, t.State == Unreachable:
		return down
	case t.State == Ready:
		return available
	case t.State == Unready:
		return recovering
	case t.Version == in.Current && !t.IsBroken:
		return restarting
	}
	return down
}

func (in *instance) availability() (best availability) {
	for i := range in.Tasks {
		best = max(best, in.availabilityBy(&in.Tasks[i]))
	}
	return best
}

// budget is the disruption budget that all stops of a service share.
type budget struct {
	limits       Limits
	instances    [available + 1]int // by availability
	disconnected int
	surging      int
	// isFreeing means that some instance is about to free resources, so that no update has to stop a task first.
	isFreeing bool
}

func newBudget(s Service, instances []instance) budget {
	b := budget{limits: s.Limits, disconnected: s.Omitted.Disconnected}
	b.instances[down] = s.Omitted.Updating
	b.instances[restarting] = s.Omitted.Restarting
	for i := range instances {
		in := &instances[i]
		in.counted = available
		if !in.IsExempt && in.Goal != (Goal{}) {
			in.counted = in.availability()
			b.isFreeing = b.isFreeing || in.isFreeing()
			if in.isSurging() {
				b.surging++
			}
		}
		b.instances[in.counted]++
	}
	return b
}

// recount updates the budget after a stop.
func (b *budget) recount(in *instance) {
	b.instances[in.counted]--
	in.counted = in.availability()
	b.instances[in.counted]++
}

// below counts the instances that are less available than level.
func (b *budget) below(level availability) (n int) {
	for _, count := range b.instances[:level] {
		n += count
	}
	return n
}

// allowsStop reports whether the service can spare a task. Only instances that are worse off than the task count
// against it: a fix can then replace instances that are all unready, but no faster than if they were ready.
func (b *budget) allowsStop(in *instance, t *Task, cause Cause) bool {
	level := in.availabilityBy(t)
	limit := b.limits.Unavailable
	if cause.isUpdate() {
		limit = b.limits.UpdateUnavailable
	}
	isRestart := !cause.isUpdate() && t.Mark == Restart
	if level == down || (isRestart && t.IsBroken) {
		limit = max(limit, 1)
	}
	if level == recovering && !cause.isUpdate() && !isRestart { // a move repairs nothing, so it waits for the others
		level = available
	}
	others := b.below(level)
	if in.counted < level {
		others--
	}
	if level == available && !t.IsDisconnected {
		others += b.disconnected
	}
	return others < limit
}

// disrupt stops a task before its replacement is ready, if the budget and placement allow that, and reports whether
// it did.
func (r *reconciler) disrupt(in *instance, t *Task, cause Cause) bool {
	if !r.budget.allowsStop(in, t, cause) {
		r.isUpdateBlocked = r.isUpdateBlocked || cause.isUpdate()
		r.wait(t, cause, ForAvailability)
		return false
	}
	return r.stopIfReplaceable(in, t, cause)
}

// stopIfReplaceable stops a task if its replacement could start, and reports whether it did.
func (r *reconciler) stopIfReplaceable(in *instance, t *Task, cause Cause) bool {
	successor := t.Version
	if cause.isUpdate() {
		successor = in.Next
	}
	switch verdict := r.placement.CheckStop(t.ID, successor); {
	case verdict.NeedsReservation:
		r.wait(t, cause, ForReplacement)
		r.start(in, successor)
	case verdict.IsDeferred:
		r.wait(t, cause, ForVerdict)
	case verdict.Obstacle != "":
		r.emit(Wait{Task: t.ID, Reason: ForPlacement, Obstacle: verdict.Obstacle, IsForMark: !cause.isUpdate()})
	default:
		r.stop(in, t, Stop{Cause: cause, Successor: successor, Agent: verdict.Agent})
		return true
	}
	return false
}
