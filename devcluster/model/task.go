package model

import (
	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
)

// forward sends an update to its framework. If the update needs an acknowledgement, forward records it
// in the task.
func (ma *master) forward(f *framework, s mesos.TaskStatus) {
	if s.UUID != nil {
		if t := f.tasks.get(s.TaskID.Value); t != nil {
			t.updateState, t.updateUUID = s.GetState(), s.UUID
		}
	}
	ma.send(f, &scheduler.Event{Type: scheduler.Event_UPDATE, Update: &scheduler.Event_Update{Status: s}})
}

// statusUpdate handles an update from an agent. latest is the agent's newest state of the task, which
// may be ahead of the update.
func (ma *master) statusUpdate(agentID, frameworkID string, s mesos.TaskStatus, latest mesos.TaskState) {
	slave := ma.slaves.get(agentID)
	if slave == nil {
		return
	}
	if f := ma.frameworks.get(frameworkID); f != nil && f.state == connected {
		ma.forward(f, s)
	}
	if t := slave.tasks.get(taskKey{frameworkID, s.TaskID.Value}); t != nil {
		ma.updateTask(t, s, latest)
	}
}

// updateTask applies a new state. A task's resources are free as soon as it ends, even before the
// acknowledgement.
func (ma *master) updateTask(t *task, s mesos.TaskStatus, latest mesos.TaskState) {
	isInactive := func(s mesos.TaskState) bool { return isTerminal(s) || s == mesos.TASK_UNREACHABLE }
	ends := !isInactive(t.state) && isInactive(latest)
	if !isTerminal(t.state) {
		t.state = latest
		if isTerminal(latest) && t.slave != nil {
			t.slave.subUsed(t.framework, t.bag)
		}
	}
	s.Data = nil
	if ma.m.addStatus(&t.taskState, s) {
		ma.publishTaskUpdated(t, s)
	}
	if ends && t.slave != nil {
		ma.recoverResources(t.framework, t.slave, roleOfBag(t.bag), t.bag, noFilter)
	}
}

func roleOfBag(b bag) string {
	if len(b) == 0 {
		return ""
	}
	return b[0].role
}

// removeTask moves a task to the completed ones, which operators can still list. Unreachable tasks are
// kept separately, so that they are recognized when they return.
func (ma *master) removeTask(t *task, unreachable bool) {
	id := t.id
	t.framework.tasks.delete(id)
	if t.slave != nil {
		if !isTerminal(t.state) {
			t.slave.subUsed(t.framework, t.bag)
		}
		t.slave.tasks.delete(taskKey{t.framework.id, id})
		delete(t.slave.killed, taskKey{t.framework.id, id})
		t.slave = nil
	}
	if unreachable {
		t.framework.unreachable.set(id, t)
		if t.framework.unreachable.len() > maxCompletedTasks {
			t.framework.unreachable.deleteOldest()
		}
		return
	}
	t.framework.unreachable.delete(id)
	t.framework.done = append(t.framework.done, t)
	if n := len(t.framework.done); n > 2*maxCompletedTasks {
		t.framework.done = append([]*task(nil), t.framework.done[n-maxCompletedTasks:]...)
	}
}

func (ma *master) removeExecutor(s *slave, e *slaveExecutor) {
	s.executors.delete(taskKey{e.framework.id, e.info.ExecutorID.Value})
	s.subUsed(e.framework, e.bag)
	ma.recoverResources(e.framework, s, roleOfBag(e.bag), e.bag, noFilter)
}

// acknowledge handles ACKNOWLEDGE. It forwards the call to the agent, since only the agent knows whether
// an update is pending.
func (ma *master) acknowledge(f *framework, c *scheduler.Call_Acknowledge) {
	s := ma.slaves.get(c.AgentID.Value)
	if s == nil || !s.connected {
		return
	}
	if t := s.tasks.get(taskKey{f.id, c.TaskID.Value}); t != nil {
		if t.updateUUID == nil {
			return
		}
		if isTerminal(t.updateState) && string(t.updateUUID) == string(c.UUID) {
			ma.removeTask(t, false)
		}
	}
	id, uuid := c.TaskID.Value, c.UUID
	ma.sendToAgent(s, func(a *agent) { a.handleAck(f.id, id, uuid) })
	ma.maybeFinishDrain(s)
}

// kill handles KILL. For an unknown task, it responds as for RECONCILE. It records the kill in case the agent is
// disconnected.
func (ma *master) kill(f *framework, c *scheduler.Call_Kill) {
	id := c.TaskID.Value
	t := f.tasks.get(id)
	if t == nil {
		ma.reconcileTask(f, id, c.AgentID)
		return
	}
	if c.AgentID != nil && c.AgentID.Value != t.agentID {
		return
	}
	t.slave.killed[taskKey{f.id, id}] = true
	policy := c.KillPolicy
	ma.sendToAgent(t.slave, func(a *agent) { a.killTask(f.id, id, policy) })
}

