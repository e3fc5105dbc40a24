package core

import (
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// progressDeadline is the update.deadline of a rollout or a scaling. It pauses while no leader is subscribed.
type progressDeadline struct {
	job        *job
	progressAt int64
	length     int64             // ms
	stopwatch  *record.Stopwatch // may be nil
}

func (r *rollout) deadline() progressDeadline {
	return progressDeadline{r.job, steps.LastProgress(r.rec), r.policy.Deadline.Millis(), r.rec.Stopwatch}
}

func (j *job) scalingDeadline() progressDeadline {
	rec := j.rec.Scaling
	return progressDeadline{j, rec.ProgressAt, j.target().class.spec.Update.Deadline.Millis(), rec.Stopwatch}
}

// startOf returns the time from which a deadline counts.
func (s *state) startOf(d progressDeadline) int64 {
	return s.awaitsProgressSince(d.job, d.progressAt) - s.carriedOver(d)
}

func (s *state) carriedOver(d progressDeadline) int64 {
	if s.inRestoreGrace() {
		return 0
	}
	startedAt := max(d.progressAt, d.job.throttling.launchedAt, s.graceEndedAt, s.clockJumpedAt)
	return steps.CarriedOver(d.stopwatch, startedAt, s.mesos.since, d.length)
}

// nextStopwatch returns a new record of the time that has elapsed, or nil if the last one is recent enough.
func (s *state) nextStopwatch(d progressDeadline) *record.Stopwatch {
	start, interval := s.startOf(d), steps.CheckpointInterval(d.length)
	if due := max(start, d.stopwatch.GetAt(), s.mesos.since) + interval; due > s.now {
		s.touchAt(d.job, due)
		return nil
	}
	s.touchAt(d.job, s.now+interval)
	return &record.Stopwatch{At: s.now, Elapsed: s.now - start, Carried: s.carriedOver(d)}
}
