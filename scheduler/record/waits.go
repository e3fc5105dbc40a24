package record

import (
	"cmp"

	"google.golang.org/protobuf/proto"
)

// EditWaits returns the task's waits for a change. It clones them, since copies of the task share them.
func (t *Task) EditWaits() *TaskWaits {
	t.Waits = cmp.Or(proto.CloneOf(t.Waits), &TaskWaits{})
	return t.Waits
}

// ReadyWait returns why a task is not ready although its checks pass or are skipped, or "".
func (t *Task) ReadyWait() string { return t.Waits.GetReadyWait() }

// KillGrace returns the ms that a user has left a task to exit, if one has.
func (t *Task) KillGrace() (grace int64, isSet bool) {
	return t.Waits.GetKillGrace(), t.Waits != nil && t.Waits.KillGrace != nil
}

// FirstKillAt returns when the first KILL of a stopping task is due, in Unix ms.
func (t *Task) FirstKillAt() int64 { return max(t.KillAt, t.StopAt+t.Waits.GetOptionalDrain()) }

// AwaitsCredentials reports whether a task does not start because its executor gets no secrets or identity tokens.
func (t *Task) AwaitsCredentials() bool {
	return t.State == TaskState_TASK_STATE_STARTING && t.Waits.GetCredentials()
}
