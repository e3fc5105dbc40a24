package reconcile

// reclaimStandby stops one task that is kept only for a rollback, if a task that should serve has no capacity.
func (r *reconciler) reclaimStandby(instances []instance) {
	var pending, spare *Task
	var owner *instance
	for i := range instances {
		in := &instances[i]
		if in.Standby == None || !in.StandbyExpires {
			continue
		}
		if in.isStopping(in.Standby) { // that may free enough
			return
		}
		if t := in.newest(in.Current); t != nil && t.isQueued() {
			pending = t
		}
		if t := in.newest(in.Standby); t != nil && t.isEstablished() && t.Mark == Unmarked {
			spare, owner = t, in
		}
	}
	if pending == nil || spare == nil || !r.placement.NeedsCapacity(pending.ID, spare.ID) {
		return
	}
	if r.placement.CheckStop(spare.ID, pending.Version).Agent != "" {
		r.stop(owner, spare, Stop{Cause: Yields, Other: pending.ID})
	}
}
