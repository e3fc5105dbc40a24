package connection

import "slices"

// Agents has the connections of all agents, by ID. The zero value knows none, so all are Unlisted.
type Agents struct {
	byID   map[string]agent
	counts [stateCount]int // not of Unlisted
}

type agent struct {
	state State
	// lostAt is when the master lost it unexpectedly, Unix ms; 0 once there is proof of its return. It outlasts states:
	// a subscription may end meanwhile, and a list is no proof.
	lostAt int64
}

func (as *Agents) put(id string, a agent) {
	if a == (agent{}) {
		delete(as.byID, id)
		return
	}
	if as.byID == nil {
		as.byID = map[string]agent{}
	}
	as.byID[id] = a
}

// State returns the state of an agent.
func (as *Agents) State(id string) State { return as.byID[id].state }

// Apply moves an agent to its next state.
func (as *Agents) Apply(id string, e Event) Transition {
	a := as.byID[id]
	t := Transition{From: a.state, To: a.state.Next(e)}
	if t.From != t.To {
		as.counts[t.From]--
		as.counts[t.To]++
		a.state = t.To
		as.put(id, a)
	}
	return t
}

// ApplyToAll moves all agents to their next states.
func (as *Agents) ApplyToAll(e Event) {
	for id := range as.byID {
		as.Apply(id, e)
	}
}

// Any reports in constant time whether some agent that is not Unlisted is in a state that matches.
func (as *Agents) Any(matches func(State) bool) bool {
	for s := Unlisted + 1; s < stateCount; s++ {
		if as.counts[s] > 0 && matches(s) {
			return true
		}
	}
	return false
}

// Select returns the sorted IDs of the agents that match, and are not Unlisted.
func (as *Agents) Select(matches func(id string, s State) bool) (ids []string) {
	for id, a := range as.byID {
		if a.state != Unlisted && matches(id, a.state) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// RecordLoss records when an agent was lost. Mesos reports that for each task and for the agent, and the first counts.
func (as *Agents) RecordLoss(id string, at int64) {
	if a := as.byID[id]; a.lostAt == 0 || at < a.lostAt {
		a.lostAt = at
		as.put(id, a)
	}
}

// ForgetLoss undoes RecordLoss, and reports whether the agent was lost.
func (as *Agents) ForgetLoss(id string) (wasLost bool) {
	a := as.byID[id]
	if a.lostAt == 0 {
		return false
	}
	a.lostAt = 0
	as.put(id, a)
	return true
}

// Losses yields the lost agents with the times of their losses, in no order. The caller may call ForgetLoss meanwhile.
func (as *Agents) Losses(yield func(id string, at int64) bool) {
	for id, a := range as.byID {
		if a.lostAt != 0 && !yield(id, a.lostAt) {
			return
		}
	}
}
