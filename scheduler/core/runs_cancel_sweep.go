package core

import (
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A sweep visits all unfinished runs of a job, over as many steps as it takes: to cancel those that a
// record.Cancellation applies to, and to move the others to the newest deploy. Until it is done, their tasks are not
// launched, and no waiting run of a workflow begins.

const (
	// maxInlineChanges is how many runs of a job a request changes itself, without a sweep.
	maxInlineChanges = 200
	// maxCancellations limits the groups of a job that sweeps cancel at a time.
	maxCancellations = 32
)

const (
	cancelGroup    = record.CancelScope_CANCEL_SCOPE_GROUP
	cancelSchedule = record.CancelScope_CANCEL_SCOPE_SCHEDULE
	cancelEvery    = record.CancelScope_CANCEL_SCOPE_ALL
)

// inScope reports whether r is in the scope of a cancellation, regardless of when it was created.
func inScope(c *record.Cancellation, r *run) bool {
	if r.rec.IsProtected() {
		return false
	}
	switch c.Scope {
	case cancelSchedule:
		isBackfill := r.rec.MaxParallel > 0
		return !isBackfill && !r.rec.TeardownsOnly
	case cancelGroup:
		return r.rec.Group == c.Group
	default:
		return c.Scope == cancelEvery
	}
}

// predates reports whether a run was created before a cancellation. It compares IDs, since clocks may go back.
func (r *run) predates(c *record.Cancellation) bool {
	seq, ok := sequenceOfRun(r.rec.Id)
	if !ok {
		return r.rec.Instant <= c.Instant
	}
	return seq <= c.Sequence
}

// sequenceOfRun returns the sequence number in a run's ID. The ID of a scheduled run is only its instant, and has none.
func sequenceOfRun(id string) (seq uint64, ok bool) {
	_, number, _ := strings.Cut(id, "-")
	seq, err := strconv.ParseUint(number, 36, 64)
	return seq, err == nil
}

// cancellation returns the strongest cancellation in progress that applies to a run, nil if there is none.
func (r *run) cancellation() (strongest *record.Cancellation) {
	for _, c := range r.job.rec.Cancellations {
		if !inScope(c, r) || stopOf(c) <= stopOf(strongest) {
			continue
		}
		if c.Scope == cancelEvery || r.predates(c) {
			strongest = c
		}
	}
	return strongest
}

// stopOf returns why the runs of a cancellation stop. c may be nil.
func stopOf(c *record.Cancellation) record.RunStop {
	switch {
	case c == nil:
		return flow.NotStopping
	case c.Scope == cancelSchedule:
		return flow.StopReplaced
	}
	return flow.StopCancelled
}

// isCancelled reports whether a person's cancel has reached a run, or is about to.
func (r *run) isCancelled() bool {
	return flow.IsRequested(max(r.rec.Stop, stopOf(r.cancellation())))
}

// awaitsSweep reports whether later steps will cancel a run, or may move it to another deploy.
func (r *run) awaitsSweep() bool {
	mayMove := r.rec.Deploy != r.job.rec.Deploy && !r.rec.Pinned
	if r.job.runs.sweeping && (mayMove || r.cancellation() != nil) {
		return true
	}
	w := r.parent
	if w == nil || w.workflow == nil {
		return false
	}
	s := w.workflow.taskOf(r)
	willBeCancelled := s.node.IsCancelledBy(stopOf(w.cancellation()))
	return s.node.IsCancelledBy(w.rec.Stop) || willBeCancelled || s.cancelReason != ""
}

// cancelRuns cancels the unfinished runs of a group.
func (rn *runs) cancelRuns(j *job, op CancelRuns, actor string) (Result, *Error) {
	c := &record.Cancellation{Scope: cancelGroup, Group: op.Group, Reason: "cancelled by " + actor,
		Instant: j.rec.DecidedThrough}
	if op.Reason != "" {
		c.Reason += ": " + op.Reason
	}
	result := Result{Job: j.rec.Key, Revision: j.rec.Revision}
	var found []*run
	for r := j.runs.first; r != nil; r = r.next {
		if inScope(c, r) && !r.isCancelled() {
			found, result.Runs = append(found, r), append(result.Runs, r.rec.Id)
		}
	}
	for _, accepted := range j.accepted.records {
		for _, rec := range accepted.Runs {
			if r := (run{entry: entryOf(rec), job: j}); inScope(c, &r) && !r.isCancelled() {
				result.Runs = append(result.Runs, rec.Id)
			}
		}
	}
	rn.charge((j.runs.n + j.accepted.n) / visitsPerUnit)
	result.Warnings = cancelWarningsOf(found)
	result.Changed = len(result.Runs) > 0
	full := len(j.rec.Cancellations) >= maxCancellations
	switch {
	case !result.Changed:
	case len(found) == len(result.Runs) && (rn.mayCancelInline(len(found)) || full && len(found) <= maxInlineChanges):
		for _, r := range found {
			rn.cancelRun(r, c.Reason)
		}
	case full:
		return Result{}, conflict("%d large groups of %s are being cancelled: retry in a few seconds",
			maxCancellations, j.rec.Key)
	default:
		rn.addCancellation(j, c)
	}
	if result.Changed {
		rn.rememberCancelled(j, op.Group)
	}
	if j.rec.IsCancelling(op.Group) {
		result.Cancelling = op.Group
	}
	return result, nil
}

// cancelAll cancels all runs of a job, or all that its schedule counts.
func (rn *runs) cancelAll(j *job, c *record.Cancellation) {
	if j.accepted.n > 0 || j.runs.n > 0 && !rn.mayCancelInline(j.runs.n) {
		rn.addCancellation(j, c)
		return
	}
	for _, r := range j.runs.all() {
		if inScope(c, r) {
			rn.stopRun(r, stopOf(c), c.Reason)
		}
	}
}

// mayCancelInline reports whether to cancel n runs in this step.
func (rn *runs) mayCancelInline(n int) bool {
	return n <= maxInlineChanges && !rn.overBudget()
}

// addCancellation records a cancellation, in place of an earlier one with the same scope, which it includes.
func (rn *runs) addCancellation(j *job, c *record.Cancellation) {
	c.Reason, c.Actor, c.Sequence = clip(c.Reason, maxTaskReason), rn.actor, rn.seq
	rec := rn.editJob(j)
	same := func(old *record.Cancellation) bool { return old.Scope == c.Scope && old.Group == c.Group }
	rec.Cancellations = append(slices.DeleteFunc(rec.Cancellations, same), c)
	rn.beginSweep(j)
}

// beginSweep starts the sweep of a job, or starts it over.
func (rn *runs) beginSweep(j *job) {
	j.runs.sweeping, j.runs.cursor = true, j.runs.first
	rn.tenants.postpone(work{job: j})
}

// sweep continues the sweep of a job until the turn is over, and reports whether it is done.
func (rn *runs) sweep(j *job) bool {
	l := &j.runs
	if !l.sweeping {
		return true
	}
	if n := len(j.rec.Cancellations); n > 0 && !rn.createAccepted(j, j.rec.Cancellations[n-1].Sequence) {
		return false
	}
	for l.cursor != nil {
		r := l.cursor
		l.cursor = r.next
		if !rn.applyCancellation(r) {
			rn.moveRun(r)
		}
		rn.charge(1)
		if rn.turnOver() {
			return false
		}
	}
	l.sweeping = false
	if len(j.rec.Cancellations) > 0 {
		rn.editJob(j).Cancellations = nil
	}
	rn.touch(j)
	return true
}

// applyCancellation cancels a run if a cancellation in progress applies to it, and reports whether it did.
func (rn *runs) applyCancellation(r *run) bool {
	c := r.cancellation()
	if r.rec.Stop >= stopOf(c) {
		return false
	}
	rn.actor = c.Actor
	rn.stopRun(r, stopOf(c), c.Reason)
	rn.actor = ""
	return true
}
