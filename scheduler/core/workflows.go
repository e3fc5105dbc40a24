package core

import (
	"cmp"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxWorkflowItems limits the items of all tasks of a run, whose records stay until the run has ended.
const maxWorkflowItems = 200_000

// itemLimit returns how many items a run may have when a task begins. A run that has reached the limit still cleans up.
func itemLimit(n *flow.Node) int {
	if n.IsTeardown() {
		return maxWorkflowItems + api.MaxItems
	}
	return maxWorkflowItems
}

// beginWorkflow starts a workflow run. The run keeps the definition that it starts with.
func (fs *workflows) beginWorkflow(w *run) {
	fs.runs.activate(w)
	fs.editRun(w).StartedAt = fs.now
	w.workflow = newWorkflowRun(&fs.ledger, w)
	fs.tenants.countWorkflow(w, 1)
	fs.recordProgress(w)
	fs.emitRunState(w)
	fs.wakeWorkflow(w)
	fs.setDeadline(w)
}

// wakeStarved wakes the workflow runs that were blocked by the limit on pending work, if there is capacity now. It
// wakes them in batches, oldest first, for as long as capacity remains.
func (fs *workflows) wakeStarved(j *job) {
	const batch = 100
	p := &j.children
	if len(p.starved) == 0 {
		return
	}
	wait := int64(pollInterval)
	if fs.starvedReason(j) == "" {
		n := min(len(p.starved), batch)
		for _, w := range p.starved[:n] {
			if w.workflow != nil {
				w.workflow.starved = false
				fs.wakeWorkflow(w)
			}
		}
		clear(p.starved[:n])
		p.starved, wait = p.starved[n:], 4*minPause
	}
	if len(p.starved) > 0 {
		fs.touchAt(j, fs.now+wait)
	}
}

// advanceWorkflow starts the eligible tasks of a workflow run, and ends the run when all of its tasks have ended. It
// returns false if the turn ends first, but always makes progress.
func (fs *workflows) advanceWorkflow(w *run) bool {
	done, allEnded := fs.advanceTasks(w)
	fs.recordProgress(w)
	switch {
	case allEnded:
		fs.endWorkflow(w)
	case done && !w.rec.IsStopping() && !w.rec.TimedOut && (w.rec.Reason == "") != (w.workflow.starvedReason == ""):
		fs.editRun(w).Reason = w.workflow.starvedReason
	}
	return done
}

// advanceTasks advances the tasks of a workflow run. It reports whether it got through all of them within the turn, and
// whether all have ended.
func (fs *workflows) advanceTasks(w *run) (done, allEnded bool) {
	f := w.workflow
	fs.runs.applyCancellation(w)
	for len(f.ended) > 0 {
		r := f.ended[0]
		f.ended[0], f.ended = nil, f.ended[1:]
		s := fs.countChildEnd(f, r)
		fs.checkOutput(w, s)
		f.endIfDone(s)
		if fs.turnOver() && len(f.ended) > 0 {
			return false, false
		}
	}
	fs.charge((len(f.tasks) + f.graph.Edges) / visitsPerUnit)
	f.stop, f.starvedReason, allEnded = w.rec.Stop, "", true
	clear(f.views)
	for i, n := range f.graph.Nodes {
		if f.tasks[i] == nil && (f.state(n).Ended() || f.decide(n).State == flow.Waiting) {
			allEnded = allEnded && f.state(n).Ended()
			continue
		}
		s, before := f.task(n), fs.costs.spent
		fs.checkOutput(w, s)
		switch {
		case s.state.Ended():
		case n.IsTeardown() && s.state == flow.Waiting: // it is decided in any case, so that a rerun knows if it is due
			fs.advanceTask(w, s)
		case n.IsCancelledBy(w.rec.Stop):
			s.stop(w.rec.Reason)
		default:
			fs.advanceTask(w, s)
		}
		f.endIfDone(s)
		fs.cancelChildren(s)
		if fs.costs.spent != before && fs.turnOver() {
			return false, false
		}
		// The child runs of a task that a user has marked may still be stopping.
		allEnded = allEnded && s.state.Ended() && s.active == 0
	}
	return true, allEnded
}

// advanceTask begins a workflow task if its dependencies allow, and starts its items until the turn is over.
func (fs *workflows) advanceTask(w *run, s *workflowTask) {
	if s.state == flow.Waiting && !fs.beginTask(w, s) {
		return
	}
	if w.isPausing(s.node) || !fs.startRetries(w, s) {
		return
	}
	for s.started < s.items.Len() && (s.spec.Limit == 0 || s.active < s.spec.Limit) {
		if !fs.mayStart(w, s) {
			return
		}
		if err := fs.startChild(w, s); err != nil {
			fs.pools.release(w, s)
			fs.failTask(w, s, err.Error())
			return
		}
		if fs.turnOver() {
			return
		}
	}
}

// beginTask evaluates the dependencies of a waiting workflow task, and reports whether it is now running.
func (fs *workflows) beginTask(w *run, s *workflowTask) bool {
	f := w.workflow
	switch d := f.decide(s.node); {
	case d.State != flow.Running:
		s.state, s.reason = d.State, d.Reason
		return false
	case s.node.IsCancelledBy(w.rec.Stop):
		s.stop(w.rec.Reason)
		return false
	case w.rec.TimedOut && !s.node.IsHandler() && !s.node.IsTeardown():
		s.overrun = flow.Late
		s.stop(f.timeoutReason())
		return false
	}
	s.readyAt = fs.now
	if err := fs.checkSetups(w, s.node); err != nil {
		fs.failTask(w, s, err.Error())
		return false
	}
	items, err := f.sources.For(s.node).Items(s.spec.Each)
	if s.spec.Each != nil {
		fs.charge(items.Len() / visitsPerUnit)
	}
	switch {
	case err != nil:
		fs.charge(api.MaxItems / visitsPerUnit)
		fs.failTask(w, s, err.Error())
	case f.items+items.Len() > itemLimit(s.node):
		fs.failTask(w, s, fmt.Sprintf("with its %d items, the tasks of this run would have more than %d: "+
			"let each item do more, or split the workflow", items.Len(), itemLimit(s.node)))
	default:
		s.state = flow.Running
		f.expand(&fs.ledger, s, items)
	}
	return s.state == flow.Running
}

// mayStart reports whether another run of a task may start now. If not, the run is woken when it may.
func (fs *workflows) mayStart(w *run, s *workflowTask) bool {
	f := w.workflow
	if f.starvedReason == "" {
		f.starvedReason = fs.starvedReason(w.job)
	}
	if f.starvedReason == "" {
		return fs.pools.acquire(w, s)
	}
	if !f.starved {
		f.starved, w.job.children.starved = true, append(w.job.children.starved, w)
		fs.touchAt(w.job, fs.now+pollInterval)
	}
	return false
}

// countChildEnd counts an ended child run toward its workflow task, and releases its pool slot.
func (fs *workflows) countChildEnd(f *workflowRun, r *run) *workflowTask {
	s := f.taskOf(r)
	s.active--
	s.recordChild(&fs.ledger, r)
	if !r.rec.AwaitsSlot {
		fs.pools.release(r.parent, s)
	}
	return s
}

// checkOutput fails a running task whose output values are invalid, and cancels its other items.
func (fs *workflows) checkOutput(w *run, s *workflowTask) {
	if s.state != flow.Running {
		return
	}
	if err := s.output.Check(s.items.Len()); err != nil {
		s.stop(s.name + " has failed: " + err.Error())
		if s.reason == "" {
			fs.failTask(w, s, err.Error())
		}
	}
}

// failTask fails a workflow task that cannot start or continue; no more of its items start. It persists the failure, so
// that a new leader does not retry it.
func (fs *workflows) failTask(w *run, s *workflowTask, reason string) {
	s.resolved = fs.recordResolved(w,
		&record.ResolvedTask{Task: s.name, State: runFailed, Reason: clip(reason, maxTaskReason),
			Kept: s.resolved.GetKept(), Inputs: s.resolved.GetInputs(), FollowedBy: s.resolved.GetFollowedBy(),
			Replaces: s.resolved.GetReplaces()})
	s.state, s.reason, s.started, s.input = flow.Running, flow.ReasonOf(s.resolved), s.items.Len(), nil
	w.workflow.endIfDone(s)
}

// stop prevents a task from starting more items, and lets cancelChildren cancel the running ones.
func (s *workflowTask) stop(reason string) {
	s.started, s.input, s.cancelReason = s.items.Len(), nil, cmp.Or(s.cancelReason, reason)
	if s.state == flow.Waiting {
		s.state = flow.Cancelled
	}
}

// cancelChildren cancels the child runs of a task that has a cancelReason, until the turn is over. It skips runs that
// are already being cancelled, so as not to cut their shutdown short.
func (fs *workflows) cancelChildren(s *workflowTask) {
	for s.cancelReason != "" && s.cancelNext < len(s.runs) {
		r := s.runs[s.cancelNext]
		s.cancelNext++
		if !r.rec.State.Terminal() && !r.rec.IsStopping() {
			fs.runs.cancelRun(r, s.cancelReason)
		}
		fs.charge(1)
		if fs.turnOver() {
			return
		}
	}
}

// recordResolved records in Run.settled that a task will not be started any more, replacing any earlier entry for it.
// It returns the stored entry.
func (fs *workflows) recordResolved(w *run, done *record.ResolvedTask) *record.ResolvedTask {
	rec := fs.editRun(w)
	rec.Resolved = fitReasons(w, withResolved(rec.Resolved, done))
	w.workflow.resized = true
	fs.charge(1 + len(rec.Resolved)/visitsPerUnit)
	fs.chargeBytes(len(done.Reason) + len(done.Values))
	return rec.Resolved[len(rec.Resolved)-1]
}
