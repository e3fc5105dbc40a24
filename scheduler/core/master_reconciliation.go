package core

import "github.com/perigee-sched/perigee/scheduler/core/connection"

// Timing of reconciliation, in ms. Core requeries missing tasks with exponential backoff. A new round starts
// reconcileInterval after all tasks were reported. Responses share the stream with offers, so pending tasks get their
// first offers before a round starts.
const (
	firstQueryDelay   = 1_000 // from SUBSCRIBED to implicit reconciliation, and from there to the first explicit one
	queryInterval     = 50
	minQueryBackoff   = 15_000
	maxQueryBackoff   = 5 * 60_000
	reconcileInterval = 10 * 60_000
	// unreachableInterval is how often unreachable tasks are queried. When an operator marks their agent as gone, Mesos
	// reports only the newest --max_unreachable_tasks_per_framework.
	unreachableInterval = 60_000
	maxTasksPerQuery    = 500 // tasks in one call
)

// An implicit RECONCILE cannot be paced: the master does nothing else until it has reported all tasks. But nothing else
// reports strays. So above maxImplicitTasks it is sent only if an agent's allocation has suggested a stray for
// strayEvidenceTime, or after maxImplicitInterval, both in ms.
const (
	maxImplicitTasks    = 20_000
	strayEvidenceTime   = 60_000
	maxImplicitInterval = 24 * 60 * 60_000
)

// round is the progress of reconciliation.
type round struct {
	phase   roundPhase
	queryAt int64 // when to continue, Unix ms; 0 while not subscribed
	backoff int64 // how long to wait for responses before retrying, ms
	pass    taskScan
	queried bool // this pass has found a task to query

	unreachableAt int64 // when to query the unreachable tasks, Unix ms; 0 if there were none
}

type roundPhase uint8

const (
	roundStarting  roundPhase = iota
	roundUnsettled            // queries the tasks that are starting or stopping, whose state is most likely stale
	roundMissing              // queries all tasks that Mesos has not reported
	roundComplete
)

// beginRound starts a reconciliation round.
func (m *master) beginRound() {
	m.mesos.round++
	m.round = round{backoff: minQueryBackoff}
	m.scheduleQuery(firstQueryDelay)
}

func (m *master) scheduleQuery(wait int64) {
	m.round.queryAt = m.now + wait
	m.timers.add(timer{at: m.round.queryAt, kind: timerReconcile})
}

// continueRound sends the next request of a round, if it is due and the window has room.
func (m *master) continueRound() {
	m.requeryUnreachable()
	switch r := &m.round; {
	case r.queryAt == 0 || m.now < r.queryAt || !m.mesos.windows.queries.isOpen():
	case r.phase == roundComplete:
		m.beginRound()
	case r.phase != roundStarting:
		m.continuePass()
	case m.needsImplicit():
		r.phase = roundMissing
		m.queryAll()
		m.scheduleQuery(firstQueryDelay)
	default:
		r.phase = roundUnsettled
		m.continuePass()
	}
}

// requeryUnreachable passes the unreachable agents to queryReturned every unreachableInterval.
func (m *master) requeryUnreachable() {
	r := &m.round
	if r.unreachableAt != 0 && m.now >= r.unreachableAt {
		r.unreachableAt = 0
		if m.returned.isDone() {
			m.returned.agents = m.givenUpAgents()
		}
	}
	if r.unreachableAt == 0 && m.connections.Any(connection.State.IsGivenUp) {
		r.unreachableAt = m.now + unreachableInterval
		m.timers.add(timer{at: r.unreachableAt, kind: timerReconcile})
	}
}

// needsImplicit reports whether a round starts with an implicit RECONCILE.
func (m *master) needsImplicit() bool {
	return m.running <= maxImplicitTasks || m.inRestoreGrace() ||
		m.now >= max(m.implicitAt, m.leader.ElectedAt)+maxImplicitInterval ||
		m.now >= max(m.listedAt, m.mesos.since)+reconcileInterval // without lists of agents, strays leave no evidence
}

// maybeQueryStrays sends an implicit RECONCILE if rounds do not, and the lists of agents suggest a stray.
func (m *master) maybeQueryStrays() {
	if m.running > maxImplicitTasks && m.now >= m.implicitAt+reconcileInterval && m.mesos.windows.queries.isOpen() &&
		m.placer.MayHaveStrays(m.now-strayEvidenceTime-m.mesos.stalls.after(m.now-reconcileInterval)) {
		m.queryAll()
	}
}

// continuePass queries the next batch of a pass over all tasks.
func (m *master) continuePass() {
	r := &m.round
	if r.pass.isDone() {
		r.pass, r.queried = m.scanAll(), false
	}
	batch := m.scan(&r.pass, m.queryRoom(), m.needsQuery)
	m.query(batch)
	r.queried = r.queried || len(batch) > 0
	switch {
	case !r.pass.isDone():
		m.scheduleQuery(queryInterval)
	case r.phase == roundUnsettled:
		r.phase = roundMissing
		m.scheduleQuery(queryInterval)
	case r.queried:
		m.scheduleQuery(r.backoff)
		r.backoff = min(2*r.backoff, maxQueryBackoff)
	default:
		r.phase = roundComplete
		m.scheduleQuery(reconcileInterval)
	}
}

// needsQuery reports whether the current pass reconciles a task explicitly.
func (m *master) needsQuery(t *task) bool {
	return t.updateRound < m.mesos.round && m.isAcceptDone(t) &&
		(m.round.phase != roundUnsettled || t.rec.State != taskRunning || t.awaitsReadyAfter())
}

// queryRoom returns how many tasks the next RECONCILE may name.
func (m *master) queryRoom() int { return min(m.mesos.windows.queries.room(), maxTasksPerQuery) }

// query sends an explicit RECONCILE for tasks.
func (m *master) query(tasks []*task) {
	if len(tasks) == 0 {
		return
	}
	names := make([]TaskAgent, len(tasks))
	for i, t := range tasks {
		names[i] = TaskAgent{Task: t.rec.Id, Agent: t.rec.Agent}
	}
	m.call(Reconcile{Tasks: names})
}
