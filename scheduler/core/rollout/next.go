// Package rollout is the state machine of a deploy or rollback: its phases, its deadline and its verdict. It is pure.
// Core describes the service, stores the record that Next returns, and performs the actions. Package reconcile decides
// which tasks start and stop meanwhile.
//
// Read DESIGN.md first.
package rollout

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Next returns the next record of a rollout, and what to do. It returns rec itself if that does not change.
func Next(rec *record.Rollout, s *Service, clock Clock) (*record.Rollout, []Action) {
	m := &machine{Service: s, rec: rec, clock: clock, step: s.Step(rec), isStable: s.IsStable(rec)}
	m.checkPulse()
	if m.moveTraffic() || m.checkFailures() {
		return m.rec, m.actions
	}
	m.countProgress()
	if !m.followTransitions() {
		m.wait(rec.Phase)
		m.checkDeadline()
	}
	return m.rec, m.actions
}

// machine is one call of Next.
type machine struct {
	*Service
	rec      *record.Rollout
	isCopy   bool
	clock    Clock
	step     steps.Step
	isStable bool
	actions  []Action
}

func (m *machine) edit() *record.Rollout {
	if !m.isCopy {
		m.rec, m.isCopy = proto.CloneOf(m.rec), true
	}
	return m.rec
}

func (m *machine) do(a Action) { m.actions = append(m.actions, a) }

func (m *machine) wakeAt(at int64) {
	if at > m.clock.Now && at != never {
		m.do(Wake{At: at})
	}
}

func (m *machine) isRollback() bool { return IsRollback(m.rec, m.Deploy) }

// isHeld reports whether a person has to act before the rollout goes on.
func (m *machine) isHeld() bool { return m.Policy.Held(m.rec, m.Job.Paused) != "" }

// IsHeld is like the hold in the record, but includes a pulse that has just expired.
func IsHeld(rec *record.Rollout, p *steps.Policy, clock Clock) bool {
	until := p.PulseUntil(rec, clock.ObservedSince)
	return p.Held(rec, false) != "" || until != 0 && until <= clock.Now
}

func (m *machine) checkPulse() {
	switch {
	case m.isHeld():
	case IsHeld(m.rec, m.Policy, m.clock):
		m.edit().PulseMissed = true
		m.do(Tell{News: PulseMissed})
	default:
		m.wakeAt(m.Policy.PulseUntil(m.rec, m.clock.ObservedSince))
	}
}

// countProgress records the instances that the step no longer waits for. Only a new maximum is progress, so that a
// flapping instance cannot postpone the deadline.
func (m *machine) countProgress() {
	if m.rec.Phase == before || m.rec.Phase == keeping || m.isStalled() {
		return
	}
	m.recordExcused()
	if m.Works && !m.rec.HasBeenReady {
		m.edit().HasBeenReady = true
		m.do(Wake{At: m.clock.Now}) // that may excuse other instances
	}
	stable := m.countStable()
	if stable <= int(m.rec.MaxStable) {
		return
	}
	m.edit().MaxStable = uint32(stable)
	NoteProgress(m.rec, m.clock.Now)
	hasNeverMoved := m.rec.Phase == returning && m.rec.StepAt == m.clock.Now
	if !m.rec.IsPaused() && !hasNeverMoved {
		m.do(Tell{News: Progressed})
	}
}

func (m *machine) countStable() int {
	stable := m.step.Target()
	for range m.Awaited(m.rec) {
		stable--
	}
	return stable
}

// recordExcused lets readers know what only the leader can judge.
func (m *machine) recordExcused() {
	var excused []uint32
	for i := range m.Instances {
		if in := &m.Instances[i]; in.IsDue && BlameOf(in.Blocker) == Nobody {
			excused = append(excused, in.Number)
		}
	}
	if !slices.Equal(excused, m.rec.Excused) {
		m.edit().Excused = excused
	}
}

// wait asks for what ends the phase in which the rollout has come to rest.
func (m *machine) wait(from record.RolloutPhase) {
	if m.isHeld() {
		return
	}
	switch m.rec.Phase {
	case before:
		if m.Hook.State == record.RunState_RUN_STATE_WAITING {
			m.do(StartHook{})
		}
	case baking:
		m.wakeAt(m.bakedAt())
	case gate:
		m.do(QueryGate{})
	case promotion:
		if from != promotion {
			NoteProgress(m.edit(), m.clock.Now)
			m.do(Tell{News: AwaitsPromotion})
		}
	case finishing:
		if m.Blocker == None && m.Conditions.NeedsSwitch {
			m.edit().Announced = false
			m.do(Switch{})
		}
	case keeping:
		m.wakeAt(m.rec.KeepUntil)
	case moving, returning, ended:
	}
}

// gateOf returns nil if a step has no gate.
func gateOf(step steps.Step) *api.Gate {
	if step.Checks == nil {
		return nil
	}
	return step.Checks.Gate
}
