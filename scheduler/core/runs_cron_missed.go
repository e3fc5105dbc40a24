package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// missCause is why instants were not decided in time.
type missCause uint8

const (
	missedInOutage missCause = iota
	missedInPause
	missedInRestore
	missedBeforeDueRun // in an outage that has ended in time for a later instant
)

// missedPolicy returns what a scheduled job does about instants that it has missed.
func (j *job) missedPolicy(cause missCause) api.Missed {
	s := j.target().class.spec.Schedule
	switch cause {
	case missedInPause:
		return s.MissedAfterPause(j.kind())
	case missedInRestore:
		return s.MissedAfterRestore()
	case missedBeforeDueRun:
		wouldDisplaceIt := j.kind() == api.KindCron && s.Overlap == api.OverlapForbid
		if wouldDisplaceIt && !s.HasMissedPolicy() {
			return api.MissedSkip
		}
		return s.MissedAfterOutage(j.kind())
	default:
		return s.MissedAfterOutage(j.kind())
	}
}

// restoredAt returns when the state was last restored from a backup, in Unix seconds; 0 if it never was.
func (rn *runs) restoredAt() int64 {
	if restores := rn.cluster.GetRestores(); len(restores) > 0 {
		return restores[len(restores)-1].At / 1000
	}
	return 0
}

// holdForMesos leaves a job's due instants undecided while there is no master, and reports whether it did. Once there
// is one, they are late, as after an outage of the schedulers. Otherwise the first would start however late it is, and
// the overlap policy would drop the others.
func (rn *runs) holdForMesos(j *job) bool {
	if rn.mesos.subscribed || !j.isScheduled() {
		return false
	}
	next := j.cron.Next(j.rec.DecidedThrough)
	if next <= rn.restoredAt() { // the preview of a restore shows these without Mesos
		return false
	}
	replaces := j.target().class.spec.Schedule.Overlap == api.OverlapReplace
	canQueue := !replaces && j.skipReason() == ""
	if canQueue && j.missedPolicy(missedInOutage) == api.MissedAll { // max_runs may keep more than max_missed would
		return false
	}
	j.postponedAt = 0
	rn.heldForMesos = append(rn.heldForMesos, j)
	rn.awaitSuccess(j, next)
	return true
}

// releaseHeldSchedules has the instants decided that have waited for a master.
func (rn *runs) releaseHeldSchedules() {
	for _, j := range rn.heldForMesos {
		rn.armCronTimer(j)
	}
	rn.heldForMesos = nil
}

// missThrough treats all undecided instants up to a time as missed.
func (rn *runs) missThrough(j *job, through int64, cause missCause) {
	if through <= j.rec.DecidedThrough {
		return
	}
	instants, more := rn.dueInstants(j, through)
	rn.decideMissed(j, instants, more, cause)
	rn.editJob(j).DecidedThrough = through
	if len(instants) > 0 && cause != missedInPause {
		rn.awaitSuccess(j, instants[0])
	}
}

// decideMissed applies the missed-run policy to some instants. before is the number of missed instants that precede
// late.
func (rn *runs) decideMissed(j *job, late []int64, before int, cause missCause) {
	catchUp, limit := 0, len(late)-min(before, 1)
	switch j.missedPolicy(cause) {
	case api.MissedOnce:
		catchUp = min(1, limit)
	case api.MissedAll:
		catchUp = min(j.target().class.spec.Schedule.MaxMissed, limit)
	case api.MissedSkip:
	}
	missed := late[:len(late)-catchUp]
	if len(missed) > 0 {
		rn.recordMissed(j, missed, before, cause)
	}
	for _, instant := range late[len(missed):] {
		rn.startLate(j, instant)
	}
}

// startLate creates the run of a past instant. The overlap policy does not skip it: it waits for its turn.
func (rn *runs) startLate(j *job, instant int64) {
	if stop := rn.activeStop(api.WorkCrons); stop != nil {
		rn.createScheduledRun(j, instant, runSkipped, StopReason(stop))
		return
	}
	s, state := j.target().class.spec.Schedule, runWaiting
	if j.runs.n == 0 || s.Overlap == api.OverlapAllow && j.runs.active < s.MaxRuns {
		state = runActive
	}
	rn.createScheduledRun(j, instant, state, "")
}

// recordMissed records that some undecided instants get no run, and neither do a number of them before those.
func (rn *runs) recordMissed(j *job, missed []int64, before int, cause missCause) {
	last, n := missed[len(missed)-1], len(missed)+before
	rec := &record.Run{Id: instantID(last), Instant: last, Missed: uint32(n)}
	state, reason := runMissed, missReason(cause, n, before == cron.MoreCap)
	switch {
	case j.kind() == api.KindWorkflow:
		rec.Since = j.cron.Before(min(j.rec.DecidedThrough+1, missed[0]))
		if cause == missedInPause {
			reason = "the workflow was paused"
		}
	case cause == missedInPause: // that was the purpose of the pause, and leaves no gap that needs attention
		state = runSkipped
	}
	rn.newRun(j, j.withInterval(rec), binding{}, state, reason+j.backfillHint(rec))
}

// missReason explains why n runs did not start.
func missReason(cause missCause, n int, mayBeMore bool) string {
	runs, suffix := "it", ""
	if n > 1 {
		runs, suffix = fmt.Sprintf("these %d runs", n), "; this is the last of them"
	}
	if mayBeMore {
		runs = fmt.Sprintf("these %d or more runs", n)
	}
	switch cause {
	case missedInPause:
		return "the job was paused, which skipped " + runs + suffix
	case missedInRestore:
		return "the state was restored from a backup that does not tell whether a scheduler started " + runs + suffix
	default:
		return "no scheduler started " + runs + " in time" + suffix
	}
}
