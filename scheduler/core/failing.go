package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// crashLoopThreshold is the number of consecutive quick failures of an instance after which its service counts as
// failing. With the default backoff, that takes about half a minute.
const crashLoopThreshold = 5

// checkCrashLoop emits job.failing once when a service is crash-looping. next is about to replace last.
func (sv *services) checkCrashLoop(j *job, next *record.Task, last *task) {
	if next.QuickFailures < crashLoopThreshold || j.rec.Failing {
		return
	}
	sv.editJob(j).Failing = true
	sv.emit(&record.Event{Type: "job.failing", Job: j.rec.Key, Deploy: last.rec.Deploy,
		Reason: fmt.Sprintf("instance %d failed %d times in a row: %s",
			next.Instance, next.QuickFailures, last.rec.Message)})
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
		if next := s.newest(); next != t && next.rec.QuickFailures >= crashLoopThreshold {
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
