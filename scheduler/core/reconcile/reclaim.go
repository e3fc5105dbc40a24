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

// reclaimReplacement stops the second task of an unready instance, if another instance has no capacity for its
// first. The replacement is queued again, behind that. One beside a ready task keeps its room, even if it stalls: once
// queued, it would displace that task, or take the room of the next instance that restarts.
func (r *reconciler) reclaimReplacement(instances []instance) {
	isLaunched := func(t *Task) bool { return t.State != Pending }
	isStuck := func(t *Task) bool { return t.Mark != Unmarked && t.State == Unready && t.IsBroken }
	var pending, spare *Task
	var owner *instance
	for i := range instances {
		in := &instances[i]
		if in.isStopping(in.Current) { // that may free enough
			return
		}
		if find(in.Tasks, isLaunched) == nil {
			pending = cmp.Or(pending, find(in.Tasks, (*Task).isQueued))
		} else if old := find(in.Tasks, isStuck); old != nil && in.newest(old.Version).State == Starting {
			spare, owner = in.newest(old.Version), in
		}
	}
	r.reclaim(owner, spare, pending)
}

// reclaim stops a spare task if a pending one needs its capacity, and could then start. It reports whether it did.
// Both tasks may be nil.
func (r *reconciler) reclaim(owner *instance, spare, pending *Task) bool {
	if pending == nil || spare == nil || !r.placement.NeedsCapacity(pending.ID, spare.ID) {
		return false
	}
	agent := r.placement.CheckStop(spare.ID, pending.Version).Agent
	if agent != "" {
		r.stop(owner, spare, Stop{Cause: Yields, Other: pending.ID, Agent: agent})
	}
	return agent != ""
}
