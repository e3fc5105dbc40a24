package rollout

import "slices"

// A rollback skips the instances that fail, as far as the disruption budget allows.

// checkRollback stops a rollback that cannot go on, and reports whether the call is over.
func (m *machine) checkRollback() bool {
	if m.triesAgain() {
		forgetFailures(m.edit())
		m.do(Wake{At: m.clock.Now})
		return true
	}
	return m.failIf(BudgetSpent, m.hasSpentBudget(), numbersOf(m.GivenUp)...) ||
		m.failIf(WorksNowhere, m.worksNowhere(), numbersOf(m.GivenUp)...) ||
		m.failIf(TooManyLost, HasLostTooMany(m.rec, m.Job, m.Policy))
}

// triesAgain reports whether a return gives instances new retries, rather than stop before its first deadline. Nobody
// may be there to repeat it, and the fault that has failed the deploy may be about to pass.
func (m *machine) triesAgain() bool {
	hasTime := m.rec.Phase == returning && len(m.rec.Skipped) == 0
	wouldEndIncomplete := m.isStable && len(m.GivenUp) > 0 && m.leavesInstances()
	wouldStop := m.hasSpentBudget() || m.worksNowhere() || wouldEndIncomplete
	return hasTime && wouldStop
}

// countGivenUp leaves out the instances that were down before the rollback.
func (m *machine) countGivenUp() (all, takenDown int) {
	for i := range m.GivenUp {
		in := &m.GivenUp[i]
		if in.WasDown {
			continue
		}
		all++
		if !in.KeepsOthers || m.switchesSets() { // the switch would take it down
			takenDown++
		}
	}
	return all, takenDown
}

func (m *machine) hasSpentBudget() bool {
	_, takenDown := m.countGivenUp()
	needsMore := m.Blocker == Budget && m.awaitsOnlyTurns()
	return takenDown > m.Budget || takenDown > 0 && takenDown == m.Budget && needsMore
}

// worksNowhere reports whether the version has failed on so many instances that trying all would only take time. A
// repetition tries the same ones first, so it may try more.
func (m *machine) worksNowhere() bool {
	failed, _ := m.countGivenUp()
	return !m.Works && failed > max(m.Budget, 1)*(1+m.Repetitions)
}

// awaitsOnlyTurns reports whether each instance that the step waits for needs its old task to stop.
func (m *machine) awaitsOnlyTurns() bool {
	for in := range m.Awaited(m.rec) {
		if !in.awaitsOldTask() || !in.KeepsOthers {
			return false
		}
	}
	return true
}

// leavesInstances reports whether a rollback that ends now has not done its work: it has skipped more instances than
// update.failures allows, or one of them still runs the version that it leaves.
func (m *machine) leavesInstances() bool {
	if !m.isRollback() {
		return false
	}
	if AwaitsSwitchBack(m.rec, m.Job) {
		return true
	}
	staysBehind := func(in Instance) bool { return in.KeepsOthers && !m.switchesAtEnd() }
	return len(m.GivenUp) > m.Policy.Failures.AtMost(m.size()) || slices.ContainsFunc(m.GivenUp, staysBehind)
}

func numbersOf(instances []Instance) (numbers []uint32) {
	for i := range instances {
		numbers = append(numbers, instances[i].Number)
	}
	return numbers
}
