package model

import (
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/executor"
)

// updateStream holds the unacknowledged status updates of one task. Only the first is sent, and resent
// until it is acknowledged; the others wait for it.
type updateStream struct {
	key     taskKey
	pending []pendingUpdate
	retry   *timer
	backoff time.Duration
}

type pendingUpdate struct {
	status mesos.TaskStatus
	seq    int
}

const (
	minRetryDelay = 10 * time.Second
	maxRetryDelay = 10 * time.Minute
)

func (a *agent) withUUID(s mesos.TaskStatus) mesos.TaskStatus {
	uuid := a.m.opts.UUID()
	s.UUID = uuid[:]
	return s
}

// executorUpdate handles an executor's UPDATE call.
func (a *agent) executorUpdate(f *agentFramework, c *executor.Call) {
	a.executorStatus(f, c.Update.Status)
}

func (a *agent) executorStatus(f *agentFramework, s mesos.TaskStatus) {
	if s.AgentID != nil && s.AgentID.Value != a.id {
		return // for another agent: dropped, although the response was 202
	}
	s.AgentID = &mesos.AgentID{Value: a.id}
	if s.Timestamp == nil {
		at := seconds(a.m.now)
		s.Timestamp = &at
	}
	a.statusUpdate(f, s, true)
}

// statusUpdate handles an update from an executor or one that the agent generated.
func (a *agent) statusUpdate(f *agentFramework, s mesos.TaskStatus, fromExecutor bool) {
	if f.terminating {
		return
	}
	if a.drainConfig != nil && (s.GetState() == mesos.TASK_KILLING || s.GetState() == mesos.TASK_KILLED) {
		s.Reason = mesos.REASON_AGENT_DRAINING.Enum()
		if a.drainConfig.GetMarkGone() && f.partitionAware {
			s.State = mesos.TASK_GONE_BY_OPERATOR.Enum()
		}
	}
	id := s.TaskID.Value
	e := f.tasks[id]
	if e != nil {
		known := true
		if s, known = a.updateTaskState(e, s, fromExecutor); !known {
			a.ackToExecutor(e, s, fromExecutor)
			return
		}
	}
	a.enqueueUpdate(f.id(), s)
	if e != nil {
		a.ackToExecutor(e, s, fromExecutor)
	}
}

// ackToExecutor notifies an executor that the agent has received its update. The scheduler may not have seen it yet.
func (a *agent) ackToExecutor(e *agentExecutor, s mesos.TaskStatus, fromExecutor bool) {
	if fromExecutor {
		a.send(e, &executor.Event{Type: executor.Event_ACKNOWLEDGED,
			Acknowledged: &executor.Event_Acknowledged{TaskID: s.TaskID, UUID: s.UUID}})
	}
}

// updateTaskState applies an update to its task and returns the update with the agent's additions. It
// returns false if the task can no longer have such an update.
func (a *agent) updateTaskState(e *agentExecutor, s mesos.TaskStatus, fromExecutor bool) (mesos.TaskStatus, bool) {
	id := s.TaskID.Value
	final := isTerminal(s.GetState())
	var t *taskState
	if queued := e.queued.get(id); queued != nil {
		if !final {
			return s, false
		}
		e.queued.delete(id)
		t = queued.staging()
	} else if t = e.launched.get(id); t != nil {
		dropped := s.GetState() == mesos.TASK_DROPPED || s.GetState() == mesos.TASK_LOST
		if fromExecutor || !dropped {
			s.ContainerStatus = a.containerStatus(e, s.ContainerStatus)
		}
		if final {
			e.launched.delete(id)
		}
	} else {
		return s, false
	}
	a.m.addStatus(t, s)
	t.state = s.GetState()
	e.reported = e.reported || fromExecutor
	if final {
		e.terminated.set(id, t)
	}
	a.storeTask(e, t)
	return s, true
}

// containerStatus adds the agent's data to the status of a container that has a process.
func (a *agent) containerStatus(e *agentExecutor, reported *mesos.ContainerStatus) *mesos.ContainerStatus {
	inDocker := isDocker(e.info.Container) // its executor may subscribe before the agent knows the process
	if e.pid == 0 && (!inDocker || e.state == executorTerminated) {
		return reported
	}
	out := &mesos.ContainerStatus{}
	if reported != nil {
		*out = *reported
	}
	out.ContainerID = &mesos.ContainerID{Value: e.container}
	if !inDocker {
		out.ExecutorPID = new(e.pid)
	}
	if len(out.NetworkInfos) == 0 {
		out.NetworkInfos = a.network
	}
	return out
}

