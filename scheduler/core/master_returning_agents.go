package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/connection"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// Mesos does not report the fate of every task on an agent that it has given up. When the agent returns, Mesos reports
// only the tasks that the agent knows, and not one whose launch was in flight. For an agent that did not reregister
// with a new master, it reports nothing until the agent times out, or ever, if it was marked as gone. So core watches
// the agent list and the offers.

// handleAgentList handles the tasks on agents that have returned, and on those that are overdue.
func (m *master) handleAgentList(list Agents) {
	if !m.mesos.subscribed {
		return
	}
	m.awaitStrayReports()
	m.mesos.listed, m.listedAt = true, m.now
	m.listing.finish(m.now)
	if list.OfferTimeout != m.mesos.offerTimeout {
		m.mesos.offerTimeout, m.offers.holdUntil = list.OfferTimeout, 0
	}
	m.applyList(list)
	if m.overdue.isDone() {
		m.overdue.agents = slices.Clone(list.Overdue)
	}
	m.endTasksOfReplaced()
	m.endInstancesOfReplaced(list.Agents)
	m.maybeQueryStrays()
}

// endTasksOfReplaced gives up the tasks that would wait forever for an agent that has returned with a new ID. The
// master may have forgotten the old one, and then nobody can mark it as gone.
func (m *master) endTasksOfReplaced() {
	for _, id := range m.givenUpAgents() {
		if !m.placer.IsReplaced(id) || m.overBudget() { // the next list continues
			continue
		}
		for _, hosted := range m.placer.TasksOn(m.placer.HostOf(id)) {
			if t := hosted.(*task); t.rec.Agent == id && t.rec.State == taskUnreachable && t.class.replaceAfter < 0 {
				m.tasks.end(t, taskLost, newAgentID+t.markUnreported(), "")
			}
		}
	}
}

// endInstancesOfReplaced does the same for all tasks of services. They are dead, so their replacements do not wait for
// unreachable.replace_after.
func (m *master) endInstancesOfReplaced(listed []placement.Agent) {
	if len(m.unreachable.byAgent) == 0 {
		return
	}
	isTaken := make(map[string]bool, len(listed)) // by URL
	for i := range listed {
		if a := &listed[i]; a.Active && a.URL != "" && m.unreachable.byAgent[a.ID] == nil {
			isTaken[a.URL] = true
		}
	}
	for _, id := range sortedKeys(m.unreachable.byAgent) {
		tasks := m.unreachable.byAgent[id]
		if !isTaken[tasks[0].rec.AgentUrl] || m.placer.IsListed(id) {
			continue
		}
		if m.overBudget() {
			m.requestList() // which continues
			return
		}
		for _, t := range slices.Clone(tasks) {
			m.recordDeath(t)
			m.tasks.end(t, taskLost, newAgentID, "")
		}
	}
}

const newAgentID = "its agent has returned with a new ID"

// awaitStrayReports handles the first list of a subscription. An agent may have returned meanwhile with the task of a
// per-agent service that was given up, and Mesos reports that only in the first reconciliation.
func (m *master) awaitStrayReports() {
	until := m.mesos.since + firstQueryDelay + resendTime
	if m.hasPerAgent && m.listedAt <= m.mesos.since && m.now < until && m.placer.AwaitReport(until) {
		m.timers.add(timer{at: until, kind: timerStrays})
	}
}

// isFromConnectedAgent reports whether an update shows that the master has the task's agent.
func (u *Update) isFromConnectedAgent() bool {
	return taskStateOf[u.State] != taskUnreachable && u.State != MesosGoneByOperator && u.State != MesosLost
}

// markOverdueUnreachable marks the next tasks on overdue agents as unreachable. Their jobs' policies then apply, as
// after any other loss of an agent.
func (m *master) markOverdueUnreachable() {
	for _, t := range m.scan(&m.overdue, maxTasksPerQuery, m.isOnOverdueAgent) {
		if t.rec.State == taskUnreachable {
			m.tasks.expireUnreachable(t)
			continue
		}
		m.transitionByUpdate(t, taskUnreachable, &Update{
			Message: "its agent did not return to the new master in time, or was marked as gone; " +
				"Mesos reports no status for it"})
	}
}

func (s *state) isOnOverdueAgent(t *task) bool {
	return s.connections.State(t.rec.Agent) == connection.Overdue
}

// queryReturned queries the unreachable and unreported tasks of agents that have returned. If the sign of their return
// was stale, Mesos responds that they are still unreachable.
func (m *master) queryReturned() {
	if m.mesos.windows.queries.isOpen() {
		m.query(m.scan(&m.returned, m.queryRoom(), func(t *task) bool {
			isUnreported := t.updateRound < m.mesos.firstRound
			return (t.rec.State == taskUnreachable || isUnreported) && m.isAcceptDone(t)
		}))
	}
}
