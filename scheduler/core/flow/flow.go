// Package flow has the rules of workflows: which tasks start, which are skipped, how a run ends, and where the values
// of parameters come from. Core applies them and records the outcomes, which Graph.Progress reads.
// docs/reference/workflow-rules.md is their specification.
//
// Like core, it is deterministic and has no side effects.
package flow

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// State is the state of a task in a workflow run.
type State uint8

// The states of a task, in the order of record.OutcomeState.
const (
	Waiting        State = iota // for its upstream tasks
	Running                     // some of its runs have not ended, or have not started
	Succeeded                   // all of its runs have succeeded
	Failed                      // one of its runs has failed, or it could not start
	Cancelled                   // none has failed, but one was cancelled or never started
	Skipped                     // it is on a branch that was not taken
	UpstreamFailed              // it did not run because of an upstream failure
)

var stateNames = [...]string{"waiting", "running", "succeeded", "failed", "cancelled", "skipped", "upstream_failed"}

// StateOf returns the state of a task whose only run is in a state.
func StateOf(s record.RunState) State {
	switch s {
	case record.RunState_RUN_STATE_SUCCEEDED:
		return Succeeded
	case record.RunState_RUN_STATE_FAILED:
		return Failed
	case record.RunState_RUN_STATE_CANCELLED:
		return Cancelled
	case record.RunState_RUN_STATE_SKIPPED:
		return Skipped
	case record.RunState_RUN_STATE_WAITING, record.RunState_RUN_STATE_ACTIVE:
	case record.RunState_RUN_STATE_MISSED: // only scheduled runs are, never those of tasks
	}
	return Running
}

// String returns the API's name of the state.
func (s State) String() string { return stateNames[s] }

// Ended reports whether the state is final.
func (s State) Ended() bool { return s >= Succeeded }

// IsFailure reports whether the state counts as a failure, for downstream tasks and for the run.
func (s State) IsFailure() bool { return s == Failed || s == Cancelled || s == UpstreamFailed }

// Decision is the state of a task, and why it does not run if it is Skipped or UpstreamFailed.
type Decision struct {
	State  State
	Reason string

	Overran       bool // it had not ended by the run's timeout
	NeedsTeardown bool // a setup may have created resources, or a teardown is outstanding
	// FollowsUpstream is set if it may have ended before its upstream tasks, and its downstream tasks wait for those.
	FollowsUpstream bool
}

// Skips maps each skipped task to the succeeded task that named it in its skip value.
type Skips map[*Node]*Node

// Add adds the branch decisions in the output of a succeeded task. o may be nil.
func (s Skips) Add(o *Output) {
	if o == nil {
		return
	}
	for n := range o.skips {
		if skipper := s[n]; skipper == nil || skipper.Index > o.node.Index {
			s[n] = o.node
		}
	}
}

// AddResolved adds the branch decisions of a resolved task. One that did not succeed has values only for teardowns.
func (s Skips) AddResolved(n *Node, resolved *record.ResolvedTask) {
	if resolved.State == record.RunState_RUN_STATE_SUCCEEDED {
		s.Add(ResolvedOutput(n, resolved))
	}
}

// Decide applies the trigger rules to a waiting task: it is Running, Skipped, UpstreamFailed, or still Waiting.
func Decide(n *Node, stateOf func(*Node) Decision, skips Skips, views Views) Decision {
	if n.IsTeardown() {
		return decideTeardown(n, stateOf)
	}
	upstream := func(need *Node) Decision { return views.of(need, stateOf) }
	when := n.Task.When
	var failure *Node
	unfinished, succeeded := false, false
	for _, need := range n.Needs {
		seen := upstream(need)
		switch s := seen.State; {
		case !s.Ended():
			// Wait even after a failure, so that a cleanup further downstream does not start while others run.
			if when != api.WhenFailed || n.ReadsValuesOf(need) {
				return Decision{State: Waiting}
			}
			unfinished = true
		case seen.Overran && when == api.WhenFailed:
			failure = need
		case s == Succeeded:
			succeeded = true
		case s.IsFailure() && failure == nil:
			failure = need
		}
	}
	switch {
	case unfinished && failure == nil:
		return Decision{State: Waiting}
	case skips[n] != nil:
		return Decision{State: Skipped, Reason: skips[n].Name + " has decided to skip it"}
	case len(n.Needs) == 0, when == api.WhenEnded, when == api.WhenFailed && failure != nil:
		return Decision{State: Running}
	case when == api.WhenFailed:
		return Decision{State: Skipped, Reason: "no upstream task failed"}
	case failure != nil:
		return Decision{State: UpstreamFailed, Reason: rootCause(failure, upstream(failure))}
	case succeeded:
		return Decision{State: Running}
	}
	return Decision{State: Skipped, Reason: "all upstream tasks were skipped"}
}

// rootCause names the task at which an upstream failure began.
func rootCause(n *Node, d Decision) string {
	switch d.State {
	case UpstreamFailed:
		return d.Reason
	case Cancelled:
		return n.Name + " was cancelled"
	default:
		return n.Name + " failed"
	}
}

// Preview returns the tasks that would run and be skipped in a run that begins with the given resolved tasks, if every
// task that runs succeeds and skips nothing.
func (g *Graph) Preview(resolved []*record.ResolvedTask) (run, skipped []*Node) {
	decisions, skips := make([]Decision, len(g.Nodes)), Skips{}
	for _, s := range resolved {
		n := g.Node(s.Task)
		if n == nil {
			continue
		}
		decisions[n.Index].NeedsTeardown = NeedsTeardown(s)
		decisions[n.Index].FollowsUpstream = s.Cleanup == AfterRepeat
		if s.State.Terminal() {
			decisions[n.Index].State = StateOf(s.State)
			skips.AddResolved(n, s)
		}
	}
	stateOf := func(n *Node) Decision { return decisions[n.Index] }
	views := Views{}
	for i, n := range g.Nodes {
		if decisions[i].State.Ended() {
			continue
		}
		switch decisions[i] = Decide(n, stateOf, skips, views); decisions[i].State {
		case Running:
			decisions[i] = Decision{State: Succeeded, NeedsTeardown: true}
			run = append(run, n)
		case Skipped:
			skipped = append(skipped, n)
		case Waiting, Succeeded, Failed, UpstreamFailed, Cancelled:
		}
	}
	return run, skipped
}
