package reconcile

import "slices"

// update takes the next step from an instance's current version to its next one.
func (r *reconciler) update(in *instance) {
	if in.Current == None {
		r.ensureTask(in, in.Next)
		return
	}
	old := in.incumbent()
	if old == nil || old.ID == "" { // it is about to restart
		return
	}
	switch next := in.newest(in.Next); {
	case next != nil:
		r.freeCapacity(in, old, next)
	case r.service.StopFirst, r.isExpendable(in, old):
		r.stopForUpdate(in, old, Update)
	case r.budget.surging >= r.service.Limits.Surge:
		r.wait(old, Update, ForSurge)
	case r.awaitsTermination(in, in.Next):
		r.wait(old, Update, ForTermination)
	default:
		r.budget.surging++
		r.wait(old, Update, ForReplacement)
		r.start(in, in.Next)
	}
}

// freeCapacity stops the old task of an instance if the next one cannot start while it runs.
func (r *reconciler) freeCapacity(in *instance, old, next *Task) {
	switch {
	case next.State != Pending || r.budget.isFreeing || !r.placement.NeedsCapacity(next.ID, old.ID):
		r.wait(old, Update, ForReplacement)
	case r.service.StopFirst:
		r.stopForUpdate(in, old, Update)
	default:
		r.stopForUpdate(in, old, UpdateNeedsCapacity)
	}
}

// stopForUpdate gives up the current version of an instance before the next one is ready, if that is allowed.
func (r *reconciler) stopForUpdate(in *instance, old *Task, cause Cause) {
	// A deploy may skip an agent that is away, whose task then has to be updated when it returns.
	if old.State == Unreachable && !(r.service.PerAgent && r.canRunNext(in, old)) {
		r.wait(old, Update, ForAgent)
		return
	}
	isWorthKeeping := !r.isExpendable(in, old) && old.State != Unreachable
	if isWorthKeeping && old.State == Pending { // placement can check the stop only once it is launched
		r.wait(old, Update, ForVerdict)
		return
	}
	if isWorthKeeping && !r.disrupt(in, old, cause) {
		return
	}
	for t := in.newest(in.Current); t != nil; t = in.newest(in.Current) {
		r.stop(in, t, Stop{Cause: cause, Successor: in.Next})
	}
	in.Current = None
	r.ensureTask(in, in.Next)
}

// isExpendable reports whether an old task is less likely to serve than one of the next version.
func (r *reconciler) isExpendable(in *instance, old *Task) bool {
	return old.IsBroken && !old.isEstablished() && r.canRunNext(in, old)
}

func (r *reconciler) canRunNext(in *instance, old *Task) bool {
	if r.nextFits == nil {
		r.nextFits = new(r.placement.CanRun(old.ID, in.Next))
	}
	return *r.nextFits
}

// repair updates broken instances ahead of their turn, if nothing else can give the budget back.
func (r *reconciler) repair(instances []instance) {
	isUpdating := func(in instance) bool { return in.Turn == Now && in.counted == down && !in.IsUnplaced }
	mayRecover := r.service.Omitted.Updating > 0 || slices.ContainsFunc(instances, isUpdating)
	limit := r.service.Limits.UpdateUnavailable
	if mayRecover || limit <= 0 {
		return
	}
	needed := r.budget.below(available) - limit + 1
	// Instances that have no task yet go first: they give up nothing.
	for _, isNew := range []bool{true, false} {
		for i := 0; i < len(instances) && needed > 0; i++ {
			in := &instances[i]
			isCandidate := in.Turn == Later && in.isOutdated() && !in.IsExempt
			if isCandidate && (in.Current == None) == isNew && r.updateEarly(in) {
				needed--
			}
		}
	}
}

// updateEarly begins the update of an instance that is new or broken, and reports whether it did.
func (r *reconciler) updateEarly(in *instance) bool {
	if in.Current == None {
		r.ensureTask(in, in.Next)
	} else if old := in.incumbent(); old != nil && old.IsBroken {
		r.stopForUpdate(in, old, Update)
	}
	return in.Current == None
}
