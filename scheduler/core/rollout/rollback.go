package rollout

import "slices"

// A rollback skips the instances that fail, as far as the disruption budget allows.

// switchesSets reports whether the rollout starts a whole set, and then moves all traffic to it.
func (m *machine) switchesSets() bool { return m.rec.Phase != returning && m.Policy.IsBlueGreen(m.rec) }

// hasSpentBudget reports whether a rollback has to stop. Instances that were down before it use no budget.
func (m *machine) hasSpentBudget() bool {
	failed, takenDown := 0, 0
	for i := range m.GivenUp {
		in := &m.GivenUp[i]
		if in.WasDown {
			continue
		}
		failed++
		if in.IsDown || m.switchesSets() { // the switch would take it down
			takenDown++
		}
	}
	needsMore := m.Blocker == Budget && m.awaitsOnlyTurns()
	failsEverywhere := !m.Works && failed > max(m.Budget, 1)
	return takenDown > m.Budget || takenDown > 0 && takenDown == m.Budget && needsMore || failsEverywhere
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
	staysBehind := func(in Instance) bool { return in.KeepsOthers && !m.switchesSets() }
	return len(m.GivenUp) > m.Policy.Failures.AtMost(m.size()) || slices.ContainsFunc(m.GivenUp, staysBehind)
}

func numbersOf(instances []Instance) (numbers []uint32) {
	for i := range instances {
		numbers = append(numbers, instances[i].Number)
	}
	return numbers
}
