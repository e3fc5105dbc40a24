package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// Mesos does not say what became of all tasks of an agent that it has given up. When the agent returns, Mesos
// reports only those that the agent knows, and not one whose launch was under way. And of an agent that did not
// return to a new master, it says nothing until the agent's time is over, or ever, if it was marked as gone. So
// core follows the list of agents and their offers.

// agentsListed handles the tasks on agents that have returned, and on those that are overdue.
func (m *master) agentsListed(list Agents) {
	if !m.mesos.subscribed {
		return
	}
	m.awaitAgents(list.Recovered)
	m.mesos.overdue = make(map[string]bool, len(list.Overdue))
	for _, id := range list.Overdue {
		m.mesos.overdue[id] = true
	}
	if len(list.Overdue) > 0 {
		m.giveUpOverdue()
	}
	returned := map[string]bool{}
	for i := range list.Agents {
		if a := &list.Agents[i]; a.Active && m.mesos.away[a.ID] {
			returned[a.ID] = true
		}
	}
	m.askAbout(returned)
}

// agentsOffered handles the tasks on agents that have returned.
func (m *master) agentsOffered(offers []placement.Offer) {
	returned := map[string]bool{}
	for i := range offers {
		if id := offers[i].Agent; m.mesos.away[id] {
			returned[id] = true
		}
	}
	m.askAbout(returned)
}

// giveUpOverdue makes the tasks on overdue agents unreachable. From then on their jobs decide, as after any other
// loss of an agent.
func (m *master) giveUpOverdue() {
	for _, t := range m.launchedTasks(func(t *task) bool { return m.mesos.overdue[t.rec.Agent] }) {
		if t.rec.State == taskUnreachable {
			m.tasks.giveUp(t)
			continue
		}
		m.isAway(t)
		m.moveByUpdate(t, taskUnreachable, &Update{
			Message: "its agent did not return to the new master in time, or was marked as gone; Mesos does not answer for it"})
	}
}

// isAway remembers that the agent of a task is unreachable, so that its return is noticed.
func (m *master) isAway(t *task) {
	if m.mesos.away == nil {
		m.mesos.away = map[string]bool{}
	}
	m.mesos.away[t.rec.Agent] = true
}

// askAbout asks for the unreachable tasks of agents that have returned. If the news was older than their loss,
// the answer is that they are still unreachable.
func (m *master) askAbout(agents map[string]bool) {
	if len(agents) == 0 {
		return
	}
	for id := range agents {
		delete(m.mesos.away, id)
	}
	unclear := m.launchedTasks(func(t *task) bool { return agents[t.rec.Agent] && t.answered && t.rec.State == taskUnreachable })
	for some := range slices.Chunk(unclear, maxAsked) {
		m.ask(some)
	}
}
