package reconcile

// replaceMarked takes the next step in replacing a marked task with one of its own version.
func (r *reconciler) replaceMarked(in *instance, t *Task) {
	if replacement := in.newest(t.Version); replacement != t {
		r.awaitReplacement(in, t, replacement)
		return
	}
	stopsFirst := r.mustNotOverlap(t.Version, t.Version)
	delaysReplacement := func(old *Task) bool { return old.Version == t.Version && r.delaysStart(in, old, t.Version) }
	needsItsAgent := stopsFirst || t.IsExclusive || r.service.PerAgent
	switch {
	case t.State == Unreachable && needsItsAgent:
		r.wait(t, Marked, ForAgent)
	case t.Mark == Restart && (t.State == Pending || t.State == Starting):
		r.stop(in, t, Stop{Cause: Marked, Successor: t.Version})
	case r.service.PerAgent && t.isEstablished() && !t.IsBroken:
		r.restartInBatch(in, t)
	case t.State == Starting, r.service.PerAgent: // it serves nothing
		r.stopIfReplaceable(in, t, Marked)
	case stopsFirst:
		r.disrupt(in, t, Marked)
	case r.awaitEnd(in, delaysReplacement):
		r.wait(t, Marked, ForTermination)
	default:
		r.wait(t, Marked, ForReplacement)
		r.start(in, t.Version)
	}
}

// restartInBatch restarts a per-agent instance. No other stands in for it, so the limit only keeps a restart that fails
// from reaching all agents.
func (r *reconciler) restartInBatch(in *instance, t *Task) {
	if r.service.Limits.Restarts <= 0 {
		r.wait(t, Marked, ForAvailability)
	} else if r.stopIfReplaceable(in, t, Marked) {
		r.service.Limits.Restarts--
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
