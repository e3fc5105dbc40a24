package reconcile

// findAbandoned returns the running task that Service.StopsBroken applies to, or nil.
func (r *reconciler) findAbandoned(in *instance) *Task {
	if !r.service.StopsBroken || !in.isOutdated() || in.Turn == Paused {
		return nil
	}
	old := in.incumbent()
	if old == nil || !old.IsBroken {
		return nil
	}
	awaitsTurn := old.State == Starting && in.Turn == Later // in its turn, it is expendable anyway
	if old.State == Unready || awaitsTurn {
		return old
	}
	return nil
}

// abandon gives up the current version of an instance, if the next one could start.
func (r *reconciler) abandon(in *instance, old *Task) {
	next := in.newest(in.Next)
	hasStarted := next != nil && next.HasRun
	if hasStarted || r.stopIfReplaceable(in, old, Update) {
		r.leaveCurrent(in, Update)
	}
}
