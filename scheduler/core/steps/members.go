package steps

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Members are the positions of the instances that have moved once a step is complete. They are the lowest ones, unless
// broken instances have taken the turns of others.
type Members struct {
	end   int   // all positions below it are members
	early []int // the other members, in order
}

// MembersOf returns the members of a step.
func MembersOf(job *record.Job, rec *record.Rollout, step Step) Members {
	var early []int
	for _, instance := range rec.Early {
		if position, ok := job.PositionOf(instance); ok && len(early) < step.Target() {
			early = append(early, position)
		}
	}
	return Members{end: step.Target() - len(early), early: early}.normalize()
}

// normalize turns the early members that the lowest positions have reached into ordinary ones.
func (m Members) normalize() Members {
	for len(m.early) > 0 && m.early[0] <= m.end {
		m.early = m.early[1:]
		m.end++
	}
	return m
}

// Has reports whether a position is a member.
func (m Members) Has(position int) bool {
	if position < m.end {
		return true
	}
	_, isEarly := slices.BinarySearch(m.early, position)
	return isEarly
}

// All yields the members in order.
func (m Members) All(yield func(position int) bool) {
	for position := range m.end {
		if !yield(position) {
			return
		}
	}
	slices.Values(m.early)(yield)
}

// EarlyAfterSwap returns Rollout.early once an instance has taken the turn of a member.
func (m Members) EarlyAfterSwap(job *record.Job, instance, member uint32) []uint32 {
	early := []uint32{instance}
	for position := range m.All {
		number := job.InstanceAt(position)
		isBeyondGap := number > member || position >= m.end
		if isBeyondGap && number != member {
			early = append(early, number)
		}
	}
	slices.Sort(early)
	return early
}
