package core

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/connection"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// How long after the response to its ACCEPT a task without an update is queried, in ms.
const (
	confirmAfter      = 30_000
	confirmAfterError = 1_000
)

// handleConnecting responds to the driver's request to subscribe. It writes a record first, which succeeds only if no
// other scheduler leads.
func (m *master) handleConnecting() {
	leader := proto.CloneOf(m.leader)
	leader.Subscriptions++
	m.writeLeader(leader)
	m.handleDisconnected("the scheduler subscribes to Mesos again")
	m.offers.suppressed = !m.offers.hasDemand("")
	m.offers.further = nil
	listAfter := m.firstListDelay()
	m.mesos.listDeferred = listAfter > 0
	m.call(Subscribe{FrameworkID: m.cluster.FrameworkId, Roles: m.rolesToRequest(), Suppressed: m.offers.suppressed,
		ListAfter: listAfter})
}

// From manyAgents on, a new leader lists the agents a millisecond later for each agentsPerMilli.
const manyAgents, agentsPerMilli = 1000, 5

// firstListDelay returns how long launches go ahead of the list of agents, in ms. Most need only offers. But the master
// does nothing else while it lists agents, and the driver then queries each of them for its flags.
func (m *master) firstListDelay() int64 {
	if agents := len(m.census.known); agents >= manyAgents && !m.mesos.listed {
		return int64(agents / agentsPerMilli)
	}
	return 0
}

// maybeListEarly ends that delay for tasks with images, which wait for the flags of an agent.
func (m *master) maybeListEarly() {
	if !m.mesos.listDeferred || m.mesos.listed || !m.mesos.subscribed {
		return
	}
	for first := range m.placer.Lanes {
		if first.(*task).class.spec.NeedsImages() {
			m.mesos.listDeferred = false
			m.call(ListAgents{})
			return
		}
	}
}

// handleSubscribed resends pending kills and starts a reconciliation round.
func (m *master) handleSubscribed(e Subscribed) {
	if m.cluster.FrameworkId != e.FrameworkID {
		m.editCluster().FrameworkId = e.FrameworkID
	}
	m.mesos.subscribed, m.mesos.since, m.mesos.master = true, m.now, e.Master
	m.emit(&record.Event{Type: "scheduler.subscribed", Object: m.leader.Scheduler, Message: e.Master})
	m.recordUnsubscribed(0)
	m.acceptRoles(m.roles.requested)
	m.touchRollouts()
	m.runs.releaseHeldSchedules()
	m.offers.large = largeLaunches{}
	m.mesos.number++
	m.mesos.windows = newWindows(e.Window)
	m.mesos.taskListing = taskListing{isSupported: e.ListsTasks}
	m.tasks.resendKills()
	m.beginGrace()
	m.beginRound()
	m.mesos.firstRound = m.mesos.round
}

// recordUnsubscribed records since when there is no subscription, so that standbys can tell too. 0 means that there is.
func (m *master) recordUnsubscribed(since int64) {
	leader := proto.CloneOf(m.leader)
	leader.UnsubscribedAt = since
	m.writeLeader(leader)
}

func (m *master) handleDisconnected(reason string) {
	if m.mesos.subscribed {
		m.recordUnsubscribed(m.now)
		m.emit(&record.Event{
			Type:    "scheduler.disconnected",
			Object:  m.leader.Scheduler,
			Message: m.mesos.master,
			Reason:  redactedText(reason),
		})
	}
	m.census.reset()
	m.mesos.subscribed = false
	m.connections.ApplyToAll(connection.Unsubscribed)
	m.round, m.overdue, m.returned, m.toConfirm = round{}, taskScan{}, taskScan{}, nil
	m.mesos.windows = windows{}
	m.placer.ClearOffers()
}

func (m *master) handleResponded(e Responded) {
	m.mesos.windows.observe(e, m.now)
	if e.Took >= stallResponse {
		m.mesos.stalls.add(m.now-e.Took, m.now)
	}
}

// continuePaced continues the work that waits for room in a window, or is spread over steps.
func (m *master) continuePaced() {
	if !m.mesos.subscribed {
		return
	}
	m.trace.cluster(Applying)
	more := m.tasks.sendQueuedKills()
	m.markOverdueUnreachable()
	if m.outageSigns.hasNewLoss {
		m.stepAt(m.now + 1) // for updateOutage
	}
	m.queryReturned()
	m.queryUnconfirmed()
	m.continueRound()
	if w := &m.mesos.windows; w.took > 0 && m.expiryAt <= m.now { // Observe follows steps only
		m.expiryAt = w.tookAt + responseExpiry
		m.timers.add(timer{at: m.expiryAt, kind: timerReconcile})
	}
	if more || !m.overdue.isDone() ||
		m.mesos.windows.queries.isOpen() && (len(m.toConfirm) > 0 || !m.returned.isDone()) {
		m.offers.checkDue(m.now + queryInterval)
	}
}

// isAcceptDone reports whether a query cannot overtake a task's launch: Mesos has responded to its ACCEPT, or never
// will, since it rejects the calls of an older subscription.
func (m *master) isAcceptDone(t *task) bool { return t.acceptingIn != m.mesos.number }

// handleAccepted records that a launch has reached Mesos or never will. From now on its tasks can be queried.
func (m *master) handleAccepted(e Accepted) {
	for _, id := range e.Tasks {
		m.offers.large.markAccepted(id)
		t := m.taskByID[id]
		if t == nil || !t.live() {
			continue
		}
		t.acceptingIn = 0
		if t.rec.State != taskLaunching {
			continue // its first update came before
		}
		t.queryBackoff = confirmAfter
		if e.Err != "" {
			t.queryBackoff = confirmAfterError
		}
		m.timers.add(timer{at: m.now + int64(t.queryBackoff), kind: timerConfirm, task: t})
	}
}

// confirmLaunch queues a query for a task that has had no update since its launch.
func (m *master) confirmLaunch(t *task) {
	if t.rec.State == taskLaunching && m.mesos.subscribed {
		m.toConfirm = append(m.toConfirm, t)
	}
}

// queryUnconfirmed sends the next batch of these queries. Only then does a task's backoff begin.
func (m *master) queryUnconfirmed() {
	if !m.mesos.windows.queries.isOpen() {
		return
	}
	batch := slices.DeleteFunc(takeFirst(&m.toConfirm, m.queryRoom()),
		func(t *task) bool { return t.rec.State != taskLaunching })
	m.query(batch)
	for _, t := range batch {
		t.queryBackoff = min(2*t.queryBackoff, maxQueryBackoff)
		m.timers.add(timer{at: m.now + int64(t.queryBackoff), kind: timerConfirm, task: t})
	}
}
