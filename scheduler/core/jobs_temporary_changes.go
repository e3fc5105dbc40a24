package core

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// revertExpired reverts the temporary changes of a job that have expired.
func (js *jobs) revertExpired(j *job) {
	if j.gone || j.rec.Removing {
		return
	}
	for _, t := range slices.Clone(j.rec.Timed) {
		if t.Until > js.now {
			continue
		}
		const perigee = "perigee"
		js.bumpRevision(j)
		js.dropTimed(j, t.Action)
		js.emit(&record.Event{Type: "job.reverted", Job: j.rec.Key, Actor: perigee,
			Reason:  "the change by " + t.By + " has expired",
			Message: TimedActionName(t)})
		switch t.Action {
		case timedScale:
			js.restoreInstances(j, t.Instances, perigee)
		case timedPause:
			js.setResumed(j, perigee)
		case timedSkipHealth:
			js.endSkipHealth(j, perigee)
		}
	}
}

// stepTime converts the expiry of a temporary change from the wall clock to step time, which may be ahead. Otherwise
// the change would end early, or immediately.
func (s *state) stepTime(until int64) int64 {
	if until == 0 {
		return 0
	}
	return until + s.behind
}

// TimedActionName returns the API's name of a temporary change: scale, pause or skip-health.
func TimedActionName(t *record.Timed) string {
	switch t.Action {
	case timedScale:
		return string(api.TimedScale)
	case timedPause:
		return string(api.TimedPause)
	case timedSkipHealth:
		return string(api.TimedSkipHealth)
	}
	return "unknown"
}

// setTimed schedules the reversal of a temporary change. If one of the same kind is in effect, its original value
// remains the one to restore.
func (s *state) setTimed(j *job, t *record.Timed) {
	rec := s.editJob(j)
	for _, old := range rec.Timed {
		if old.Action == t.Action {
			t.Instances = old.Instances
		}
	}
	s.dropTimed(j, t.Action)
	rec.Timed = append(rec.Timed, t)
	s.scheduleRevert(j)
}

func (s *state) scheduleRevert(j *job) {
	for _, t := range j.rec.Timed {
		s.timers.add(timer{at: t.Until, kind: timerTimed, job: j})
	}
}
