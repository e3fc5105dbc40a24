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
			js.endSkipHealth(j)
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

// skipHealth ignores a service's health checks for a while: its instances are ready once
// they run, and new tasks have no health check.
func (js *jobs) skipHealth(j *job, op SkipHealth, actor string) (Result, *Error) {
	if j.kind() != api.KindService {
		return Result{}, conflict("%s is a %s job: health checks matter only for services", j.rec.Key, j.kind())
	}
	if op.Until == 0 {
		if !j.rec.SkipHealth {
			return unchanged(j), nil
		}
		result := js.bumpRevision(j)
		js.dropTimed(j, timedSkipHealth)
		js.endSkipHealth(j)
		js.emit(&record.Event{Type: "job.health_checked", Job: j.rec.Key, Actor: actor})
		return result, nil
	}
	result := js.bumpRevision(j)
	js.editJob(j).SkipHealth = true
	js.setTimed(j, &record.Timed{Action: timedSkipHealth, Until: op.Until, By: actor})
	js.emit(&record.Event{Type: "job.health_skipped", Job: j.rec.Key, Actor: actor})
	for _, s := range j.slots {
		for _, t := range s.live {
			js.tasks.maybeMarkReady(t)
		}
	}
	return result, nil
}

// endSkipHealth applies health checks again, so unhealthy tasks stop serving.
func (js *jobs) endSkipHealth(j *job) {
	js.editJob(j).SkipHealth = false
	for _, s := range j.slots {
		for _, t := range s.live {
			if (t.rec.HasHealth || t.rec.ChecksReadiness) && !t.passesChecks() {
				js.tasks.markUnready(t)
			}
		}
	}
	js.touch(j)
}
