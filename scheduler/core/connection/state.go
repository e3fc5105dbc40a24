// Package connection has the state of each agent's connection to the Mesos master, and the table of its transitions.
// Core reports what Mesos says, and acts on the transitions. The state is not stored: a new leader learns it from its
// first offers, updates and list of agents.
package connection

import "slices"

// State is what is known of an agent's connection.
type State uint8

const (
	// Unlisted means that the master does not have the agent, or has yet to say so. Nothing is awaited from it.
	Unlisted State = iota
	// Connected means that it is listed as active, or has made an offer.
	Connected
	// Deactivated means that an operator has stopped its offers. Mesos does not show whether it disconnects meanwhile.
	Deactivated
	// Disconnected means that the master has noticed a broken connection, and waits for the agent.
	Disconnected
	// Recovered means that a new master knows it from its registry, and waits for it to reregister.
	Recovered
	// Reregistered means that it was recovered and has made an offer, but that no list has described it yet.
	Reregistered
	// Overdue means that it was recovered, and has missed its timeout. Mesos may never report its tasks.
	Overdue
	// Unreachable means that the master has given it up with its tasks, which may still be running.
	Unreachable
	// ShutDown means that its removal has ended a task. So it is known to be down, and no sign of a partition.
	ShutDown

	stateCount
)

// Event is something that Mesos, or the lack of tasks, says about an agent.
type Event uint8

// The first six are what a list of agents says. A list may be older than the events before it.
const (
	ListedActive Event = iota
	ListedDeactivated
	ListedDisconnected
	ListedRecovered
	ListedOverdue
	NotListed
	Offered
	Removed         // the master no longer has it
	TaskUnreachable // an update says so
	TaskRemoved     // an update says that a task has ended with the agent
	Emptied         // it has no live task any more
	Unsubscribed    // the next subscription may be to another master

	eventCount
)

// row leads to a state: from the states in from, or else from all but those in stays.
type row struct {
	next  State
	from  []State
	stays []State
}

// transitions is the state machine. The first row of an event that applies to a state decides. Without one, the state
// stays.
var transitions = [eventCount][]row{
	ListedActive:       {{next: Connected, stays: []State{ShutDown}}},
	ListedDeactivated:  {{next: Deactivated, stays: []State{ShutDown}}},
	ListedDisconnected: {{next: Disconnected, stays: []State{Unreachable, ShutDown}}},
	ListedRecovered:    {{next: Recovered}},
	ListedOverdue:      {{next: Overdue}},
	NotListed: {
		{next: Unreachable, from: []State{Recovered, Reregistered, Overdue}},
		{next: Unlisted, from: []State{Connected, Deactivated, Disconnected}},
	},
	Offered: {
		{next: Reregistered, from: []State{Recovered, Reregistered}},
		{next: Connected},
	},
	// Only a list ends the wait of a new master, since its updates do not cover all tasks of an agent.
	Removed: {
		{next: Recovered, from: []State{Reregistered}},
		{next: Unlisted, from: []State{Connected, Deactivated, Disconnected, ShutDown}},
	},
	TaskUnreachable: {{next: Unreachable, stays: []State{Recovered, Overdue}}},
	TaskRemoved:     {{next: ShutDown, from: []State{Unlisted, Connected, Deactivated, Disconnected}}},
	Emptied:         {{next: Unlisted, from: []State{Unreachable}}},
	Unsubscribed: {
		{next: Connected, from: []State{Reregistered}},
		{next: Unlisted, from: []State{Recovered, Overdue, Unreachable}},
	},
}

// Next returns the state after an event.
func (s State) Next(e Event) State {
	for _, r := range transitions[e] {
		applies := r.from == nil || slices.Contains(r.from, s)
		if applies && !slices.Contains(r.stays, s) {
			return r.next
		}
	}
	return s
}

// IsConnected reports whether the master has contact with the agent.
func (s State) IsConnected() bool { return s == Connected || s == Deactivated || s == Reregistered }

// IsRecovering reports whether the last list was of a new master that still waited for the agent.
func (s State) IsRecovering() bool { return s == Recovered || s == Reregistered }

// IsGivenUp reports whether the agent's tasks count as unreachable.
func (s State) IsGivenUp() bool { return s == Unreachable || s == Overdue }

// Transition is the effect of an event on an agent.
type Transition struct{ From, To State }

// IsReturn reports whether the agent is back. The master may have dropped its KILLs, and not know all of its tasks.
func (t Transition) IsReturn() bool {
	wasAway := t.From == Disconnected || t.From == Recovered || t.From.IsGivenUp()
	isReactivated := t.From == Deactivated && t.To == Connected
	return isReactivated || (wasAway && t.To.IsConnected())
}

// IsTimeout reports whether a new master has stopped waiting for the agent. It sends no update for its tasks.
func (t Transition) IsTimeout() bool { return t.From == Recovered && t.To == Unreachable }