// enqueueUpdate appends an update to its task's stream, unless the stream already has an update with
// that UUID.
func (a *agent) enqueueUpdate(framework string, s mesos.TaskStatus) {
	key := taskKey{framework, s.TaskID.Value}
	stream := a.updates.get(key)
	if stream == nil {
		stream = &updateStream{key: key}
		a.updates.set(key, stream)
	}
	for i := range stream.pending {
		if string(stream.pending[i].status.UUID) == string(s.UUID) {
			return
		}
	}
	a.seq++
	stream.pending = append(stream.pending, pendingUpdate{s, a.seq})
	a.storeUpdate(key, stream.pending[len(stream.pending)-1])
	if len(stream.pending) == 1 {
		a.sendUpdate(stream)
	}
}

// sendUpdate sends the first update of a stream and schedules a retry.
func (a *agent) sendUpdate(stream *updateStream) {
	if a.state != running || len(stream.pending) == 0 {
		return
	}
	if stream.backoff == 0 {
		stream.backoff = minRetryDelay
	}
	a.m.stop(stream.retry)
	stream.retry = a.after(stream.backoff, func() {
		stream.backoff = min(2*stream.backoff, maxRetryDelay)
		a.sendUpdate(stream)
	})
	s := stream.pending[0].status
	latest := s.GetState()
	if t := a.task(stream.key); t != nil {
		latest = t.state
		t.updateState, t.updateUUID = s.GetState(), s.UUID
	}
	framework := stream.key.framework
	a.sendToMaster(func(ma *master) { ma.statusUpdate(a.id, framework, s, latest) })
}

func (a *agent) task(key taskKey) *taskState {
	f := a.frameworks.get(key.framework)
	if f == nil || f.tasks[key.id] == nil {
		return nil
	}
	e := f.tasks[key.id]
	if t := e.launched.get(key.id); t != nil {
		return t
	}
	return e.terminated.get(key.id)
}

func (a *agent) pauseUpdates() {
	for _, s := range a.updates.all() {
		a.m.stop(s.retry)
	}
}

func (a *agent) resumeUpdates() {
	for _, s := range a.updates.values() {
		s.backoff = 0
		a.sendUpdate(s)
	}
}

// cleanupUpdates drops the updates of a removed framework.
func (a *agent) cleanupUpdates(framework string) {
	for key, s := range a.updates.all() {
		if key.framework == framework {
			a.dropStream(s)
		}
	}
}

func (a *agent) dropStream(s *updateStream) {
	a.m.stop(s.retry)
	for _, u := range s.pending {
		a.deleteUpdateRecord(s.key, u)
	}
	a.updates.delete(s.key)
}

// handleAck handles the scheduler's ACKNOWLEDGE. It ignores one that does not match the pending
// update.
func (a *agent) handleAck(framework, id string, uuid []byte) {
	stream := a.updates.get(taskKey{framework, id})
	if a.state != running || stream == nil || len(stream.pending) == 0 ||
		string(stream.pending[0].status.UUID) != string(uuid) {
		return
	}
	first := stream.pending[0]
	a.deleteUpdateRecord(stream.key, first)
	stream.pending = stream.pending[1:]
	stream.backoff = 0
	a.m.stop(stream.retry)
	if !isTerminal(first.status.GetState()) {
		if len(stream.pending) == 0 {
			a.updates.delete(stream.key)
		}
		a.sendUpdate(stream)
		return
	}
	a.dropStream(stream)
	a.completeTask(framework, id)
}

// completeTask removes a task whose terminal update was acknowledged.
func (a *agent) completeTask(framework, id string) {
	f := a.frameworks.get(framework)
	if f == nil || f.tasks[id] == nil {
		return
	}
	e := f.tasks[id]
	if e.terminated.has(id) {
		e.terminated.delete(id)
		delete(f.tasks, id)
		a.deleteTaskRecord(e, id)
		if e.state != executorTerminated && e.reported && !e.completed {
			e.completed = true
			a.storeExecutor(e)
		}
	}
	a.removeIfDone(e)
}
