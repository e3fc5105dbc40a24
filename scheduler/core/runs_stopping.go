package core

import (
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// cancelRun cancels a run, immediately if it has no launched task.
func (rn *runs) cancelRun(r *run, reason string) { rn.stopRun(r, flow.StopCancelled, reason) }

// stopRun stops a run. If it is stopping already, its processes get no more time, and the stronger of the two stops
// applies from now on.
func (rn *runs) stopRun(r *run, stop record.RunStop, reason string) {
	if r.rec.IsStopping() {
		rn.forceStop(r)
	}
	earlier := r.rec.Stop
	if earlier >= stop || r.rec.State.Terminal() {
		return
	}
	rec := rn.editRun(r)
	rec.Stop = stop
	if !flow.IsRequested(earlier) { // otherwise the first person's reason stays
		rec.Reason = clip(reason, maxRunReason)
	}
	switch {
	case r.workflow != nil: // it ends when its child runs have
		if earlier == flow.NotStopping {
			rn.emitRunEvent(r, "run.cancelling")
		}
		rn.wakeWorkflow(r)
	case r.task == nil:
		rn.endRun(r, runCancelled, rec.Reason)
	case earlier == flow.NotStopping:
		if r.task.launched() {
			rn.emitRunEvent(r, "run.cancelling") // it is cancelled once its task has ended
		}
		rn.tasks.stop(r.task, rec.Reason)
	}
}

// forceStop kills the tasks that the stop of a run applies to.
func (rn *runs) forceStop(r *run) {
	if r.task != nil {
		rn.tasks.forceKill(r.task)
	}
	if r.workflow == nil {
		return
	}
	for s := range r.workflow.reached {
		isCancelled := s.node.IsCancelledBy(r.rec.Stop)
		for _, child := range s.runs {
			if child.task != nil && (isCancelled || child.rec.IsStopping()) {
				rn.tasks.forceKill(child.task)
			}
		}
	}
}
