package core

import (
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// failedTeardowns returns the failures of a workflow's teardowns that nobody has resolved, oldest first.
func (j *job) failedTeardowns() []*record.FailedTeardown { return j.rec.Results.GetFailedTeardowns() }

// failedTeardownWarnings names the failed teardowns that the removal of a workflow forgets.
func (j *job) failedTeardownWarnings() []string {
	failed := j.failedTeardowns()
	if len(failed) == 0 {
		return nil
	}
	describe := func(t *record.FailedTeardown) string { return t.Task + " in run " + t.Run }
	return []string{"resources may remain, since " + english.Agree(len(failed), "a teardown has", "teardowns have") +
		" failed: " + english.ListFunc(failed, maxNamedTasks, describe)}
}

// isOf reports whether the request marks a failed teardown.
func (op MarkTask) isOf(t *record.FailedTeardown) bool { return t.Run == op.Run && t.Task == op.Task }
