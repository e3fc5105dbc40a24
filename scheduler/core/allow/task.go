package allow

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Kill is the rule for killing a task. One that is stopping may still get less time.
func Kill(t *record.Task) error {
	if t.State.Terminal() {
		return fmt.Errorf("task %s has already ended: %s", t.Id, record.StateName(t.State))
	}
	return nil
}

// Restart is the rule for restarting the task of an instance, at a time in Unix ms. A task in backoff starts at once.
func Restart(t *record.Task, now int64) error {
	startsWhenPlaced := t.State == record.TaskState_TASK_STATE_PENDING && t.NotBefore <= now
	isBeingReplaced := t.MustRestart || t.StopAt != 0
	return effectIf(!startsWhenPlaced && !isBeingReplaced)
}
