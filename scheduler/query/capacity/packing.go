package capacity

import (
	"cmp"
	"math"
	"slices"

	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// batch is the tasks of a lane that new machines could start.
type batch struct {
	*lane
	slots float64 // how many of them must run at a time, so that all start within the horizon
}

// bin is the room that an agent or a new machine has within the horizon.
type bin struct {
	agent *placement.Status // nil for a new machine
	free  placement.Amounts
}

// Attribute implements constraint.Attributes.
func (b *bin) Attribute(name string) (string, bool) { return b.agent.Value(name) }

// machinesToPack returns how many more machines the batches need, given that a task cannot be split between machines,
// nor use agents that its constraints or limits exclude. Sums of resources miss that. It packs first fit decreasing.
func (l *load) machinesToPack(s *State, machine *placement.Status, batches []batch) (machines int) {
	size := func(b batch) float64 {
		var d demand
		d.add(b.needs, 1)
		return d.share(machine.Total, 1)
	}
	slices.SortStableFunc(batches, func(a, b batch) int { return cmp.Compare(size(b), size(a)) })
	bins := l.agentBins(s)
	var previous *lane
	var idle float64 // the share of the horizon for which the last slot of the previous lane is unused
	for _, b := range batches {
		if previous == nil || !b.fitsSlotOf(previous) {
			idle = 0
		}
		slots := int64(math.Ceil(b.slots - idle - roundingError))
		previous, idle = b.lane, idle+float64(slots)-b.slots
		limits := l.limitsOf(s, b.lane)
		slots = fill(bins, b.lane, limits, machine, slots)
		for slots > 0 {
			n := limits.take(machine, true, min(slots, timesFits(b.needs, machine.Total)))
			if n == 0 {
				break
			}
			bins = append(bins, bin{free: machine.Total.Minus(b.needs.Times(n))})
			slots -= n
			machines++
		}
	}
	return machines
}

// fitsSlotOf reports whether a task of w can run wherever one of other has ended.
func (w *lane) fitsSlotOf(other *lane) bool {
	return timesFits(w.needs, other.needs) > 0 && slices.Equal(w.spec.Constraints, other.spec.Constraints)
}

// agentBins returns the room of the schedulable agents, after the runs that end within the horizon.
func (l *load) agentBins(s *State) (bins []bin) {
	freed, needs := map[string]placement.Amounts{}, needsCache{state: s}
	for _, t := range l.running {
		if l.remainingTime(t, s.Now) < l.horizon {
			freed[t.Agent] = freed[t.Agent].Plus(needs.of(t))
		}
	}
	for i := range s.Observed.Agents {
		if a := &s.Observed.Agents[i]; a.UnschedulableReason() == "" {
			bins = append(bins, bin{agent: a, free: a.Total.Above(a.Used.Above(freed[a.ID]))})
		}
	}
	return bins
}

// fill puts slots for the tasks of a lane into bins, and returns how many are left over.
func fill(bins []bin, w *lane, limits limits, machine *placement.Status, slots int64) int64 {
	var constraints []constraint.Constraint
	for _, text := range w.spec.Constraints {
		// A slow pattern counts as met, since any reader could otherwise have it matched against every agent.
		if c, err := constraint.Parse(text); err == nil && !c.IsSlow() {
			constraints = append(constraints, c)
		}
	}
	for i := 0; i < len(bins) && slots > 0; i++ {
		b := &bins[i]
		n := min(slots, timesFits(w.needs, b.free))
		if n > 0 && b.meets(constraints) {
			n = limits.take(cmp.Or(b.agent, machine), b.agent == nil, n)
			b.free = b.free.Minus(w.needs.Times(n))
			slots -= n
		}
	}
	return slots
}

// meets reports whether the bin's agent meets all constraints. A new machine has passed a trial placement.
func (b *bin) meets(constraints []constraint.Constraint) bool {
	excludes := func(c constraint.Constraint) bool { return !c.Match(b) }
	return b.agent == nil || !slices.ContainsFunc(constraints, excludes)
}

// timesFits returns how many times needs fits into room.
func timesFits(needs, room placement.Amounts) int64 {
	n := int64(math.MaxInt64)
	for _, r := range [...]struct{ need, room int64 }{
		{needs.CPUs, room.CPUs}, {needs.Memory, room.Memory}, {needs.Disk, room.Disk}, {needs.GPUs, room.GPUs},
	} {
		if r.need > 0 {
			n = min(n, r.room/r.need)
		}
	}
	return n
}
