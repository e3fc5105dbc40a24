package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Timing of the restore grace period, in ms: the minimum and maximum delay before querying all tasks again, and the
// maximum duration. Strays that cannot be killed by then must not block everything else.
const (
	minGraceBackoff = 15_000
	maxGraceBackoff = 60_000
	maxGracePeriod  = 5 * 60_000
)

// sentinelTask returns the ID to query after all others. No task ever has it.
func (m *master) sentinelTask() string { return m.cluster.Incarnation + "-all-told" }

// beginGrace restarts an unfinished restore grace period. It is called on each subscription.
func (m *master) beginGrace() {
	if m.inRestoreGrace() {
		m.grace = restoreGrace{since: m.now, backoff: minGraceBackoff, strays: map[string]struct{}{}}
		m.armGraceTimer()
		m.requestTaskList()
	}
}

// armGraceTimer sets the timer for handleGraceTimer.
func (m *master) armGraceTimer() {
	s := &m.grace
	s.retryAt = min(m.now+s.backoff, m.afterStall(s.since+maxGracePeriod))
	s.backoff = min(2*s.backoff, maxGraceBackoff)
	m.timers.add(timer{at: s.retryAt, kind: timerGrace})
}

// queryAll sends an implicit RECONCILE, followed by one for the sentinel during the restore grace period.
func (m *master) queryAll() {
	m.implicitAt = m.now
	m.call(Reconcile{})
	if m.inRestoreGrace() {
		m.call(Reconcile{Tasks: []TaskAgent{{Task: m.sentinelTask()}}})
	}
}

// handleGraceTimer queries all tasks again, so that live strays get another KILL, or ends the grace period if it has
// timed out.
func (m *master) handleGraceTimer() {
	s := &m.grace
	switch {
	case !m.inRestoreGrace() || !m.mesos.subscribed || m.now < s.retryAt: // a timer of an earlier subscription
		return
	case m.now >= m.afterStall(s.since+maxGracePeriod) && s.reported:
		m.endGrace(fmt.Sprintf("%d tasks that the backup did not know could not be killed in time", len(s.strays)))
		return
	case m.now >= m.afterStall(s.since+maxGracePeriod):
		m.endGrace("Mesos did not report all of its tasks in time")
		return
	}
	if m.mesos.windows.queries.isOpen() && m.mesos.kills.byJob[nil] == nil { // otherwise the last query is not done
		m.queryAll()
	}
	m.armGraceTimer()
}

// markAllReported records that Mesos has reported all of its tasks.
func (m *master) markAllReported() {
	m.grace.reported = true
	m.maybeEndGrace()
}

// addStray records a task that must end before the restore grace period can.
func (m *master) addStray(task string) {
	if s := &m.grace; s.strays != nil {
		if _, known := s.strays[task]; !known {
			s.strays[task] = struct{}{}
			s.killed++
		}
	}
}

func (m *master) removeStray(task string) {
	if m.grace.strays != nil {
		delete(m.grace.strays, task)
		m.maybeEndGrace()
	}
}

func (m *master) maybeEndGrace() {
	if m.inRestoreGrace() && m.grace.reported && len(m.grace.strays) == 0 {
		m.endGrace(fmt.Sprintf("%d tasks that the backup did not know were killed", m.grace.killed))
	}
}

// endGrace ends the restore grace period, so that tasks launch and deploys progress.
func (m *master) endGrace(message string) {
	m.editCluster().Unsettled = false
	m.grace = restoreGrace{}
	m.graceEndedAt = m.now
	m.placer.WantsOffers = true
	m.touchRollouts()
	m.emit(&record.Event{Type: "scheduler.settled", Object: m.leader.Scheduler, Message: message})
}

// trustsMasterHealth reports whether to prefer the health that the master remembers over the record's: executors do not
// repeat reports that they sent after the backup was made. They do repeat a failing readiness check, which corrects a
// stale success. Otherwise the master may be out of date.
func (m *master) trustsMasterHealth(t *task) bool {
	return m.predatesRestore(t) && (m.inRestoreGrace() || !t.rec.HasHealth || t.rec.ChecksReadiness && !t.rec.Healthy)
}
