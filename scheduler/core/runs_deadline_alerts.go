package core

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// succeedWithin returns how soon a run of the job must succeed, 0 if it has no such deadline.
func (j *job) succeedWithin() api.Duration {
	if s := j.target().class.spec.Schedule; s != nil {
		return s.SucceedWithin
	}
	return 0
}

// awaitSuccess records that a run was due at an instant (Unix seconds), whatever its outcome. Only the first instant
// since the last success matters.
func (rn *runs) awaitSuccess(j *job, instant int64) {
	if j.succeedWithin() != 0 && j.rec.AwaitsSuccess == 0 {
		rn.editJob(j).AwaitsSuccess = instant
	}
	rn.checkLate(j)
}

// checkLate emits run.late once if a scheduled job has not succeeded in time.
func (rn *runs) checkLate(j *job) {
	within, since := j.succeedWithin(), j.rec.AwaitsSuccess
	if within == 0 || since == 0 || j.rec.Late || j.rec.Paused || j.rec.Removing {
		return
	}
	if left := since*1000 + within.Millis() - rn.wall(); left > 0 {
		rn.touchAt(j, rn.now+left)
		return
	}
	rn.editJob(j).Late = true
	state, text := j.outcomeAt(since)
	rn.emit(&record.Event{Type: "run.late", Job: j.rec.Key, Run: instantID(since), Deploy: j.rec.Deploy,
		State:  record.StateName(state),
		Reason: fmt.Sprintf("no success within %s: %s", within, text)})
}

// outcomeAt returns the state of the run for an instant, and a description of it.
func (j *job) outcomeAt(instant int64) (record.RunState, string) {
	r := j.runs.byInstant[instant]
	if i := slices.IndexFunc(j.ended, func(r *run) bool { return r.rec.Instant == instant }); r == nil && i >= 0 {
		r = j.ended[i]
	}
	if r != nil {
		text := outcomeText[r.rec.State]
		if r.rec.Reason != "" {
			text += ": " + r.rec.Reason
		}
		return r.rec.State, text
	}
	if instant > j.rec.DecidedThrough { // see holdForMesos
		return runWaiting, "the run waits for a Mesos master"
	}
	return runMissed, outcomeText[runMissed]
}

// outcomeText describes a run by its state.
var outcomeText = map[record.RunState]string{runWaiting: "the run is still waiting",
	runActive: "the run is still active", runFailed: "the run failed",
	runCancelled: "the run was cancelled", runSkipped: "the run was skipped", runMissed: "the run was missed"}

// clearSuccessDeadline clears the deadlines that a successful run has met, for all instants up to its own. A manual run
// counts for all instants that were due before it.
func (rn *runs) clearSuccessDeadline(r *run) {
	j := r.job
	if j.rec.AwaitsSuccess == 0 || r.rec.Instant != 0 && r.rec.Instant < j.rec.AwaitsSuccess {
		return
	}
	next := int64(0)
	if r.rec.Instant != 0 && j.cron != nil {
		if at := j.cron.Next(r.rec.Instant); at <= j.rec.DecidedThrough {
			next = at
		}
	}
	rec := rn.editJob(j)
	rec.AwaitsSuccess, rec.Late = next, false
	rn.checkLate(j)
}
