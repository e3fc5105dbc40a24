package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxFailedTeardowns limits the failed teardowns that a workflow's record keeps for attention. The oldest ones go.
const maxFailedTeardowns = 100

// isPausing reports whether a pause of the workflow holds a task of this run back.
func (r *run) isPausing(n *flow.Node) bool {
	isEnding := r.rec.IsStopping() || r.rec.TimedOut
	return r.job.rec.Paused && !(n.IsTeardown() && isEnding)
}

// pausedTeardownWarnings names the teardowns of active runs that the pause of a workflow holds back.
func (j *job) pausedTeardownWarnings() []string {
	var names []string
	for _, w := range j.runs.begun.runs {
		isHeld := func(n *flow.Node) bool { return n.IsTeardown() && w.isPausing(n) }
		names = append(names, w.workflow.unfinished(isHeld)...)
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return []string{"active runs keep their resources, since the pause also holds " +
		listTasks("teardown", slices.Compact(names)) + ": to clean up now, cancel those runs"}
}

// firstRunOf returns the ID of the run at the start of a workflow run's chain of reruns.
func firstRunOf(w *record.Run) string { return cmp.Or(w.FirstRun, w.Id) }

// unfinished returns the tasks of a kind that have not ended.
func (f *workflowRun) unfinished(isOfKind func(*flow.Node) bool) (names []string) {
	for _, n := range f.graph.Nodes {
		if isOfKind(n) && !f.state(n).Ended() {
			names = append(names, n.Name)
		}
	}
	return names
}

// hasRunWithTeardowns reports whether an active run of a workflow has teardowns.
func (j *job) hasRunWithTeardowns() bool {
	return slices.ContainsFunc(j.runs.begun.runs, func(w *run) bool { return len(w.workflow.graph.Teardowns) > 0 })
}

// partialOutput returns the values that an ended task has written, although it did not succeed.
func (f *workflowRun) partialOutput(l *ledger, n *flow.Node) *flow.Output {
	s := f.tasks[n.Index]
	if s == nil {
		return nil
	}
	if s.partial != nil {
		return s.partial
	}
	items := make([][]byte, s.items.Len())
	for i, values := range s.kept {
		items[i] = values
	}
	for _, r := range s.runs {
		items[max(int(r.rec.Parent.Item)-1, 0)] = r.rec.Values
		l.charge(1 + len(r.rec.Values)/parsedPerUnit)
	}
	s.partial = flow.NewOutput(n, flow.PartialValues(n, s.resolved, items).Text())
	return s.partial
}

// checkSetups returns an error if a task of a rerun must not start; see flow.UndoneSetups.CheckStart.
func (fs *workflows) checkSetups(w *run, n *flow.Node) error {
	f := w.workflow
	if w.rec.RerunOf == "" {
		return nil
	}
	if f.undone == nil {
		f.undone = f.graph.UndoneSetups(w.rec.Resolved)
		fs.charge((len(f.tasks) + f.graph.Edges) / visitsPerUnit)
	}
	return f.undone.CheckStart(n, f.state)
}

// rejectTeardownJob rejects a user's run of a teardown's task job. It would not know which resources to remove.
func (s *state) rejectTeardownJob(j *job) *Error {
	owner := s.jobByKey[j.rec.Workflow]
	if owner == nil {
		return nil
	}
	return conflictOf(j.allows().RunAlone(owner.target().class.spec))
}

// handleTeardownEnd records the result of a teardown with its workflow, where it outlasts the run.
func (fs *workflows) handleTeardownEnd(w *run, s *workflowTask) {
	if w.rec.TimedOut {
		fs.editRun(w).TimedOutAt = fs.now // its downstream handlers get their full time
	}
	isDismissed := s.state == flow.Cancelled && w.rec.Stop == flow.StopTeardownsToo
	if s.state == flow.Skipped || isDismissed {
		return
	}
	firstRun := firstRunOf(w.rec)
	fs.dropFailedTeardowns(w.job, func(t *record.FailedTeardown) bool {
		return t.FirstRun == firstRun && (t.Task == s.name || slices.Contains(s.resolved.GetReplaces(), t.Task))
	})
	reason := w.workflow.teardownProblem(s)
	if reason == "" {
		return
	}
	results := fs.editResults(w.job)
	failures := append(results.FailedTeardowns, &record.FailedTeardown{FirstRun: firstRun, Run: w.rec.Id,
		Task: s.name, Reason: clip(reason, maxFailureReason), FailedAt: fs.now})
	results.FailedTeardowns = failures[max(len(failures)-maxFailedTeardowns, 0):]
}

// teardownProblem says why resources may remain after a teardown has ended, or returns "".
func (f *workflowRun) teardownProblem(teardown *workflowTask) string {
	if teardown.state != flow.Succeeded {
		return teardown.failureReason()
	}
	if teardown.isInherited() { // a user has removed them
		return ""
	}
	isAbandoned := func(r *run) bool { return r.rec.Reach == flow.Abandoned }
	for _, n := range teardown.node.Setups {
		if setup := f.tasks[n.Index]; setup != nil && slices.ContainsFunc(setup.runs, isAbandoned) {
			return fmt.Sprintf("%s ran while %s may still have been running on an unreachable agent: "+
				"once that agent is back or shut down, retry the teardown or mark it", teardown.name, setup.name)
		}
	}
	return ""
}

// dropFailedTeardowns resolves the failed teardowns of a workflow that match, and reports whether there were any.
func (fs *workflows) dropFailedTeardowns(j *job, matches func(*record.FailedTeardown) bool) bool {
	if !slices.ContainsFunc(j.rec.Results.GetFailedTeardowns(), matches) {
		return false
	}
	results := fs.editResults(j)
	results.FailedTeardowns = slices.DeleteFunc(results.FailedTeardowns, matches)
	return true
}

// teardownNote returns a suffix for the reason of a stopped run that names its unsuccessful teardowns, if it has any.
func (f *workflowRun) teardownNote() string {
	var names []string
	for _, n := range f.graph.Teardowns {
		if f.state(n).IsFailure() {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("; %s did not succeed in this run", listTasks("teardown", names))
}

// cancelWarnings says which cleanups the cancellation of a run leaves out, and which it waits for.
func (r *run) cancelWarnings() (warnings []string) {
	f := r.workflow
	if f == nil {
		return nil
	}
	if handlers := f.unfinished((*flow.Node).IsHandler); len(handlers) > 0 {
		warnings = append(warnings, fmt.Sprintf("a cancelled run skips or stops %s: "+
			"only a teardown (a task with undoes) cleans up after a cancel", listTasks("handler", handlers)))
	}
	teardowns := f.unfinished((*flow.Node).IsTeardown)
	if len(teardowns) == 0 {
		return warnings
	}
	format := "the run ends after %s: `perigee workflow cancel --skip-teardowns` stops teardowns too"
	if r.rec.Stop == flow.StopTeardownsToo {
		format = "resources may remain, since the run skips or stops %s"
	}
	return append(warnings, fmt.Sprintf(format, listTasks("teardown", teardowns)))
}

// cancelWarningsOf returns the warnings for several runs. They are mostly alike, so it names each once, and only a few.
func cancelWarningsOf(all []*run) (warnings []string) {
	const enough = 10
	for _, r := range all {
		for _, warning := range r.cancelWarnings() {
			if len(warnings) < enough && !slices.Contains(warnings, warning) {
				warnings = append(warnings, warning)
			}
		}
	}
	return warnings
}

// listTasks returns a phrase such as "the teardowns a and b".
func listTasks(kind string, names []string) string {
	return "the " + english.Agree(len(names), kind, kind+"s") + " " + english.List(names, maxNamedTasks)
}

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
