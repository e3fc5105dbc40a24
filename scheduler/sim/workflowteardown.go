package sim

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A simulated workflow has at most one teardown, which undoes all its other tasks. Package oracle has the other shapes,
// but no faults of Mesos, retries or pools.
const teardownName = "undo"

func newTeardown(setups []string) *api.WorkflowTask {
	t := &api.WorkflowTask{Undoes: setups}
	t.Resources = api.Resources{CPUs: 0.1, Memory: 32 * api.MiB}
	t.Retries = 1
	withBehaviour(&t.Spec, behaviour{For: 5_000, Writes: []string{}})
	return t
}

// teardownTrigger is trigger for the teardown. It may start once no other task is running or can still start.
func (f *workflowRun) teardownTrigger() outcome {
	isActive := func(r *record.Run) bool { return !r.State.Terminal() }
	for _, setup := range f.needs(teardownName) {
		mayStart := !f.rec.IsStopping() && f.outcome(setup) == outcomeOpen
		if mayStart || slices.ContainsFunc(f.children[setup], isActive) {
			return outcomeOpen
		}
	}
	return outcomeSucceeded
}

// wasCancelledInCleanup reports whether a cancel came when only tasks that it spares were left, and so changed nothing.
func (f *workflowRun) wasCancelledInCleanup() bool {
	isCancelled := func(task string) bool {
		recorded := f.recorded(task)
		return recorded == nil || recorded.State == record.OutcomeState_OUTCOME_STATE_CANCELLED
	}
	sparesTasks := f.spec.Tasks[teardownName] != nil || f.rec.Stop < record.RunStop_RUN_STOP_CANCELLED
	return sparesTasks && !slices.ContainsFunc(f.spec.TaskNames(), isCancelled)
}

// staysCancelled reports whether a rerun retries only the teardown, and has cancelled tasks but no failed one.
func (f *workflowRun) staysCancelled() bool {
	isCancelled := func(task string) bool { return f.override(task).GetState() == runCancelled }
	tasks := f.spec.TaskNames()
	return f.rec.TeardownsOnly && slices.ContainsFunc(tasks, isCancelled) &&
		!slices.ContainsFunc(tasks, f.hasFailedByItself)
}

// checkTeardownRan checks that a finished run has tried its teardown, if any other task has reached an agent.
func (c *checks) checkTeardownRan(f *workflowRun) {
	if f.spec.Tasks[teardownName] == nil {
		return
	}
	hasStarted := func(r *record.Run) bool { return r.StartedAt != 0 }
	for _, setup := range f.needs(teardownName) {
		wasTried := len(f.children[teardownName]) > 0 || f.override(teardownName) != nil
		if slices.ContainsFunc(f.children[setup], hasStarted) && !wasTried {
			c.fail("a teardown runs however its run ends: run %s of %s is %v without it:\n%s",
				f.rec.Id, f.rec.Job, f.rec.State, f)
		}
	}
}
