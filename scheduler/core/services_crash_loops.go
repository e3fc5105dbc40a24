package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// failingEventThreshold is the number of consecutive quick failures of an instance after which job.failing is
// emitted. With the default backoff, that takes about half a minute. Package instance decides when a crash loop begins.
const failingEventThreshold = 5

// checkFailing emits job.failing once when a crash loop has lasted. next is about to replace last.
func (sv *services) checkFailing(j *job, next *record.Task, last *task) {
	if next.QuickFailures < failingEventThreshold || j.rec.Failing {
		return
	}
	sv.editJob(j).Failing = true
	failure := diagnose.OfEnded(last.rec)
	if failure.Cause != "" {
		failure.Consequence = diagnose.KeepsFailing
	}
	sv.emit(&record.Event{Type: "job.failing", Job: j.rec.Key, Deploy: last.rec.Deploy,
		Reason: fmt.Sprintf("instance %d failed %d times in a row: %s",
			next.Instance, next.QuickFailures, last.rec.Message),
		Diagnosis: record.DiagnosisOf(failure)})
}

// checkRecovered emits job.recovered when all instances of a failing service serve, and the ones that had failed have
// run long enough to reset their backoff.
func (sv *services) checkRecovered(j *job, wanted int) {
	if !j.rec.Failing {
		return
	}
	due := sv.now
	for i := range wanted {
		s := j.slot(j.rec.InstanceAt(i))
		t := s.serving()
		if t == nil {
			return
		}
		if next := s.newest(); next != t && next.rec.QuickFailures >= failingEventThreshold {
			return // the old task serves only because its replacements fail
		}
		if t.rec.QuickFailures > 0 {
			due = max(due, t.rec.RunningAt+t.class.restart.Reset.Millis())
		}
	}
	if due > sv.now {
		sv.touchAt(j, due)
		return
	}
	sv.editJob(j).Failing = false
	if wanted > 0 { // otherwise, it was paused, removed or scaled to 0
		sv.emit(&record.Event{Type: "job.recovered", Job: j.rec.Key, Deploy: j.rec.Deploy})
	}
}

// minRecovery is how long a restarted instance must serve for its outage to be over, in ms.
const minRecovery = 60_000

// noteUnready records that a task is about to stop serving. An instance that serves briefly between two crashes keeps
// the time of the first.
func (ts *tasks) noteUnready(t *task) {
	hasJustRecovered := t.rec.Restarts > 0 && t.rec.UnreadyAt != 0 && ts.now-t.rec.ReadyAt < minRecovery
	isFlapping := hasJustRecovered && t.rec.Successor == 0 // otherwise it makes way for another task
	if t.rec.Ready && !isFlapping {
		rec := ts.editTask(t)
		rec.UnreadyAt = ts.now
		if absentAt := ts.absent[rec.Agent].Since; absentAt != rec.Waits.GetAbsentAt() {
			rec.EditWaits().AbsentAt = absentAt
		}
	}
	if t.rec.Ready {
		ts.recheckReadiness(t.job.slot(t.rec.Instance))
	}
}

// maxReplacementGap is how long after the end of a task the next one still counts as its replacement, in ms. After a
// longer gap, the instance was paused or scaled away.
const maxReplacementGap = 60_000

// inheritFailures gives the next task of an instance its count of restarts, and the time at which it stopped serving.
func (sv *services) inheritFailures(next *record.Task, cl *class, s *slot) {
	last := s.predecessor()
	if last == nil {
		return
	}
	if last.class.version() == cl.version() {
		next.Restarts = last.rec.Restarts
		if !last.stopping() && (!last.live() || last.rec.State == taskUnreachable) {
			next.Restarts++
		}
	}
	isRecent := last.live() || sv.now-last.rec.EndedAt <= maxReplacementGap
	if isRecent && s.serving() == nil {
		next.UnreadyAt = last.rec.UnreadySince()
	}
}
