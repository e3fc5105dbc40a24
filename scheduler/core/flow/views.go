package flow

// Views caches how downstream tasks see the tasks that stand for others too: teardowns, and tasks that follow their
// upstream tasks. It is valid for one pass over a run's tasks in topological order.
type Views map[*Node]Decision

// of returns the state of a task for the trigger rules of its downstream tasks.
func (v Views) of(n *Node, stateOf func(*Node) Decision) Decision {
	seen := stateOf(n)
	if !n.IsTeardown() && !seen.FollowsUpstream {
		return seen
	}
	if cached, ok := v[n]; ok {
		return cached
	}
	if n.IsTeardown() {
		seen = seenDownstream(n, stateOf)
	}
	if seen.FollowsUpstream && seen.State.Ended() {
		seen = v.afterUpstream(n, seen, stateOf)
	}
	v[n] = seen
	return seen
}

// afterUpstream returns the view of an ended task that passes on the progress and the failures of its upstream tasks.
func (v Views) afterUpstream(n *Node, seen Decision, stateOf func(*Node) Decision) Decision {
	for _, need := range n.Needs {
		upstream := v.of(need, stateOf)
		if !upstream.State.Ended() {
			return Decision{State: Waiting}
		}
		seen.Overran = seen.Overran || upstream.Overran
		if upstream.State.IsFailure() && !seen.State.IsFailure() {
			seen.State, seen.Reason = UpstreamFailed, rootCause(need, upstream)
		}
	}
	return seen
}
