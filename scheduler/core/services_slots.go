package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/service"
)

// add keeps the live tasks in the order of their attempts. That of their IDs does not hold across a restore.
func (s *slot) add(t *task) {
	i := len(s.live)
	for i > 0 && s.live[i-1].rec.Attempt > t.rec.Attempt {
		i--
	}
	s.live = slices.Insert(s.live, i, t)
	s.attempts = max(s.attempts, t.rec.Attempt)
}

func (s *slot) remove(t *task) {
	s.live = slices.DeleteFunc(s.live, func(l *task) bool { return l == t })
	s.last = t
}

// forget removes a finished task that is being dropped.
func (s *slot) forget(t *task) {
	s.ended = slices.DeleteFunc(s.ended, func(e *task) bool { return e == t })
	if s.last == t {
		s.last = nil
	}
	if len(s.live)+len(s.ended)+len(s.presumedLost) == 0 {
		s.attempts = 0 // as for a new leader that loads the remaining records
	}
}

// newest returns the newest live task that is not stopping, nil if there is none.
func (s *slot) newest() *task {
	for i := len(s.live) - 1; i >= 0; i-- {
		if !s.live[i].stopping() {
			return s.live[i]
		}
	}
	return nil
}

// onVersion returns the newest live task of a version that is not stopping. onOtherVersion returns the newest one of
// any other version.
func (s *slot) onVersion(version reconcile.Version) *task {
	return s.find(func(t *task) bool { return t.class.version() == version })
}
func (s *slot) onOtherVersion(version reconcile.Version) *task {
	return s.find(func(t *task) bool { return t.class.version() != version })
}

// ready returns a task of a version that serves.
func (s *slot) ready(version reconcile.Version) *task {
	return s.find(func(t *task) bool { return t.class.version() == version && t.rec.Ready })
}

// serving returns a task that is in the endpoints, or nil.
func (s *slot) serving() *task {
	return s.find(func(t *task) bool { return t.rec.Ready && !t.isWithheld() })
}

// incumbent returns the task that serves an instance, or else one that has and may again; nil if there is none.
func (s *slot) incumbent() *task {
	if t := s.serving(); t != nil {
		return t
	}
	return s.find(func(t *task) bool { return service.MayServeAgain(t.rec) && !t.isWithheld() })
}

func (s *slot) find(match func(*task) bool) *task {
	for i := len(s.live) - 1; i >= 0; i-- {
		if t := s.live[i]; !t.stopping() && match(t) {
			return t
		}
	}
	return nil
}

// lastOn returns the task of a version that ended last, nil if it is no longer kept.
func (s *slot) lastOn(version reconcile.Version) *task {
	for i := len(s.ended) - 1; i >= 0; i-- {
		if t := s.ended[i]; t.class != nil && t.class.version() == version {
			return t
		}
	}
	if s.last != nil && s.last.class != nil && s.last.class.version() == version {
		return s.last
	}
	return nil
}

// previousAttempt returns the ended task whose backoff the next task of a version continues, or nil. While a task of
// that version still runs, only a failed attempt to replace it counts.
func (s *slot) previousAttempt(version reconcile.Version) *task {
	last, live := s.lastOn(version), s.onVersion(version)
	live = cmp.Or(live, s.presumedLostOn(version))
	if last != nil && (last.stopping() || last.rec.State == taskLost) {
		last = cmp.Or(s.failedAfter(last), last)
	}
	if last == nil || live == nil {
		return last
	}
	if last.rec.Attempt < live.rec.Attempt || last.stopping() {
		return nil
	}
	return last
}

// failedAfter returns a replacement of a task that has ended by itself before the task did, or nil.
func (s *slot) failedAfter(replaced *task) *task {
	for _, t := range slices.Backward(s.ended) {
		isLater := t.class.version() == replaced.class.version() && t.rec.Attempt > replaced.rec.Attempt
		if isLater && !t.stopping() {
			return t
		}
	}
	return nil
}

// predecessor returns the live or ended task with the highest attempt, or nil if none of the slot's agent is kept.
func (s *slot) predecessor() (last *task) {
	for _, t := range slices.Concat(s.ended, s.presumedLost, s.live) {
		isOwn := s.agent == "" || cmp.Or(t.rec.Pin, t.rec.Agent) == s.agent
		isLater := last == nil || t.rec.Attempt > last.rec.Attempt
		if t.class != nil && isOwn && isLater {
			last = t
		}
	}
	return last
}

// replacedBy returns the marked task that t is to replace, or nil.
func (s *slot) replacedBy(t *task) *task {
	return s.find(func(old *task) bool {
		return old != t && old.rec.Replace && old.class.version() == t.class.version()
	})
}

// toRestart returns the task that a restart of the instance refers to: the one that serves it, if any does.
func (s *slot) toRestart() *task {
	if t := s.find(func(t *task) bool { return t.isEstablished() && !t.isWithheld() }); t != nil {
		if t.rec.MustRestart { // a second restart is for its replacement
			return s.onVersion(t.class.version())
		}
		return t
	}
	return cmp.Or(s.find(func(t *task) bool { return !t.isWithheld() }), s.newest())
}

// countActive counts the live tasks that are not stopping.
func (s *slot) countActive() int {
	n := 0
	for _, t := range s.live {
		if !t.stopping() {
			n++
		}
	}
	return n
}

// livePin returns the agent that a live task is pinned to, or "".
func (s *slot) livePin() string {
	for _, t := range s.live {
		if t.rec.Pin != "" {
			return t.rec.Pin
		}
	}
	return ""
}

// lastPin returns the agent that an empty slot had, or "".
func (s *slot) lastPin() string {
	if len(s.live) > 0 {
		return ""
	}
	return s.record().GetAgent()
}

// launchedOn returns the agent of the serving task, or else of any launched one; "" if there is none.
func (s *slot) launchedOn() string {
	if t := s.serving(); t != nil {
		return t.rec.Agent
	}
	if i := slices.IndexFunc(s.live, (*task).launched); i >= 0 {
		return s.live[i].rec.Agent
	}
	return ""
}
