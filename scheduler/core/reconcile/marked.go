package reconcile

// replaceMarked takes the next step in replacing a marked task with one of its own version.
func (r *reconciler) replaceMarked(in *instance, t *Task) {
	if replacement := in.newest(t.Version); replacement != t {
		r.awaitReplacement(in, t, replacement)
		return
	}
	switch {
	case t.Mark == Restart && !t.isEstablished():
		r.stop(in, t, Stop{Cause: Marked, Successor: t.Version})
	case t.State == Unreachable && (t.StopsFirst || t.IsExclusive):
		r.wait(t, Marked, ForAgent)
	case t.State == Starting, r.service.PerAgent: // no other instance is missed more because of this stop
		r.stopIfReplaceable(in, t, Marked)
	case t.StopsFirst:
		r.disrupt(in, t, Marked)
	case in.isStopping(t.Version):
		r.wait(t, Marked, ForTermination)
	default:
		r.wait(t, Marked, ForReplacement)
		r.start(in, t.Version)
	}
}

// awaitReplacement keeps a marked task until its replacement is ready, unless waiting cannot help.
func (r *reconciler) awaitReplacement(in *instance, t, replacement *Task) {
	needsCapacity := replacement.isQueued() && r.placement.NeedsCapacity(replacement.ID, t.ID)
	// Whatever keeps this instance unready may do the same to its replacement.
	isNoBetter := t.State == Unready && replacement.State == Starting
	switch {
	case needsCapacity && t.Mark == Rebalance:
		r.stop(in, replacement, Stop{Cause: MoveCancelled, Other: t.ID})
	case needsCapacity:
		r.disrupt(in, t, MarkedNeedsCapacity)
	case isNoBetter && r.budget.allowsStop(in, t, Marked):
		r.stop(in, t, Stop{Cause: Marked, Successor: t.Version})
	default:
		r.wait(t, Marked, ForReplacement)
	}
}
