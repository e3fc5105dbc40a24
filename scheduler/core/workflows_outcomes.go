package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// recordProgress writes the outcomes of a run's tasks, if any has changed. Call it in each step that changes one.
func (fs *workflows) recordProgress(w *run) {
	f, changed, n := w.workflow, w.rec.Progress == nil, 0
	for s := range f.reached {
		hasNewState := flow.State(s.outcome.GetState()) != s.state
		if hasNewState && s.state.Ended() && s.node.IsTeardown() {
			fs.handleTeardownEnd(w, s)
		}
		if hasNewState || s.outcome.GetOverrun() != s.overrun {
			s.outcome, changed = s.newOutcome(), true
			fs.charge(2 + len(s.runs)/visitsPerUnit)
		}
		n++
	}
	fs.charge(len(f.tasks) / visitsPerUnit)
	if !changed && !f.resized {
		return
	}
	progress, space := &record.Progress{Tasks: make([]*record.Outcome, 0, n)}, spaceForDetails(w)
	for s := range f.reached {
		o := s.outcome
		if o == nil {
			continue
		}
		if space -= detailSize(o.Detail); space < 0 {
			o = &record.Outcome{Task: o.Task, State: o.State, Overrun: o.Overrun}
		}
		progress.Tasks = append(progress.Tasks, o)
	}
	rec := fs.editRun(w)
	fs.chargeBytes(max(progressSize(progress)-progressSize(rec.Progress), 0))
	rec.Progress, f.resized = progress, false
}

// newOutcome returns the record of a task's current state, nil if it waits.
func (s *workflowTask) newOutcome() *record.Outcome {
	if s.state == flow.Waiting {
		return nil
	}
	d := &record.OutcomeDetail{ReadyAt: s.readyAt, Items: uint32(s.items.Len()), Kept: uint32(len(s.kept))}
	if !s.resolved.GetState().Terminal() { // a resolved task has its own reason
		d.Reason = s.reason
	}
	if s.state.Ended() {
		records := make([]*record.Run, len(s.runs))
		for i, r := range s.runs {
			records[i] = r.rec
		}
		flow.Summarize(d, records)
	}
	if s.state == flow.Cancelled {
		d.Reason = cmp.Or(s.cancelReason, d.Reason)
	}
	d.Reason = clip(d.Reason, maxTaskReason)
	return &record.Outcome{Task: s.node.Rank, State: record.OutcomeState(s.state), Overrun: s.overrun, Detail: d}
}

// failureReason returns the reason why a run whose tasks have all ended failed, "" if it did not.
func (f *workflowRun) failureReason() string {
	var failed, blocked []*workflowTask
	for s := range f.reached {
		if s.state == flow.UpstreamFailed {
			blocked = append(blocked, s)
		} else if s.state == flow.Failed || s.state == flow.Cancelled && f.stop == flow.NotStopping {
			failed = append(failed, s)
		}
	}
	switch {
	case len(failed) > 1:
		return failed[0].failureReason() + "; so did " + labelsOf(failed[1:])
	case len(failed) > 0:
		return failed[0].failureReason()
	case len(blocked) > 0:
		return labelsOf(blocked) + " did not run, since downstream tasks had started before the mark: rerun to continue"
	}
	return ""
}

// failureReason names a task and describes its failure.
func (s *workflowTask) failureReason() string {
	r := s.firstFailure()
	switch {
	case s.resolved.GetState() == runFailed && s.resolved.Run != "":
		return fmt.Sprintf("%s failed in run %s: %s", s.name, s.resolved.Run, s.reason)
	case s.reason != "" && len(s.runs) > 0:
		return s.name + " failed: " + s.reason
	case s.reason != "":
		return s.name + " could not start: " + s.reason
	case r == nil:
		return s.name + " was cancelled"
	}
	reason := s.label() + " " + r.Reason
	if r.Failures <= 1 { // see failureReason
		reason = strings.TrimSuffix(s.label()+" failed: "+r.Reason, ": ")
	}
	if s.failed > 1 {
		reason += fmt.Sprintf(" (%d of %d items failed)", s.failed, s.items.Len())
	}
	return reason
}

func (s *workflowTask) firstFailure() *record.Run {
	if i := slices.IndexFunc(s.runs, func(r *run) bool { return r.rec.State == runFailed }); i >= 0 {
		return s.runs[i].rec
	}
	return nil
}

// label names a task with its first failed item, if it has one.
func (s *workflowTask) label() string {
	failedParent := s.firstFailure().GetParent()
	return api.RunPart{Task: s.name, Item: int(failedParent.GetItem()), ItemName: failedParent.GetItemName()}.Label()
}

// maxNamedTasks is how many tasks a message names.
const maxNamedTasks = 10

// labelsOf lists tasks in a message.
func labelsOf(list []*workflowTask) string {
	return english.ListFunc(list, maxNamedTasks, (*workflowTask).label)
}
