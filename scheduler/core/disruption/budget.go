// Package disruption decides whether a service can spare a task whose replacement is not ready. Deploys, rollbacks,
// restarts, drains, evictions and preemption all use its Budget. Whether the replacement could start is for placement
// to say.
package disruption

// Refusal says why a stop waits for the budget.
const Refusal = "too few instances are ready to stop it, given update.max_unavailable and availability"

// Level ranks instances and tasks by how close they are to serving.
type Level uint8

// The levels.
const (
	Down       Level = iota
	Restarting       // on the version that has served it
	Recovering       // it serves again once its readiness check passes
	Available
)

// Purpose is what a task is stopped for.
type Purpose uint8

// The purposes.
const (
	Update   Purpose = iota // a task of another version
	Restart                 // a task of the same version
	Move                    // the same, on another agent
	Eviction                // no task for now: the instance loses its agent or its volume
)

// Budget is the disruption budget of a service.
type Budget struct {
	// UpdateLimit is how many instances may be unavailable after a stop for an update, and Limit after any other.
	UpdateLimit, Limit int
	// Instances counts the instances by level. The available ones may be left out.
	Instances [Available + 1]int
	// Disconnected counts the available instances whose agents the master has lost.
	Disconnected int
}

// Stop is the stop of a task.
type Stop struct {
	Purpose Purpose
	// Task is the level of the task, and Instance the one at which the budget counts its instance.
	Task, Instance Level
	IsBroken       bool
	IsDisconnected bool
}

// Below counts the instances that are less available than a level.
func (b *Budget) Below(level Level) (n int) {
	for _, count := range b.Instances[:level] {
		n += count
	}
	return n
}

// Allows reports whether the service can spare a task.
func (b *Budget) Allows(s Stop) bool {
	if s.Purpose == Eviction && s.IsBroken {
		return true
	}
	level := s.requiredLevel()
	others := b.Below(level)
	if s.Instance < level {
		others--
	}
	if level == Available {
		others += b.Disconnected
		if s.IsDisconnected && b.Disconnected > 0 { // it is one of them, and may still serve
			others--
		}
	}
	return others < b.limitFor(s)
}

// requiredLevel returns the level below which other instances count against the stop. That is the task's own if the
// stop may repair it: a fix can then replace instances that are all unready, but no faster than if they were ready.
func (s Stop) requiredLevel() Level {
	movesUnready := s.Purpose == Move && s.Task == Recovering
	if s.Purpose == Eviction || movesUnready {
		return Available
	}
	return s.Task
}

func (b *Budget) limitFor(s Stop) int {
	limit := b.Limit
	if s.Purpose == Update {
		limit = b.UpdateLimit
	}
	restartsBroken := s.Purpose == Restart && s.IsBroken
	if s.requiredLevel() == Down || restartsBroken { // or a limit of 0 would rule out every repair
		return max(limit, 1)
	}
	return limit
}
