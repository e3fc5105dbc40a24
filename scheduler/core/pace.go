package core

// This file spreads large deploys over several steps. Nothing of it is stored: a new leader reconciles every service
// and advances every group anyway.

const (
	// instanceBudget is the cost of a step, in units, up to which it creates the tasks of services, or stops them to
	// scale down: about 2,000 of them.
	instanceBudget = 40_000
	// minInstanceChanges is how many of them each service gets regardless, so that small ones never wait.
	minInstanceChanges = 100
	// largeGroup is the number of jobs, with those of workflows' tasks, from which checking a group takes a step of
	// its own.
	largeGroup = 500
)

// Congested reports that earlier steps still wait for the journal with many writes. Large work that is pausing then
// pauses longer, or else it would fill the journal's queue, where everybody's writes wait. It applies to one step.
type Congested struct{}

func (Congested) isInput() {}

// congestedPause is how long large work waits after Congested, in ms.
const congestedPause = 5

// holdBack extends the pauses of teams and groups, and lets services make only their minimum of changes.
func (s *state) holdBack() {
	s.costs.congested = true
	until := s.now + congestedPause
	for _, t := range s.tenants.turns {
		if t.restUntil != 0 {
			t.restUntil = max(t.restUntil, until)
		}
	}
	if all := &s.deployGroups; len(all.resting) > 0 && all.restUntil <= s.now {
		all.restUntil = until
		s.timers.add(timer{at: until, kind: timerBacklog})
	}
}

// pace counts the tasks of a service that a step has created or stopped.
type pace struct {
	step    uint64
	changes int
}

// takeInstanceChange reports whether this step may create or stop one more task of a service. If not, the service is
// reconciled again after a pause.
func (s *state) takeInstanceChange(j *job) bool {
	if j.pace.step != s.step {
		j.pace = pace{step: s.step}
	}
	if j.pace.changes >= minInstanceChanges && (s.costs.spent.Units >= instanceBudget || s.costs.congested) {
		s.touchAt(j, s.now+backlogPause)
		return false
	}
	j.pace.changes++
	return true
}

// takeMemberChange reports whether this step may deploy or roll back one more member of a group. If not, the group
// continues after a pause.
func (gs *groups) takeMemberChange(g *deployGroup) bool {
	if gs.overBudget() && !gs.deployGroups.rested {
		gs.rest(g)
		return false
	}
	gs.deployGroups.rested = false
	return true
}

// rest lets a group continue after a pause.
func (gs *groups) rest(g *deployGroup) {
	all := &gs.deployGroups
	if len(all.resting) == 0 {
		all.restUntil = gs.now + backlogPause
		gs.timers.add(timer{at: all.restUntil, kind: timerBacklog})
	}
	all.resting = append(all.resting, g)
}

// wakeRested marks the groups whose pause is over as dirty.
func (gs *groups) wakeRested() {
	all := &gs.deployGroups
	if len(all.resting) > 0 && all.restUntil <= gs.now {
		all.dirty, all.resting, all.rested = append(all.dirty, all.resting...), nil, true
	}
}
