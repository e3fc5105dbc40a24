package core

import (
	"cmp"
	"maps"

	"github.com/perigee-sched/perigee/scheduler/core/connection"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/service"
)

// This file tells package connection what Mesos says about agents, acts on the transitions, and stores the absent
// agents.
//
// A new master reports nothing about the tasks of an agent until it reregisters. That briefly applies to all agents
// after every failover, so their tasks keep their state and stay in routing. They are only unconfirmed. The same goes
// for a disconnected agent, which may only be restarting.

// isConnected reports whether the master has contact with an agent.
func (s *state) isConnected(agent string) bool { return s.connections.State(agent).IsConnected() }

// areAgentsRecovering reports whether the last list of agents was incomplete, since a new master waited for some.
func (s *state) areAgentsRecovering() bool { return s.connections.Any(connection.State.IsRecovering) }

// applyToAgent reports an event of an agent's connection.
func (m *master) applyToAgent(id string, e connection.Event) {
	t := m.connections.Apply(id, e)
	if t.IsReturn() || t.IsTimeout() {
		m.returned.agents = append(m.returned.agents, id)
	}
	if t.IsReturn() {
		m.tasks.resendKillsTo(id)
	}
	if t.From.IsGivenUp() != t.To.IsGivenUp() {
		m.noteAbsenceChange()
	}
}

// applyList reports what a list says about each agent. Placement must already know the list.
func (m *master) applyList(list Agents) {
	for i := range list.Agents {
		switch a := &list.Agents[i]; {
		case a.Active:
			m.applyToAgent(a.ID, connection.ListedActive)
		case a.Barred == placement.BarredDeactivated:
			m.applyToAgent(a.ID, connection.ListedDeactivated)
		default:
			m.applyToAgent(a.ID, connection.ListedDisconnected)
		}
	}
	isInRegistry := make(map[string]bool, len(list.Recovered)+len(list.Overdue))
	for _, id := range list.Recovered {
		isInRegistry[id] = true
		m.applyToAgent(id, connection.ListedRecovered)
	}
	for _, id := range list.Overdue {
		isInRegistry[id] = true
		m.applyToAgent(id, connection.ListedOverdue)
	}
	isMissing := func(id string, _ connection.State) bool { return !m.placer.IsRegistered(id) && !isInRegistry[id] }
	for _, id := range m.connections.Select(isMissing) {
		m.applyToAgent(id, connection.NotListed)
		if !m.hasTasksOn(id) {
			m.applyToAgent(id, connection.Emptied)
		}
	}
	m.recordAbsences(list.Recovered)
}

func (s *state) hasTasksOn(agent string) bool {
	for range s.placer.Residents(agent) {
		return true
	}
	return s.unreachable.byAgent[agent] != nil
}

// givenUpAgents returns the agents whose tasks count as unreachable, by ID.
func (s *state) givenUpAgents() []string {
	if !s.connections.Any(connection.State.IsGivenUp) {
		return nil
	}
	return s.connections.Select(func(_ string, c connection.State) bool { return c.IsGivenUp() })
}

// recordAbsences stores the agents that are recovered, or have tasks that seem alive but no connection.
func (m *master) recordAbsences(recovered []string) {
	absent := service.AbsentAgents{}
	add := func(id string, contact service.Contact) {
		absent[validText(id)] = service.Absence{Contact: contact, Since: cmp.Or(m.absent[id].Since, m.now)}
	}
	for id := range m.placer.OccupiedAgents {
		if !m.isConnected(id) {
			add(id, service.Disconnected)
		}
	}
	for _, id := range recovered {
		add(id, service.Recovered)
	}
	if !maps.Equal(absent, m.absent) {
		m.absent = absent
		m.storeAbsences()
	}
}

func (m *master) storeAbsences() {
	m.editCluster().AbsentAgents = m.absent.Records()
	m.noteAbsenceChange()
}

// handleOffers reports that the agents of some offers are connected. That ends a stored absence only if the agent was
// disconnected: while agents reregister with a new master, lists are frequent, and a write for each offer would be too
// much.
func (m *master) handleOffers(offers []placement.Offer) {
	absences := len(m.absent)
	for i := range offers {
		id := offers[i].Agent
		m.applyToAgent(id, connection.Offered)
		if m.absent[id].Contact == service.Disconnected {
			delete(m.absent, id)
		}
		m.noteSignOfLife(id)
		if m.cluster.Outage != nil && m.census.known[id] == nil {
			m.noteJoin(id)
		}
	}
	if len(m.absent) != absences {
		m.storeAbsences()
	}
}

// absenceTouchInterval is the least time between two touches of all rollouts for agents that leave or return, in ms.
// Thousands of agents may do so within a few seconds.
const absenceTouchInterval = 1_000

// noteAbsenceChange has the rollouts touched soon, since an agent has become absent or unreachable, or has returned.
func (m *master) noteAbsenceChange() {
	if m.absenceTouchAt == 0 {
		m.absenceTouchAt = max(m.now, m.absenceTouchedAt+absenceTouchInterval)
		m.timers.add(timer{at: m.absenceTouchAt, kind: timerAbsence})
	}
}

func (m *master) touchForAbsences() {
	m.absenceTouchAt, m.absenceTouchedAt = 0, m.now
	m.touchRollouts()
}
