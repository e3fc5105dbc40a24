package model

import (
	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/executor"
)

// runTask handles a task from the master. newExecutor is true if the master knows no executor with the task's executor
// id.
func (a *agent) runTask(info *mesos.FrameworkInfo, t *queuedTask, newExecutor bool) {
	if a.state == recovering || a.state == shuttingDown || t.agentID != a.id {
		return
	}
	f := a.frameworks.get(info.ID.Value)
	if f == nil {
		f = a.addFramework(info)
	}
	if f.terminating {
		return
	}
	id := executorIDOf(t.info)
	drop := func(reason mesos.TaskStatus_Reason, text string) {
		s := a.m.status(statusFields{task: t.id, agent: a.id,
			state:  orLost(f.partitionAware, mesos.TASK_DROPPED),
			source: mesos.SOURCE_AGENT, reason: reason, message: text, executor: &mesos.ExecutorID{Value: id}})
		a.enqueueUpdate(f.id(), a.withUUID(s))
		a.removeIfIdle(f)
	}
	e := f.executors.get(id)
	command := t.info.Executor == nil
	switch {
	case a.drainConfig != nil:
		drop(mesos.REASON_AGENT_DRAINING, "Task was received while agent was already draining")
		a.exitUnlaunched(f, t.info, newExecutor)
		return
	case !a.hasReservations(t.info.Resources):
		drop(mesos.REASON_RESOURCES_UNKNOWN,
			"The checkpointed resources being used by the task or task group are unknown to the agent")
		a.exitUnlaunched(f, t.info, newExecutor)
		return
	case !a.hasReservations(t.info.Executor.GetResources()):
		drop(mesos.REASON_RESOURCES_UNKNOWN,
			"The checkpointed resources being used by the executor are unknown to the agent")
		a.exitUnlaunched(f, t.info, newExecutor)
		return
	case command && e != nil:
		drop(mesos.REASON_TASK_INVALID, "Cannot reuse an already existing executor for a command task")
		return
	case !command && newExecutor && e != nil:
		drop(mesos.REASON_EXECUTOR_TERMINATED, "Master wants to launch executor, but one already exists")
		if e.state == executorTerminated {
			a.sendExited(e, -1)
		} else {
			a.shutdown(e)
		}
		return
	case !command && !newExecutor && e == nil:
		drop(mesos.REASON_EXECUTOR_TERMINATED, "No executor is expected to launch and there is none running")
		return
	}
	if e == nil {
		e = a.addExecutor(f, t.info)
	}
	a.queueTask(f, e, t)
}

// exitUnlaunched reports an executor as exited that the master already counts but that was never
// launched.
func (a *agent) exitUnlaunched(f *agentFramework, t *mesos.TaskInfo, newExecutor bool) {
	if t.Executor != nil && newExecutor {
		id, fid := t.Executor.ExecutorID.Value, f.id()
		a.sendToMaster(func(ma *master) { ma.exitedExecutor(a.id, fid, id, -1) })
	}
}

// executorIDOf returns the id of the task's executor. An executor generated for a command task has the
// task's id.
func executorIDOf(t *mesos.TaskInfo) string {
	if t.Executor != nil {
		return t.Executor.ExecutorID.Value
	}
	return t.TaskID.Value
}

// queueTask queues a task until its executor can take it.
func (a *agent) queueTask(f *agentFramework, e *agentExecutor, t *queuedTask) {
	id := t.id
	switch e.state {
	case executorTerminating, executorTerminated:
		name := "terminating"
		if e.state == executorTerminated {
			name = "terminated"
		}
		s := a.m.status(statusFields{task: id, agent: a.id, state: orLost(f.partitionAware, mesos.TASK_DROPPED),
			source: mesos.SOURCE_AGENT, reason: mesos.REASON_EXECUTOR_TERMINATED, message: "Executor " + name})
		a.enqueueUpdate(f.id(), a.withUUID(s))
	case executorRegistering, executorRunning:
		f.tasks[id] = e
		e.queued.set(id, t)
		a.storeTask(e, t.staging())
		if e.state == executorRunning {
			a.deliver(e, t)
		}
	}
}

// deliver launches queued tasks once the container's limits allow for them. Until then they can be killed
// without the executor, and end with it.
func (a *agent) deliver(e *agentExecutor, tasks ...*queuedTask) {
	a.after(a.spec.ContainerUpdateTime, func() {
		for _, t := range tasks {
			if e.state == executorRunning && e.queued.get(t.id) == t {
				e.queued.delete(t.id)
				a.launch(e, t)
			}
		}
	})
}

