package rollout

import (
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// MaxSkipped limits the instances that a rollout skips at deadlines, so that its record stays small.
const MaxSkipped = 1000

// DeadlineOf returns the stopwatch of a rollout. It keeps running through a bake and a gate, so once a step has got that
// far, their times are added to the limit.
func DeadlineOf(rec *record.Rollout, p *steps.Policy, step steps.Step) Deadline {
	d := Deadline{ProgressAt: rec.ProgressAt, Watch: rec.Stopwatch, Limit: p.Deadline.Millis()}
	if rec.Reached >= baking {
		d.Limit += step.Bake.Millis()
	}
	hasBakedAgain := rec.StableAt > rec.ProgressAt
	switch g := gateOf(step); {
	case g != nil && rec.Phase == gate && !hasBakedAgain:
		d.Limit = g.Deadline.Millis()
	case g != nil && rec.Reached == gate:
		d.Limit += g.Deadline.Millis()
	}
	return d
}

// HasDeadline reports whether a rollout can run out of time in its phase.
func HasDeadline(rec *record.Rollout) bool {
	return rec.Phase != baking && rec.Phase != promotion && rec.Phase != keeping
}

func (m *machine) checkDeadline() {
	if m.rec.Phase == keeping {
		return
	}
	if m.rec.Reached == ended && m.HasFreshStart(m.rec.ProgressAt) {
		NoteProgress(m.edit(), m.clock.Now)
	}
	d := DeadlineOf(m.rec, m.Policy, m.step)
	d.Limit += m.Hook.Allowance + ExtraTime(m.Blocker, m.Policy.Deadline.Millis())
	if d = d.Advance(m.stoppedBy(), m.clock); d.Watch != m.rec.Stopwatch {
		rec := m.edit()
		rec.ProgressAt, rec.Stopwatch = d.ProgressAt, d.Watch
	}
	switch {
	case !HasDeadline(m.rec):
	case d.IsOver(m.clock):
		m.missDeadline()
	default:
		m.wakeAt(d.WakeAt(m.clock))
	}
}

func (m *machine) stoppedBy() Blocker {
	switch {
	case m.isHeld():
		return Pause
	case m.rec.Phase == promotion:
		return Promotion
	case m.rec.Phase == baking, m.rec.Phase == gate:
		return None
	}
	return m.StoppedBy()
}

// missDeadline goes on without the instances that have held the rollout up, or fails it.
func (m *machine) missDeadline() {
	stuck := m.findSkippable()
	switch {
	case m.rec.Phase == before:
		m.fail(HookLate)
	case m.rec.Phase == gate:
		m.fail(GateLate)
	case m.lacksAgents():
		m.fail(NoAgentsLeft)
	case m.isStable:
		m.fail(Unfinished)
	case len(stuck) > 0 && m.maySkip(len(stuck)):
		m.skip(stuck)
	case len(stuck) > 0 && !m.isRollback():
		m.fail(AgentsBlocked, stuck...)
	case m.rec.Reached >= baking:
		m.fail(Flapping)
	default:
		m.fail(NoProgress)
	}
}

// findSkippable returns the instances that the rollout could go on without. For a deploy, those wait for their own
// agents. A rollback also skips those on which its version does not start, or that it cannot make worse.
func (m *machine) findSkippable() (numbers []uint32) {
	for in := range m.Awaited(m.rec) {
		isHopeless := BlameOf(in.Blocker) == Version || in.Blocker == Capacity && in.WasDown
		if in.Blocker == OwnAgent || m.isRollback() && isHopeless {
			numbers = append(numbers, in.Number)
		}
	}
	return numbers
}

func (m *machine) maySkip(n int) bool {
	isTolerated := CountFailed(m.rec, m.Job, m.Policy)+n <= m.Policy.Failures.AtMost(m.size())
	return (m.isRollback() || isTolerated) && len(m.rec.Skipped)+n <= MaxSkipped
}

func (m *machine) skip(numbers []uint32) {
	rec := m.edit()
	if rec.Skipped == nil {
		rec.Skipped = map[uint32]bool{}
	}
	for _, number := range numbers {
		rec.Skipped[number] = true
	}
	restartStep(rec, int(rec.MaxStable), m.clock.Now)
	m.do(Skipped{Instances: numbers})
}
