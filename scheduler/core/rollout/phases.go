package rollout

import (
	"math"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// A step passes through the phases from moving to finishing, whose values are in that order.
const (
	ended     = record.RolloutPhase_ROLLOUT_PHASE_UNSPECIFIED
	before    = record.RolloutPhase_ROLLOUT_PHASE_BEFORE
	moving    = record.RolloutPhase_ROLLOUT_PHASE_MOVING
	baking    = record.RolloutPhase_ROLLOUT_PHASE_BAKING
	gate      = record.RolloutPhase_ROLLOUT_PHASE_GATE
	promotion = record.RolloutPhase_ROLLOUT_PHASE_PROMOTION
	finishing = record.RolloutPhase_ROLLOUT_PHASE_FINISHING
	keeping   = record.RolloutPhase_ROLLOUT_PHASE_KEEPING
	returning = record.RolloutPhase_ROLLOUT_PHASE_RETURNING
)

type phases = []record.RolloutPhase

var stablePhases = phases{baking, gate, promotion, finishing}

// transition is a change of phase.
type transition struct {
	from phases
	to   record.RolloutPhase
	when func(*machine) bool
	then func(*machine) // may be nil
	// evenIfHeld means that it only records what the instances do.
	evenIfHeld bool
	// isLast means that the description of the service is out of date afterwards.
	isLast bool
}

// transitions has every change of phase but one: a failure or a person may begin the return in any phase. The first
// that applies is taken.
var transitions = []transition{
	{from: phases{before}, to: ended, when: (*machine).hasHookSucceeded, then: (*machine).beginSteps, isLast: true},
	{from: phases{moving}, to: baking, when: (*machine).hasBecomeStable, then: (*machine).beginBake, evenIfHeld: true},
	{from: stablePhases, to: moving, when: (*machine).hasBecomeUnstable, then: (*machine).reopenStep, evenIfHeld: true},
	{from: phases{baking}, to: gate, when: (*machine).isBaked, then: (*machine).noteSidecarProof},
	{from: phases{gate}, to: promotion, when: (*machine).hasGatePassed},
	{from: phases{promotion}, to: finishing, when: (*machine).isPromoted},
	{from: phases{finishing}, to: moving, when: (*machine).hasNextStep, then: (*machine).beginNextStep, isLast: true},
	{from: phases{finishing}, to: keeping, when: (*machine).keepsOldSet, then: (*machine).keep, isLast: true},
	{from: phases{finishing}, to: ended, when: (*machine).isFinished, then: (*machine).finish, isLast: true},
	{from: phases{keeping}, to: ended, when: (*machine).isKeepOver, then: (*machine).stopOldSet, isLast: true},
	{from: phases{returning}, to: ended, when: (*machine).isFinished, then: (*machine).finish, isLast: true},
}

// followTransitions changes the phase for as long as that is due, and reports whether the call is over.
func (m *machine) followTransitions() (isOver bool) {
	for {
		i := slices.IndexFunc(transitions, m.applies)
		if i < 0 {
			return false
		}
		t := transitions[i]
		if t.to != ended { // core deletes the record then
			m.enter(t.to)
		}
		if t.then != nil {
			t.then(m)
		}
		if t.isLast {
			return true
		}
	}
}

func (m *machine) applies(t transition) bool {
	return slices.Contains(t.from, m.rec.Phase) && (t.evenIfHeld || !m.isHeld()) && t.when(m)
}

// enter changes the phase. It is progress if the step has not been that far.
func (m *machine) enter(phase record.RolloutPhase) {
	m.edit().Phase = phase
	if slices.Contains(stablePhases, phase) && phase > m.rec.Reached {
		m.rec.Reached = phase
		NoteProgress(m.rec, m.clock.Now)
	}
}

func (m *machine) hasHookSucceeded() bool { return m.Hook.State == record.RunState_RUN_STATE_SUCCEEDED }
func (m *machine) beginSteps()            { m.do(BeginSteps{}) }

// hasBecomeStable is true in a hold only if there is a bake, whose time runs meanwhile.
func (m *machine) hasBecomeStable() bool {
	bakesInHold := m.step.Bake > 0 && !m.rec.IsPausedByFailure()
	return m.isStable && (!m.isHeld() || bakesInHold)
}

func (m *machine) beginBake() {
	if m.rec.StableAt == 0 {
		m.rec.StableAt = m.clock.Now
	}
}

// hasBecomeUnstable is false for a bake that has failed its check in a pause, which is judged when that ends.
func (m *machine) hasBecomeUnstable() bool {
	hasLapsed := !m.isStable || m.rec.StableAt == 0
	return hasLapsed && m.Blocker != NoAgentList && !m.isBakeSpoiled()
}

// reopenStep gives the step its whole deadline again, unless an instance has stopped being ready by its own fault.
func (m *machine) reopenStep() {
	m.rec.StableAt = 0
	if !m.hasRelapse() {
		restartStep(m.rec, m.countStable(), m.clock.Now)
	}
}

func (m *machine) hasRelapse() bool {
	for in := range m.Awaited(m.rec) {
		if in.HasRelapsed {
			return true
		}
	}
	return false
}

// skipsConditions reports whether the step ends without its bake, gate and promotion.
func (m *machine) skipsConditions() bool {
	return m.rec.Promoted || m.rec.PromotedFully || m.size() == 0
}

// never is a time that only an event can bring forward.
const never = math.MaxInt64

// bakedAt returns when the bake is over, and the sidecars are judged. If those of another instance have passed, it
// waits for crashed ones for only half the deadline: in a large service, there may always be one.
func (m *machine) bakedAt() int64 {
	c, bake := &m.Conditions, m.step.Bake.Millis()
	at := c.TrialEnd
	needsBake := bake > 0 && !m.skipsConditions()
	if needsBake {
		at = max(at, m.rec.StableAt+bake, c.BakeEnd)
	}
	if c.HasCrashed {
		at = max(at, max(m.rec.StableAt, m.rec.ProgressAt)+bake+m.Policy.Deadline.Millis()/2)
	}
	if needsBake && !m.clock.HasMaster || c.HasCrashed && !c.HasPassed {
		return never
	}
	return at
}

func (m *machine) isBaked() bool { return m.isStable && m.bakedAt() <= m.clock.Now }

func (m *machine) noteSidecarProof() {
	m.rec.SidecarsProven = m.rec.SidecarsProven || m.Conditions.HasProof
}

func (m *machine) hasGatePassed() bool {
	return m.isStable && (gateOf(m.step) == nil || m.rec.Reached > gate || m.skipsConditions())
}

func (m *machine) isPromoted() bool { return m.isStable && (!m.step.Manual || m.skipsConditions()) }

func (m *machine) hasNextStep() bool { return m.isStable && !m.step.Last() }

func (m *machine) beginNextStep() {
	rec := m.rec
	rec.Step++
	rec.StepAt = m.clock.Now
	rec.Promoted, rec.GateResponse, rec.StepFailures = false, "", 0
	restartStep(rec, m.Step(rec).Before(), m.clock.Now)
	m.do(Tell{News: StepBegan})
}

func (m *machine) isFinished() bool {
	return m.isStable && m.Blocker == None && !m.Conditions.NeedsSwitch
}

func (m *machine) keepsOldSet() bool {
	hasOldSet := m.Policy.IsBlueGreen(m.rec) && !m.Conditions.LacksOldSet
	return m.isFinished() && hasOldSet && *m.Policy.Keep > 0 && !m.leavesInstances()
}

func (m *machine) keep() {
	m.rec.KeepUntil = m.clock.Now + m.Policy.Keep.Millis()
	m.do(Succeed{})
}

func (m *machine) finish() {
	switch {
	case m.leavesInstances() && m.switchesAtEnd():
		m.do(Fail{Cause: LeftBehind, Remedy: TakeOver, Instances: numbersOf(m.GivenUp)})
	case m.leavesInstances():
		m.fail(LeftBehind, numbersOf(m.GivenUp)...)
	case m.rec.Phase == returning:
		m.do(EndReturn{})
	default:
		m.do(Succeed{})
	}
}

func (m *machine) isKeepOver() bool { return m.rec.KeepUntil <= m.clock.Now }
func (m *machine) stopOldSet()      { m.do(StopOldSet{}) }
