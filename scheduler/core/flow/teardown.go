package flow

import (
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// IsTeardown reports whether the task undoes other tasks. n may be nil.
func (n *Node) IsTeardown() bool { return n != nil && len(n.Setups) > 0 }

// IsSetup reports whether a teardown undoes the task.
func (n *Node) IsSetup() bool { return len(n.Teardowns) > 0 }

// NeedsTeardown reports whether a resolved setup still has resources, or a resolved teardown is outstanding. s may be
// nil.
func NeedsTeardown(s *record.ResolvedTask) bool {
	hasResult := s.GetState() == record.RunState_RUN_STATE_SUCCEEDED
	return s.GetCleanup() == Outstanding || hasResult && !IsUndone(s)
}

// WithTeardownsOutstanding returns the resolved tasks of an active run, so that all its unfinished teardowns run. After
// a restore, nobody knows which setups were launched.
func (g *Graph) WithTeardownsOutstanding(w *record.Run) []*record.ResolvedTask {
	resolved := slices.Clone(w.Resolved)
	for _, t := range g.Recorded(time.UTC, w, nil) {
		if t.IsTeardown() && !t.State.Ended() && t.Settled == nil {
			resolved = append(resolved, &record.ResolvedTask{Task: t.Name, Cleanup: Outstanding})
		}
	}
	return resolved
}

func decideTeardown(n *Node, stateOf func(*Node) Decision) Decision {
	if slices.ContainsFunc(n.Needs, func(need *Node) bool { return !stateOf(need).State.Ended() }) {
		return Decision{State: Waiting}
	}
	needsTeardown := func(task *Node) bool { return stateOf(task).NeedsTeardown }
	if needsTeardown(n) || slices.ContainsFunc(n.Setups, needsTeardown) {
		return Decision{State: Running}
	}
	return Decision{State: Skipped, Reason: "there is nothing to undo in this run"}
}

// findCovered gives each teardown the tasks whose failures it passes on: its direct upstream tasks, and those that the
// teardowns among them cover.
func (g *Graph) findCovered() {
	sets := make(map[*Node]*big.Int, len(g.Teardowns))
	for _, teardown := range g.Teardowns {
		set := new(big.Int)
		for _, need := range teardown.Needs {
			set.SetBit(set, need.Index, 1)
			if need.IsTeardown() {
				set.Or(set, sets[need])
			}
		}
		sets[teardown] = set
		for _, n := range g.Nodes[:teardown.Index] {
			if set.Bit(n.Index) == 1 {
				teardown.covered = append(teardown.covered, n)
			}
		}
	}
}

// seenDownstream returns the state of a teardown for the trigger rules of its downstream tasks. It passes on the
// failures that it has cleaned up after, so that nothing is published from a failed run.
func seenDownstream(n *Node, stateOf func(*Node) Decision) Decision {
	seen := stateOf(n)
	if !seen.State.Ended() {
		return seen
	}
	for _, need := range n.covered {
		upstream := stateOf(need)
		if !upstream.State.Ended() {
			return Decision{State: Waiting}
		}
		seen.Overran = seen.Overran || upstream.Overran
		if upstream.State.IsFailure() && !seen.State.IsFailure() {
			seen.State, seen.Reason = UpstreamFailed, rootCause(need, upstream)
		}
	}
	hasSucceeded := func(setup *Node) bool { return stateOf(setup).State == Succeeded }
	if seen.State == Skipped && slices.ContainsFunc(n.Setups, hasSucceeded) {
		seen.State = Succeeded
	}
	return seen
}

// UndoneSetups has, for each task of a rerun, the setups upstream of it that are kept although they were undone.
type UndoneSetups struct {
	setups   []*Node
	upstream []big.Int // by Node.Index; the bits are positions in setups
}

// UndoneSetups finds the undone setups of a run with the given resolved tasks.
func (g *Graph) UndoneSetups(resolved []*record.ResolvedTask) *UndoneSetups {
	succeeded := map[string]*record.ResolvedTask{}
	for _, s := range resolved {
		if s.State == record.RunState_RUN_STATE_SUCCEEDED {
			succeeded[s.Task] = s
		}
	}
	u := &UndoneSetups{upstream: make([]big.Int, len(g.Nodes))}
	for i, n := range g.Nodes {
		s, set := succeeded[n.Name], &u.upstream[i]
		if isVouchedFor := s.GetBy() != "" && !IsUndone(s); isVouchedFor {
			continue
		}
		for _, need := range n.Needs {
			set.Or(set, &u.upstream[need.Index])
		}
		if s.GetCleanup() == UndoneSetup {
			set.SetBit(set, len(u.setups), 1)
			u.setups = append(u.setups, n)
		}
	}
	return u
}

// NeededBy returns the undone setups that have to be repeated before a task can run.
func (u *UndoneSetups) NeededBy(n *Node) (setups []*Node) {
	for i, setup := range u.setups {
		if u.upstream[n.Index].Bit(i) == 1 && n.Uses(setup) {
			setups = append(setups, setup)
		}
	}
	return setups
}

// Uses reports whether the task relies on the resources of a setup. If a deploy has removed the teardowns of that
// setup, all its downstream tasks do.
func (n *Node) Uses(setup *Node) bool {
	if n.IsTeardown() || n.Task.When == api.WhenFailed || !n.IsDownstreamOf(setup) {
		return false
	}
	awaitsTask := func(teardown *Node) bool { return teardown.IsDownstreamOf(n) }
	return !setup.IsSetup() || slices.ContainsFunc(setup.Teardowns, awaitsTask)
}

// CheckStart returns an error if a task would use resources that are gone, or create some that nothing removes. Only a
// mark or a deploy after a rerun was planned leads to that.
func (u *UndoneSetups) CheckStart(n *Node, stateOf func(*Node) State) error {
	if setups := u.NeededBy(n); len(setups) > 0 {
		return fmt.Errorf("it needs %s, which a teardown has undone: a rerun repeats both", setups[0].Name)
	}
	for _, teardown := range n.Teardowns {
		if stateOf(teardown).Ended() {
			return fmt.Errorf("its teardown %s has ended already: a rerun repeats both", teardown.Name)
		}
	}
	return nil
}
