package model

import (
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
)

// agentDisconnected handles the death of an agent's process. The agent has some time to return before it
// is marked unreachable.
func (ma *master) agentDisconnected(id string) {
	s := ma.slaves.get(id)
	if s == nil || !s.connected {
		return
	}
	s.connected = false
	ma.deactivateSlave(s)
	for _, f := range ma.frameworks.all() {
		if !f.info.GetCheckpoint() {
			ma.removeFromSlave(s, f)
		}
	}
	timeout := ma.m.opts.AgentPingTimeout * time.Duration(ma.m.opts.MaxAgentPingTimeouts)
	s.ping = ma.m.after(timeout, func() {
		if ma.isAlive() && ma.slaves.get(id) == s && !s.connected {
			ma.markUnreachable(s)
		}
	})
}

// removeFromSlave removes the tasks and executors of a framework without checkpointing from a
// disconnected agent, because they do not survive its process.
func (ma *master) removeFromSlave(s *slave, f *framework) {
	for _, t := range s.tasks.values() {
		if t.framework == f {
			u := ma.m.status(statusFields{task: t.id, agent: s.id, state: mesos.TASK_LOST,
				source: mesos.SOURCE_MASTER, reason: mesos.REASON_AGENT_DISCONNECTED,
				message: "Agent " + s.info.Hostname + " disconnected", executor: t.executorID})
			ma.updateTask(t, u, mesos.TASK_LOST)
			ma.removeTask(t, false)
			ma.forward(f, u)
		}
	}
	for _, e := range s.executors.values() {
		if e.framework == f {
			ma.removeExecutor(s, e)
		}
	}
}

// deactivateSlave rescinds all offers of an agent and stops new ones.
func (ma *master) deactivateSlave(s *slave) {
	s.active = false
	for _, o := range s.offers.values() {
		ma.rescindOffer(o)
	}
	for _, o := range s.inverse.values() {
		ma.removeInverseOffer(o, true)
	}
	if s.machine.unavailability != nil {
		ma.alloc.scheduleAfter(ma.m.now) // see sendInverseOffers
	}
}

func (ma *master) markUnreachable(s *slave) {
	ma.unreachable.set(s.id, &unreachableAgent{info: s.info, at: ma.m.now})
	ma.storeUnreachable(s.info, ma.m.now)
	ma.removeSlave(s, removal{mesos.TASK_UNREACHABLE, mesos.REASON_AGENT_REMOVED, "health check timed out"})
}

// markGone marks a known agent gone, as MARK_AGENT_GONE does. An agent that has not reregistered since the master
// started stays in the recovered set, so its tasks get no updates until another master leads (MESOS-9739).
func (ma *master) markGone(id string) {
	ma.gone[id] = true
	ma.storeGone(id)
	delete(ma.draining, id)
	delete(ma.deactivated, id)
	const text = "Agent has been marked gone"
	if s := ma.slaves.get(id); s != nil {
		ma.sendToAgent(s, func(a *agent) { a.terminate(text) })
		ma.removeSlave(s, removal{mesos.TASK_GONE_BY_OPERATOR, mesos.REASON_AGENT_REMOVED_BY_OPERATOR, text})
		return
	}
	if !ma.unreachable.has(id) {
		return
	}
	ma.unreachable.delete(id)
	for _, f := range ma.frameworks.all() {
		for _, t := range f.unreachable.values() {
			if t.agentID != id {
				continue
			}
			u := ma.m.status(statusFields{task: t.id, agent: id,
				state:  orLost(f.partitionAware, mesos.TASK_GONE_BY_OPERATOR),
				source: mesos.SOURCE_MASTER, reason: mesos.REASON_AGENT_REMOVED_BY_OPERATOR, message: text,
				executor: t.executorID})
			if !f.partitionAware {
				u.Reason = mesos.REASON_AGENT_REMOVED.Enum()
			}
			ma.updateTask(t, u, u.GetState())
			ma.removeTask(t, false)
			ma.forward(f, u)
		}
	}
}

// removal is why an agent is removed. state is for the tasks of PARTITION_AWARE frameworks; other
// frameworks get TASK_LOST.
type removal struct {
	state  mesos.TaskState
	reason mesos.TaskStatus_Reason
	text   string
}

// removeSlave removes an agent and its tasks.
func (ma *master) removeSlave(s *slave, cause removal) {
	s.active = false
	unreachable := cause.state == mesos.TASK_UNREACHABLE
	ma.alloc.candidates.delete(s.id)
	for _, t := range s.tasks.values() {
		f := t.framework
		u := ma.m.status(statusFields{task: t.id, agent: s.id, state: orLost(f.partitionAware, cause.state),
			source: mesos.SOURCE_MASTER, reason: cause.reason, message: cause.text, executor: t.executorID})
		if unreachable {
			u.UnreachableTime = timeInfo(ma.m.now)
		} else if !f.partitionAware {
			u.Reason = mesos.REASON_AGENT_REMOVED.Enum()
		}
		ma.updateTask(t, u, u.GetState())
		ma.removeTask(t, unreachable)
		ma.forward(f, u)
	}
	for _, e := range s.executors.values() {
		ma.removeExecutor(s, e)
	}
	for _, b := range s.host.neighborTasks.all() {
		ma.removeNeighborTask(s, b)
	}
	ma.deactivateSlave(s)
	ma.alloc.candidates.delete(s.id)
	ma.alloc.removeTotal(s)
	ma.m.stop(s.ping)
	ma.slaves.delete(s.id)
	s.connected = false
	ma.notifyAgentLost(s.id)
	ma.publishAgentRemoved(s.id)
}

// notifyAgentLost sends every framework a FAILURE event for the agent.
func (ma *master) notifyAgentLost(id string) {
	for _, f := range ma.frameworks.all() {
		delete(f.inverseFilters, id)
		for _, role := range f.roles {
			delete(f.filters, filterKey{role, id})
		}
		ma.send(f, &scheduler.Event{Type: scheduler.Event_FAILURE,
			Failure: &scheduler.Event_Failure{AgentID: &mesos.AgentID{Value: id}}})
	}
}
