package core

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// When many tasks are lost together, the cause is often the network or a whole rack, and the tasks return. Replacing
// them all immediately would only overload the remaining agents. So a brake rate-limits replacements, to a rate that
// would take brakeDuration for the whole cluster. An unreachable task whose agent returns before its turn is kept. Runs
// are not rate-limited: they queue for free capacity as usual. Nor are tasks that are known to be dead.

const (
	// lossWindow is how long a lost task counts, in ms.
	lossWindow = 5 * 60_000
	// The brake engages when more than a tenth of all tasks are lost, and at least minLosses.
	lossDivisor        = 10
	minLosses          = 20
	brakeDuration      = 10 * 60_000 // ms
	brakeCheckInterval = 5_000       // how often to check whether the brake can end, in ms
)

// losses tracks the tasks that were lost recently.
type losses struct {
	times    []int64 // oldest first
	baseline int     // tasks that were running before the first loss
	next     int64   // when the next replacement may start, Unix µs
}

// byPerigee is the actor if the scheduler acts by itself.
const byPerigee = "perigee"

// recordLoss records the loss of a task, and engages the brake if there are many. It does not count tasks on
// machines that an operator takes out of service.
func (st *stops) recordLoss(t *task) {
	if st.placer.IsLeaving(t.rec.Agent, st.wall()) {
		return
	}
	l := &st.losses
	for len(l.times) > 0 && l.times[0] < st.now-lossWindow {
		l.times = l.times[1:]
	}
	braked := st.stops[api.WorkReplacements] != nil
	if len(l.times) == 0 && !braked {
		l.baseline = 0
	}
	l.times, l.baseline = append(l.times, st.now), max(l.baseline, st.running)
	if n := len(l.times); n >= minLosses && n*lossDivisor > l.baseline && !braked {
		l.next = st.now * 1000
		st.put(&record.Stop{What: string(api.WorkReplacements), By: byPerigee, At: st.now,
			Reason: fmt.Sprintf("%d of %d tasks were lost within %s: they are replaced slowly, "+
				"since their agents may return", n, l.baseline, formatMillis(lossWindow))})
	}
}

// isBrakeManual reports whether a user holds replacements. That also delays those of dead tasks.
func (s *state) isBrakeManual() bool {
	stop := s.activeStop(api.WorkReplacements)
	return stop != nil && stop.By != byPerigee
}

// recoveryTime is for how long production is placed first after the cluster has ended one of its instances, in ms.
const recoveryTime = 60_000

// recordDeath records that a task is known to have ended with its machine.
func (s *state) recordDeath(t *task) {
	if t.run == nil && t.Class().Production {
		s.recoveringUntil = s.now + recoveryTime
	}
}

// maybeReleaseBrake ends the brake once few tasks are missing: the agents have returned, or most tasks were replaced.
func (st *stops) maybeReleaseBrake() {
	if rec := st.stops[api.WorkReplacements]; rec == nil {
		return
	}
	if st.missing.exceed(st.running/lossDivisor, st.now) {
		st.timers.add(timer{at: st.now + brakeCheckInterval, kind: timerStop})
		return
	}
	st.end(api.WorkReplacements, "most tasks are back, or were replaced")
}

// reserveReplacement reserves and returns the next time at which a lost task may be replaced.
func (s *state) reserveReplacement() int64 {
	if s.activeStop(api.WorkReplacements) == nil {
		return s.now
	}
	// Lost tasks no longer run.
	tasks := max(s.running+s.unreachable.presumedLost, s.losses.baseline, 1)
	s.losses.next = max(s.losses.next, s.now*1000) + brakeDuration*1000/int64(tasks)
	return s.losses.next / 1000
}

// replaceAll replaces all tasks that the brake was delaying.
func (st *stops) replaceAll() {
	st.losses, st.released = losses{}, slices.Clone(st.missing.tasks)
	st.replaceReleased()
}

// replaceReleased continues replaceAll within the budget of a step.
func (st *stops) replaceReleased() {
	for limit := st.costs.spent.Units + instanceBudget; len(st.released) > 0; st.released = st.released[1:] {
		if st.costs.spent.Units >= limit {
			st.timers.add(timer{at: st.now + 1, kind: timerRelease})
			return
		}
		st.charge(1)
		switch t := st.released[0]; {
		case !t.isMissing(st.now):
		case t.rec.State == taskPending:
			st.tasks.enqueueNow(t)
		case t.replaceAt != 0:
			t.replaceAt = 0
			st.tasks.expireUnreachable(t)
		}
	}
	st.released = nil
}

// isMissing reports whether a task is unreachable and has no replacement yet, or is a replacement that the brake
// delays.
func (t *task) isMissing(now int64) bool {
	if t.rec.IsPresumedLost() {
		return len(t.job.slot(t.rec.Instance).live) == 0
	}
	return t.rec.State == taskUnreachable && t.rec.RunningAt > 0 ||
		t.rec.State == taskPending && t.rec.NotBefore > now && t.rec.QuickFailures == 0
}

// missingTasks lists the missing tasks, and some that no longer are, so that the brake need not scan all tasks.
type missingTasks struct {
	tasks []*task
	next  int // the one that add checks next
}

// add lists a task if it is missing. In exchange it checks two others, which keeps the list from growing forever.
func (m *missingTasks) add(t *task, now int64) {
	if t.listedMissing || !t.isMissing(now) {
		return
	}
	for range min(2, len(m.tasks)) {
		m.next %= len(m.tasks)
		if m.keep(m.next, now) {
			m.next++
		}
	}
	m.tasks, t.listedMissing = append(m.tasks, t), true
}

// keep reports whether the task at an index is still missing. If not, the last one takes its place.
func (m *missingTasks) keep(i int, now int64) bool {
	t, last := m.tasks[i], len(m.tasks)-1
	t.listedMissing = t.isMissing(now)
	if !t.listedMissing {
		m.tasks[i], m.tasks[last] = m.tasks[last], nil
		m.tasks = m.tasks[:last]
	}
	return t.listedMissing
}

// exceed reports whether more than n tasks are missing.
func (m *missingTasks) exceed(n int, now int64) bool {
	for i := 0; i <= n && len(m.tasks) > n; {
		if m.keep(i, now) {
			i++
		}
	}
	return len(m.tasks) > n
}