func (a *agent) launch(e *agentExecutor, t *queuedTask) {
	task := t.staging()
	e.launched.set(t.id, task)
	a.storeTask(e, task)
	a.send(e, &executor.Event{Type: executor.Event_LAUNCH, Launch: &executor.Event_Launch{Task: *t.info}})
}

// killTask handles a KILL from the master.
func (a *agent) killTask(frameworkID, id string, policy *mesos.KillPolicy) {
	if a.state == recovering || a.state == shuttingDown {
		return
	}
	f := a.frameworks.get(frameworkID)
	if f == nil || f.terminating {
		return
	}
	e := f.tasks[id]
	if e == nil {
		s := a.m.status(statusFields{task: id, agent: a.id, state: orLost(f.partitionAware, mesos.TASK_DROPPED),
			source: mesos.SOURCE_AGENT, reason: mesos.REASON_EXECUTOR_TERMINATED, message: "Cannot find executor"})
		a.enqueueUpdate(frameworkID, a.withUUID(s))
		return
	}
	a.kill(e, id, policy)
}

func (a *agent) kill(e *agentExecutor, id string, policy *mesos.KillPolicy) {
	switch {
	case e.state == executorTerminating || e.state == executorTerminated:
	case e.queued.has(id):
		s := a.m.status(statusFields{task: id, agent: a.id, state: mesos.TASK_KILLED, source: mesos.SOURCE_AGENT,
			reason: mesos.REASON_TASK_KILLED_DURING_LAUNCH, message: "Killed before delivery to the executor",
			executor: &e.info.ExecutorID})
		a.statusUpdate(e.framework, a.withUUID(s), false)
		if e.state == executorRunning && !e.everSentTask() && e.queued.len() == 0 {
			a.shutdown(e)
		}
	case e.state == executorRunning:
		a.send(e, &executor.Event{Type: executor.Event_KILL,
			Kill: &executor.Event_Kill{TaskID: mesos.TaskID{Value: id}, KillPolicy: policy}})
	}
}

func (a *agent) forwardMessage(frameworkID, executorID string, data []byte) {
	f := a.frameworks.get(frameworkID)
	if f == nil || f.terminating || a.state != running {
		return
	}
	if e := f.executors.get(executorID); e != nil && e.state == executorRunning {
		a.send(e, &executor.Event{Type: executor.Event_MESSAGE, Message: &executor.Event_Message{Data: data}})
	}
}

// drain kills all tasks and rejects new ones until no framework is left on the agent.
func (a *agent) drain(config *mesos.DrainConfig) {
	if a.frameworks.len() == 0 {
		return
	}
	a.drainConfig, a.drainStart = config, a.m.now
	a.storeDrain()
	policy := func(own *mesos.KillPolicy) *mesos.KillPolicy {
		g := config.MaxGracePeriod
		if g == nil || own.GetGracePeriod() != nil && own.GracePeriod.Nanoseconds <= g.Nanoseconds {
			return nil
		}
		return &mesos.KillPolicy{GracePeriod: g}
	}
	for _, f := range a.frameworks.values() {
		for _, e := range f.executors.values() {
			for _, t := range e.launched.values() {
				a.kill(e, t.id, policy(t.message.KillPolicy))
			}
			for _, t := range e.queued.values() {
				a.kill(e, t.id, policy(t.message.KillPolicy))
			}
		}
	}
}

func (a *agent) shutdownFramework(id string) {
	f := a.frameworks.get(id)
	if f == nil || f.terminating || a.state != running && a.state != shuttingDown {
		return
	}
	f.terminating = true
	for _, e := range f.executors.values() {
		switch e.state {
		case executorRegistering, executorRunning:
			a.shutdown(e)
		case executorTerminated:
			a.removeExecutor(e)
		case executorTerminating:
		}
	}
	a.removeIfIdle(f)
}

func (a *agent) shutdownExecutor(frameworkID, id string) {
	f := a.frameworks.get(frameworkID)
	if f == nil || f.terminating || a.state != running {
		return
	}
	if e := f.executors.get(id); e != nil && (e.state == executorRegistering || e.state == executorRunning) {
		a.shutdown(e)
	}
}
