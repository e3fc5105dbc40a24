package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/service"
)

// A timeout must not blame a job, or a lack of capacity, for time that was spent waiting for the master.

const (
	// stallResponse is the response time from which the master counts as stalled, in ms.
	stallResponse = 2_000
	// maxUpdateWait limits how long a decision waits for the updates from a stalled or absent master, in ms.
	maxUpdateWait = 5 * 60_000
	maxStalls     = 256
)

// stalls has the periods in which the master was stalled, oldest first. They do not overlap.
type stalls []stall

type stall struct{ from, until int64 } // Unix ms

// add records a stall that ends no earlier than all others. Beyond maxStalls, the oldest two become one of their total
// length.
func (s *stalls) add(from, until int64) {
	all := *s
	for ; len(all) > 0 && all[len(all)-1].until >= from; all = all[:len(all)-1] {
		from = min(from, all[len(all)-1].from)
	}
	if len(all) == maxStalls {
		all[1].from -= all[0].until - all[0].from
		all = slices.Delete(all, 0, 1)
	}
	*s = append(all, stall{from, until})
}

// after returns for how long the master has been stalled since a time, in ms.
func (s stalls) after(at int64) (total int64) {
	for i := len(s) - 1; i >= 0 && s[i].until > at; i-- {
		total += s[i].until - max(s[i].from, at)
	}
	return total
}

func (s *state) isStalled() bool { return s.mesos.stalls.after(s.now-stallResponse) > 0 }

// afterStall postpones a decision that rests on the absence of status updates until the master has caught up.
func (s *state) afterStall(due int64) int64 {
	if n := len(s.mesos.stalls); n > 0 {
		return min(max(due, s.mesos.stalls[n-1].until+resendTime), due+maxUpdateWait)
	}
	return due
}

// throttling records how the launch window has delayed a job.
type throttling struct {
	at         int64 // when a placement pass last had no room for one of its tasks, Unix ms
	waiting    bool  // none of its tasks was launched since
	launchedAt int64 // when a task was last launched after such a delay, Unix ms
}

// isRelaunch reports whether a task follows one that has failed, or has had its turn since its deploy's last progress.
func (t *task) isRelaunch() bool {
	if r := t.job.rollout; r != nil && t.rec.RepeatsTurn && t.rec.CreatedAt > r.rec.ProgressAt {
		return true
	}
	return service.OwnQuickFailures(t.rec) > 0
}

// isStillThrottled reports whether tasks that found the launch window full at a time may still be waiting for it.
// Passes notice that only while there are offers, so it stays true for as long as the next ones may take.
func (s *state) isStillThrottled(at int64) bool {
	return at != 0 && s.now < at+s.mesos.stalls.after(at)+capacityWait
}

// sinceUnstalled is like since, but later by the time for which the master has been stalled since then. A stall pauses
// a timeout rather than restarting it, or a master that stalls regularly would disable it.
func (s *state) sinceUnstalled(times ...int64) int64 {
	since := s.since(times...)
	return since + s.mesos.stalls.after(since)
}

// awaitsCapacitySince returns the start of a pending task's wait for capacity, which is not before notBefore.
func (s *state) awaitsCapacitySince(t *task, notBefore int64) int64 {
	return s.sinceUnstalled(t.rec.CreatedAt, t.rec.NotBefore, t.job.throttling.at, notBefore)
}

// isThrottled reports whether launches or kills of a job wait for their windows.
func (s *state) isThrottled(j *job) bool {
	return j.throttling.waiting && s.isStillThrottled(j.throttling.at) || s.mesos.kills.byJob[j] != nil
}

// awaitsProgressSince returns the start time for a deadline of a job's deploy that would count from at.
func (s *state) awaitsProgressSince(j *job, at int64) int64 {
	if s.isThrottled(j) {
		return s.now
	}
	return s.sinceUnstalled(at, j.throttling.launchedAt)
}

// deadlineStarts returns rollout.Clock.CountsFrom for the jobs whose instances are moving.
func (s *state) deadlineStarts() map[string]int64 {
	starts := map[string]int64{}
	for key, j := range s.jobByKey {
		if j.deploying && j.rollout != nil {
			starts[key] = s.clockFor(j, j.rollout.savedAt()).CountsFrom
		}
	}
	return starts
}
