package model

import (
	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

// taskSpec is the immutable part of a task, which the master and the agent share.
type taskSpec struct {
	*template[mesos.Task]
	id, name, agentID string
	executorID        *mesos.ExecutorID // nil for a command task
}

// taskState is a compact form of mesos.Task. Assignment makes an independent copy.
type taskState struct {
	*taskSpec
	state mesos.TaskState
	// updateState and updateUUID are of the last update sent for acknowledgement. updateUUID is nil before the first.
	updateState mesos.TaskState
	updateUUID  []byte
	history     *statusHistory // nil before the first status
}

// statusHistory is an immutable list of a task's statuses, newest first.
type statusHistory struct {
	state mesos.TaskState
	// These fields of the status are decoded, because every reconciliation needs them.
	healthy   *bool
	check     *mesos.CheckStatusInfo
	container *mesos.ContainerStatus

	encoded string // the other fields
	earlier *statusHistory
}

// queuedTask is a task on its way to the executor.
type queuedTask struct {
	*taskSpec
	info *mesos.TaskInfo
}

func (s *taskSpec) frameworkID() string { return s.message.FrameworkID.Value }

func (s *taskSpec) staging() *taskState { return &taskState{taskSpec: s, state: mesos.TASK_STAGING} }

// compactTask converts a task, except for its last sent update.
func (m *Model) compactTask(t mesos.Task) taskState {
	out := taskState{state: t.GetState(),
		taskSpec: &taskSpec{id: t.TaskID.Value, name: t.Name, agentID: t.AgentID.Value, executorID: t.ExecutorID}}
	for _, s := range t.Statuses {
		m.addStatus(&out, s)
	}
	t.TaskID, t.Name, t.AgentID, t.ExecutorID = mesos.TaskID{}, "", mesos.AgentID{}, nil
	t.State, t.Statuses, t.StatusUpdateState, t.StatusUpdateUUID = mesos.TASK_STAGING.Enum(), nil, nil, nil
	out.template = m.taskTemplates.intern(m.encodeScratch(&t), &t, t.Resources)
	return out
}

// proto returns the task as clients see it.
func (t *taskState) proto() *mesos.Task {
	out := t.message
	out.TaskID.Value, out.Name, out.AgentID.Value, out.ExecutorID = t.id, t.name, t.agentID, t.executorID
	out.State, out.Statuses = t.state.Enum(), t.history.oldestFirst()
	if t.updateUUID != nil {
		out.StatusUpdateState, out.StatusUpdateUUID = t.updateState.Enum(), t.updateUUID
	}
	return &out
}

// addStatus appends a status to the task's history. It replaces the last one if the state is the same.
func (m *Model) addStatus(t *taskState, s mesos.TaskStatus) (newState bool) {
	earlier := t.history
	if newState = earlier == nil || earlier.state != s.GetState(); !newState {
		earlier = earlier.earlier
	}
	h := statusHistory{state: s.GetState(), earlier: earlier,
		healthy: s.Healthy, check: s.CheckStatus, container: s.ContainerStatus}
	s.Healthy, s.CheckStatus, s.ContainerStatus = nil, nil, nil
	h.encoded = string(m.encodeScratch(&s))
	// The master usually adds the status that the agent has just added.
	if m.lastHistory == nil || *m.lastHistory != h {
		m.lastHistory = new(h)
	}
	t.history = m.lastHistory
	return newState
}

func (h *statusHistory) newest() (s mesos.TaskStatus) {
	if err := s.Unmarshal([]byte(h.encoded)); err != nil {
		panic(err) // addStatus has encoded it
	}
	s.Healthy, s.CheckStatus, s.ContainerStatus = h.healthy, h.check, h.container
	return s
}

func (h *statusHistory) oldestFirst() []mesos.TaskStatus {
	if h == nil {
		return nil
	}
	return append(h.earlier.oldestFirst(), h.newest())
}