func (ma *master) shutdownExecutor(f *framework, c *scheduler.Call_Shutdown) {
	if s := ma.slaves.get(c.AgentID.Value); s != nil {
		id := c.ExecutorID.Value
		ma.sendToAgent(s, func(a *agent) { a.shutdownExecutor(f.id, id) })
	}
}

func (ma *master) forwardMessage(f *framework, c *scheduler.Call_Message) {
	if s := ma.slaves.get(c.AgentID.Value); s != nil {
		id, data := c.ExecutorID.Value, c.Data
		ma.sendToAgent(s, func(a *agent) { a.forwardMessage(f.id, id, data) })
	}
}

// executorMessage forwards an executor's message to its framework.
func (ma *master) executorMessage(agentID, frameworkID, executorID string, data []byte) {
	if f := ma.frameworks.get(frameworkID); f != nil && ma.slaves.has(agentID) {
		ma.send(f, &scheduler.Event{Type: scheduler.Event_MESSAGE, Message: &scheduler.Event_Message{
			AgentID: mesos.AgentID{Value: agentID}, ExecutorID: mesos.ExecutorID{Value: executorID}, Data: data}})
	}
}

// exitedExecutor notifies the framework that a custom executor has exited.
func (ma *master) exitedExecutor(agentID, frameworkID, executorID string, status int32) {
	s := ma.slaves.get(agentID)
	if s == nil {
		return
	}
	e := s.executors.get(taskKey{frameworkID, executorID})
	if e == nil {
		return
	}
	ma.removeExecutor(s, e)
	ma.send(e.framework, &scheduler.Event{Type: scheduler.Event_FAILURE, Failure: &scheduler.Event_Failure{
		AgentID: &mesos.AgentID{Value: agentID}, ExecutorID: &mesos.ExecutorID{Value: executorID}, Status: &status}})
}

// reconcile handles RECONCILE for the named tasks, or for all current ones if none is named.
func (ma *master) reconcile(f *framework, c *scheduler.Call_Reconcile) {
	for i := range c.Tasks {
		ma.reconcileTask(f, c.Tasks[i].TaskID.Value, c.Tasks[i].AgentID)
	}
	if len(c.Tasks) == 0 {
		for _, t := range f.tasks.all() {
			ma.forward(f, ma.latestStatus(t))
		}
	}
}

// latestStatus returns the last state sent to the framework. The agent may know a newer one.
func (ma *master) latestStatus(t *task) mesos.TaskStatus {
	state := t.state
	if t.updateUUID != nil {
		state = t.updateState
	}
	s := ma.m.status(statusFields{task: t.id, agent: t.agentID, state: state,
		source: mesos.SOURCE_MASTER,
		reason: mesos.REASON_RECONCILIATION, message: "Reconciliation: Latest task state", executor: t.executorID})
	inheritStatus(&s, t.history)
	return s
}

// inheritStatus copies the health of the task's last status and the container of its last status that had one.
func inheritStatus(s *mesos.TaskStatus, history *statusHistory) {
	if history != nil {
		s.Healthy, s.CheckStatus = history.healthy, history.check
	}
	for h := history; h != nil && s.ContainerStatus == nil; h = h.earlier {
		s.ContainerStatus = h.container
	}
}

func (ma *master) reconcileTask(f *framework, id string, agent *mesos.AgentID) {
	if t := f.tasks.get(id); t != nil {
		ma.forward(f, ma.latestStatus(t))
		return
	}
	fields := statusFields{
		task: id, agent: agent.GetValue(), source: mesos.SOURCE_MASTER, reason: mesos.REASON_RECONCILIATION,
	}
	var since *mesos.TimeInfo
	switch {
	case agent != nil && ma.recovered.has(agent.Value), agent == nil && ma.recovered.len() > 0:
		return // the agent may still report the task; the framework must retry
	case agent != nil && ma.slaves.has(agent.Value):
		fields.state, fields.message = mesos.TASK_GONE, "Reconciliation: Task is unknown to the agent"
	case agent != nil && ma.unreachable.has(agent.Value):
		fields.state, fields.message = mesos.TASK_UNREACHABLE, "Reconciliation: Task is unreachable"
		since = timeInfo(ma.unreachable.get(agent.Value).at)
	case agent != nil && ma.gone[agent.Value]:
		fields.state, fields.message = mesos.TASK_GONE_BY_OPERATOR, "Reconciliation: Task is gone"
	default:
		fields.state, fields.message = mesos.TASK_UNKNOWN, "Reconciliation: Task is unknown"
	}
	fields.state = orLost(f.partitionAware, fields.state)
	s := ma.m.status(fields)
	s.UnreachableTime = since
	ma.forward(f, s)
}
