package core

import "github.com/perigee-sched/perigee/api"

// An operator may drain an agent and have it marked as gone afterwards. The agent then reports TASK_GONE_BY_OPERATOR as
// soon as a task's executor begins to stop it, and drops the executor's later updates. So core treats that update as
// TASK_KILLING. The task has ended when its executor exits, or when its shutdown grace period is over. Only then is the
// update acknowledged, because the acknowledgement removes the agent.

// isStillStopping reports whether a task that Mesos reports as gone is still being stopped.
func (m *master) isStillStopping(t *task, u *Update) bool {
	if u.State != MesosGoneByOperator || t.exited || t.goneDeadline != 0 && m.now >= m.goneDue(t) {
		return false
	}
	// The master remembers only the state:.
	return u.Source == SourceExecutor && u.Report != nil && u.Report.Phase == api.PhaseStop ||
		u.Reason == "RECONCILIATION" && t.rec.State == taskKilling && t.rec.Reason == reasonDraining
}

// reasonDraining is Mesos's reason for updates of tasks that end because their agent is drained.
const reasonDraining = "AGENT_DRAINING"

// deferGone postpones the end of such a task, and the acknowledgement of its update.
func (m *master) deferGone(t *task, uuid []byte) {
	if len(uuid) > 0 {
		t.goneUUID = string(uuid)
	}
	if t.goneDeadline == 0 {
		t.goneDeadline = m.now + shutdownGrace(t.class.spec)
		m.timers.add(timer{at: t.goneDeadline, kind: timerGone, task: t})
	}
}

// goneDue returns the end of a task's grace period after deferGone. A clock jump restarts it.
func (m *master) goneDue(t *task) int64 {
	return max(t.goneDeadline, m.clockJumpedAt+shutdownGrace(t.class.spec))
}

func (m *master) expireGone(t *task) {
	if t.live() && m.goneDue(t) > m.now {
		m.timers.add(timer{at: m.goneDue(t), kind: timerGone, task: t})
		return
	}
	m.finishGone(t)
}

// finishGone ends a task after deferGone, and acknowledges its update.
func (m *master) finishGone(t *task) {
	if t.live() {
		message := Causes[reasonDraining].Description
		if t.stopping() {
			message = ""
		}
		m.tasks.end(t, taskKilled, message, reasonDraining)
	}
	if t.goneUUID != "" {
		m.call(Acknowledge{Task: t.rec.Id, Agent: t.rec.Agent, UUID: []byte(t.goneUUID)})
		t.goneUUID = ""
	}
}

// handleExecutorExit handles the end of an executor's process. The task's own update has more detail, so this ends only
// tasks that deferGone has postponed. An executor has the ID of the first task that it ran.
func (m *master) handleExecutorExit(e ExecutorExited) {
	m.recordExit(e)
	t := m.taskByID[e.Executor]
	if t == nil || t.rec.Agent != e.Agent {
		return
	}
	if t.executor != nil {
		t.executor.Exited = true
		if t.executor.Task != nil {
			t = t.executor.Task.(*task)
		}
	}
	t.exited = true
	if t.goneDeadline != 0 {
		m.finishGone(t)
	}
}
