package core

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Status updates are most of what a short run costs Mesos. So an executor that is reused may report several states in
// one update, and core records each with its own time and events.

// coalesceWindow is how long an executor may hold the first updates of a run.
const coalesceWindow = api.Duration(100 * time.Millisecond)

// coalescing returns the settings for a task's definition. A new executor reports immediately, since placement times
// its start. TASK_RUNNING is held only while other runs are queued, when throughput matters more than latency.
func (t *task) coalescing() (window api.Duration, running bool) {
	if t.executor == nil || t.executor.ID == t.rec.Id {
		return 0, false
	}
	return coalesceWindow, t.Class().HasQueued()
}

// mayHaveCoalesced reports whether the first update from a task's executor is still to come, and may report several
// states. A new leader does not know which tasks reuse an executor.
func (t *task) mayHaveCoalesced() bool { return !t.rec.Started && t.Class().ReusesExecutors() }

// recordExit remembers an executor that has exited with status 0, as at the end of its linger time. It does so only
// after reporting every task that it has started.
func (m *master) recordExit(e ExecutorExited) {
	if !e.Clean {
		delete(m.cleanExits, e.Executor)
		return
	}
	if len(m.cleanExits) >= 10_000 {
		clear(m.cleanExits) // to limit the size; a forgotten exit counts as a crash
	}
	m.cleanExits[e.Executor] = m.now
}

// cleanExitWindow is how soon after an executor's exit the update of a task that came too late for it follows, in ms.
const cleanExitWindow = 2000

// hasExitedCleanly trusts only a recent exit. A delayed launch starts another executor with the same ID, whose exit
// Mesos may never report.
func (m *master) hasExitedCleanly(executor string) bool {
	at, ok := m.cleanExits[executor]
	return ok && at >= max(m.mesos.since, m.now-cleanExitWindow)
}

// mayHaveHeld reports whether an update ends a task whose executor may have started it, and held its first updates. The
// task then counts as started, so that holding updates never gives a run a free retry. It decides by the update, since
// a new leader does not know the task's executor.
func (m *master) mayHaveHeld(t *task, u *Update) bool {
	return t.mayHaveCoalesced() && u.State == MesosFailed && u.ReusedExecutor != "" &&
		!m.hasExitedCleanly(u.ReusedExecutor)
}

// markUnreported handles a task that has ended together with its executor. If that may have held updates, the command
// may have run, so the task must stay visible as an attempt of its own. It returns a suffix for the task's message.
func (t *task) markUnreported() string {
	t.mayHaveRun = t.mayHaveCoalesced() && (t.executor == nil || t.executor.ID != t.rec.Id)
	if !t.mayHaveRun {
		return ""
	}
	return "; its command may have started"
}

// replayCoalesced moves a task through the states that it had before an update.
func (m *master) replayCoalesced(t *task, u *Update) {
	switch {
	case u.Report != nil && u.Report.Coalesced != nil:
		c := u.Report.Coalesced
		m.replayState(t, taskStarting, c.Starting)
		if c.Running != nil {
			m.replayState(t, taskRunning, *c.Running)
		}
	case len(u.UUID) == 0 && t.mayHaveCoalesced() && u.State == MesosRunning:
		m.replayState(t, taskStarting, 0) // reconciliation has overtaken the executor's update
	}
}

// replayState records that a task entered a state ago ms earlier, but not before its previous state. Events have the
// time of the step, like all others, because the history orders them by it.
func (m *master) replayState(t *task, to record.TaskState, ago int64) {
	if t.rec.RunningAt != 0 || !canTransition(t.rec.State, to) {
		return
	}
	now, emitted := m.now, len(m.ready.Events)
	m.now -= max(min(ago, now-t.rec.StateAt), 0)
	m.transitionByUpdate(t, to, &Update{})
	m.now = now
	for _, e := range m.ready.Events[emitted:] {
		e.At = now
	}
}
