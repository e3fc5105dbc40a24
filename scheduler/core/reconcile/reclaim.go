package reconcile

import "cmp"

// reclaimWithheld stops one task that is kept only for a rollback, if a task that should serve has no capacity.
func (r *reconciler) reclaimWithheld(instances []instance) {
	var pending, spare *Task
	var owner *instance
	for i := range instances {
		in := &instances[i]
		if in.Withheld == None || !in.WithheldExpires {
			continue
		}
		if in.isStopping(in.Withheld) { // that may free enough
			return
		}
		if t := in.newest(in.Current); t != nil && t.isQueued() {
			pending = t
		}
		if t := in.newest(in.Withheld); t != nil && t.isEstablished() && t.Mark == Unmarked {
			spare, owner = t, in
		}
	}
	r.reclaim(owner, spare, pending)
}

// reclaimReplacement stops a replacement that is unlikely to become ready, if another instance has no capacity for its
// first task. The replacement is queued again, behind that.
func (r *reconciler) reclaimReplacement(instances []instance) {
	isLaunched := func(t *Task) bool { return t.State != Pending }
	var pending, spare *Task
	var owner *instance
	for i := range instances {
		in := &instances[i]
		if in.isStopping(in.Current) { // that may free enough
			return
		}
		if find(in.Tasks, isLaunched) == nil {
			pending = cmp.Or(pending, find(in.Tasks, (*Task).isQueued))
		} else if stuck := in.stuckReplacement(); stuck != nil {
			spare, owner = stuck, in
		}
	}
	r.reclaim(owner, spare, pending)
}

// stuckReplacement returns the starting replacement of a marked task if either of them is broken, and otherwise nil. A
// replacement counts as broken only while an update leaves its version.
func (in *instance) stuckReplacement() *Task {
	old := find(in.Tasks, func(t *Task) bool { return t.Mark != Unmarked && t.isEstablished() })
	if old == nil {
		return nil
	}
	if replacement := in.newest(old.Version); replacement.State == Starting && (old.IsBroken || replacement.IsBroken) {
		return replacement
	}
	return nil
}

// reclaim stops a spare task if a pending one needs its capacity, and could then start. It reports whether it did.
// Both tasks may be nil.
func (r *reconciler) reclaim(owner *instance, spare, pending *Task) bool {
	if pending == nil || spare == nil || !r.placement.NeedsCapacity(pending.ID, spare.ID) {
		return false
	}
	agent := r.placement.CheckYield(spare.ID, pending.ID).Agent
	if agent != "" {
		r.stop(owner, spare, Stop{Cause: Yields, Other: pending.ID, Agent: agent})
	}
	return agent != ""
}
