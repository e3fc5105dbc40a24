package steps

import (
	"cmp"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// A deadline runs only while a leader is subscribed to Mesos. A leader that crashes cannot record when it did, so each
// records the elapsed time at intervals, and the next subscription continues from there. All times are in ms.

const (
	// checkpointsPerDeadline bounds the time that a failover gives back, as a fraction of the deadline.
	checkpointsPerDeadline = 10
	minCheckpointInterval  = 10_000
	// minRemaining is left to a new subscription, which first has to learn the states of the tasks.
	minRemaining = 30_000
)

// CheckpointInterval returns how often to record the elapsed time of a deadline.
func CheckpointInterval(deadline int64) int64 {
	return max(deadline/checkpointsPerDeadline, minCheckpointInterval)
}

// LastProgress returns the time from which the deadline of a deploy or rollback would count without interruptions.
func LastProgress(rec *record.Rollout) int64 {
	if rec.Phase == record.RolloutPhase_ROLLOUT_PHASE_RETURNING {
		return rec.ProgressAt
	}
	return cmp.Or(rec.FirstStableAt, max(rec.ProgressAt, rec.StepAt))
}

// CarriedOver returns how much of a deadline that last started at a time had elapsed before the current subscription.
// w may be nil.
func CarriedOver(w *record.Stopwatch, startedAt, subscribedAt, deadline int64) int64 {
	switch {
	case startedAt >= min(w.GetAt(), subscribedAt):
		return 0
	case w.At > subscribedAt:
		return w.Carried
	}
	return min(w.Elapsed, deadline-min(minRemaining, deadline/2))
}
