package flow

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Versions up to 19a368b1 record no outcomes. For the runs that they began, or advanced during an upgrade, the outcomes
// are reconstructed from the runs of the tasks.

// isUnrecorded reports whether the recorded progress of a run is missing, or behind its other records.
func isUnrecorded(w *record.Run, all []*Task) bool {
	if w.Progress == nil || w.State.Terminal() {
		return !w.Progress.GetFinal()
	}
	return slices.ContainsFunc(all, func(t *Task) bool {
		neverRan := t.State == Waiting || t.State == Skipped || t.State == UpstreamFailed
		return neverRan && len(t.Runs) > 0 || t.isMarkedOrKept() && t.State != Succeeded
	})
}

// migrate reconstructs the outcomes of a run that has begun.
func migrate(w *record.Run, all []*Task) {
	skips := Skips{}
	upstream := func(n *Node) Decision {
		return Decision{State: all[n.Index].State, Reason: all[n.Index].Detail.Reason}
	}
	for _, t := range all {
		t.Detail = &record.OutcomeDetail{}
		decision := Decide(t.Node, upstream, skips, TeardownViews{})
		items, err := t.sources.Items(t.Task.Each)
		switch {
		case t.isMarkedOrKept(), t.Settled.GetState().Terminal() && len(t.Runs) == 0:
			t.State = StateOf(t.Settled.State)
		case len(t.Runs) > 0:
			t.Detail.Items, t.Detail.ReadyAt = uint32(max(items.Len(), len(t.Runs))), t.Runs[0].CreatedAt
			t.State = t.stateOfRuns(w)
		case decision.State != Running:
			t.State, t.Detail.Reason = decision.State, decision.Reason
		case w.Cancel:
			t.State = Waiting
		case err == nil && items.Len() == 0:
			t.State = Succeeded
		case w.State.Terminal(), t.isOvertaken(all):
			t.State = Skipped
		default:
			t.State = Waiting
		}
		Summarize(t.Detail, t.Runs)
		if len(t.Next) > 0 {
			skips.Add(t.loadOutput())
		}
	}
}

// stateOfRuns derives a task's state from its child runs.
func (t *Task) stateOfRuns(w *record.Run) State {
	seen := map[State]bool{Failed: t.Settled.GetState().Terminal()}
	incomplete := len(t.Runs) < int(t.Detail.Items) && !seen[Failed]
	for _, r := range t.Runs {
		seen[StateOf(r.State)] = true
	}
	switch {
	case seen[Running], incomplete && !w.State.Terminal():
		return Running
	case seen[Failed]:
		return Failed
	case seen[Cancelled], incomplete:
		return Cancelled
	}
	return Succeeded
}

// isOvertaken reports whether a direct downstream task has started without this one.
func (t *Task) isOvertaken(all []*Task) bool {
	return slices.ContainsFunc(t.Next, func(n *Node) bool {
		return n.Task.When != api.WhenFailed && len(all[n.Index].Runs) > 0
	})
}
