package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxFailedTasksTold limits the names in PERIGEE_FAILED_TASKS, which each item of a handler stores.
const maxFailedTasksTold = 100

// tally counts the states of a run's tasks, and names the tasks that have failed or were too slow.
func (f *workflowRun) tally() (tally *flow.Tally, failed []string) {
	tally = &flow.Tally{}
	for i, n := range f.graph.Nodes {
		s := f.tasks[i]
		if s == nil {
			tally.Add(f.state(n), false)
			continue
		}
		state := s.expectedState(f.run)
		tally.Add(state, s.hasOverrun())
		overranEarlier := f.run.rec.TeardownsOnly && s.resolved.GetOverran()
		tally.OverranEarlier = tally.OverranEarlier || overranEarlier
		wasTooSlow := overranEarlier || s.hasOverrun() && s.readyAt != 0
		if state == flow.Failed || wasTooSlow {
			failed = append(failed, s.name)
		}
	}
	return tally, failed
}

// expectedState returns the state of a task in the run w, or the failure that it is heading for.
func (s *workflowTask) expectedState(w *run) flow.State {
	switch {
	case s.state.Ended():
		return s.state
	case s.failed > 0:
		return flow.Failed
	case s.node.IsCancelledBy(w.rec.Stop):
		return flow.Cancelled
	}
	return s.state
}

// newParent returns what the next child run of a task records about its workflow run.
func (fs *workflows) newParent(w *run, s *workflowTask) *record.Parent {
	f := w.workflow
	parent := &record.Parent{Job: w.rec.Job, Run: w.rec.Id, Task: s.name, FirstRun: w.rec.FirstRun,
		HasTeardowns: len(f.graph.Teardowns) > 0, IsTeardown: s.node.IsTeardown()}
	if s.spec.Each != nil {
		parent.Item, parent.ItemName = uint32(s.started+1), flow.ItemName(s.items.At(s.started))
	}
	if s.node.IsHandler() || s.node.IsTeardown() {
		tally, failed := f.tally()
		parent.Outcome = string(tally.SoFar(w.rec))
		parent.FailedTasks = failed[:min(len(failed), maxFailedTasksTold)]
		fs.charge(len(f.tasks) / visitsPerUnit)
	}
	return parent
}

// workflowContext returns what a run's tasks are told about their workflow, nil if they belong to none.
func (r *run) workflowContext() *api.WorkflowContext {
	p := r.rec.Parent
	if p == nil {
		return nil
	}
	return &api.WorkflowContext{Job: p.Job, Run: p.Run, FirstRun: p.FirstRun, Outcome: p.Outcome,
		FailedTasks: p.FailedTasks}
}

// endWorkflow ends a run whose tasks have all ended.
func (fs *workflows) endWorkflow(w *run) {
	f, rec := w.workflow, fs.editRun(w)
	tally, _ := f.tally()
	result := f.graph.Result(rec, tally)
	if result != flow.RunTimedOut { // only status updates or teardowns were late, if anything
		rec.TimedOut, rec.TimedOutAt = false, 0
	}
	state, reason := f.describe(result)
	for s := range f.reached {
		rec.ChildRuns += uint32(len(s.runs))
	}
	rec.Progress = &record.Progress{Tasks: rec.Progress.Tasks, Final: true}
	fs.retention.heldRuns = append(fs.retention.heldRuns, f.held...)
	fs.tenants.countWorkflow(w, -1)
	w.workflow = nil
	fs.runs.endRun(w, state, reason, fs.diagnoseFailedTasks(f)...)
}

// diagnoseFailedTasks returns why the first failed tasks and items of a run have failed.
func (fs *workflows) diagnoseFailedTasks(f *workflowRun) (all []api.Diagnosis) {
	for s := range f.reached {
		if s.resolved.GetState() == runFailed && len(all) < diagnose.MaxEvidence {
			all = append(all, diagnose.OfResolvedTask(f.run.rec, s.resolved))
		}
		if s.state != flow.Failed {
			continue
		}
		for _, r := range s.runs {
			if r.rec.State == runFailed && len(all) < diagnose.MaxEvidence {
				all = append(all, diagnose.OfChildRun(s.name, r.rec, recordOf(fs.taskByID[r.rec.Task])))
			}
		}
	}
	return all
}

// describe returns the state and the reason that a run records for its result.
func (f *workflowRun) describe(result flow.Result) (record.RunState, string) {
	rec := f.run.rec
	switch result {
	case flow.RunTimedOut:
		return runFailed, rec.Reason + f.teardownNote()
	case flow.RunCancelled:
		const stays = "this rerun was only for teardowns, so the cancelled tasks stay cancelled"
		return runCancelled, cmp.Or(rec.Reason, stays) + f.teardownNote()
	case flow.RunFailed:
		return runFailed, cmp.Or(f.failureReason(), rec.Reason)
	default:
		return runSucceeded, ""
	}
}
