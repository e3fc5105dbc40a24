package capacity

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// batch is the tasks of a lane that new machines could start.
type batch struct {
	*lane
	slots float64 // how many of them must run at a time, so that all start within the horizon
}

// bin is the room that an agent or a new machine has within the horizon.
type bin struct {
	agent    *placement.Status
	isNew    bool
	free     placement.Amounts            // for all roles
	reserved map[string]placement.Amounts // free in addition for one further role
}

func newBin(a *placement.Status) bin {
	own := a.In("")
	b := bin{agent: a, free: Free(&own)}
	if len(a.Roles) > 0 {
		b.reserved = map[string]placement.Amounts{}
	}
	for _, r := range a.Roles {
		b.reserved[r.Role] = Free(new(a.In(r.Role))).Above(b.free)
	}
	return b
}

// room returns how many tasks of a lane fit into the bin.
func (b *bin) room(w *lane) int64 {
	return timesFits(w.needs, b.free.Plus(b.reserved[w.spec.MesosRole]))
}

// take puts up to n tasks of a lane into the bin, and returns how many that are.
func (b *bin) take(w *lane, limits limits, n int64) int64 {
	n = limits.take(b.agent, b.isNew, min(n, b.room(w)))
	needs := w.needs.Times(n)
	if reserved, ok := b.reserved[w.spec.MesosRole]; ok {
		b.reserved[w.spec.MesosRole] = reserved.Above(needs)
		needs = needs.Above(reserved)
	}
	b.free = b.free.Minus(needs)
	return n
}

// release returns the resources of a role's task to the bin.
func (b *bin) release(role string, needs placement.Amounts) {
	if reserved, ok := b.reserved[role]; ok && role != "" {
		b.reserved[role] = reserved.Plus(needs)
		return
	}
	b.free = b.free.Plus(needs).Min(b.agent.Total)
}

// machinesToPack returns how many more machines the batches need, given that a task cannot be split between machines,
// nor use agents that its constraints, limits, role or dedications exclude. Sums of resources miss that. It packs first
// fit decreasing.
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
		slots = fill(bins, b.lane, limits, slots)
		for slots > 0 {
			added := newBin(machine)
			added.isNew = true
			n := added.take(b.lane, limits, slots)
			if n == 0 {
				break
			}
			bins = append(bins, added)
			slots -= n
			machines++
		}
	}
	return machines
}

// fitsSlotOf reports whether a task of w can run wherever one of other has ended.
func (w *lane) fitsSlotOf(other *lane) bool {
	asksForSame := w.spec.MesosRole == other.spec.MesosRole && w.spec.Dedicated == other.spec.Dedicated
	return asksForSame && timesFits(w.needs, other.needs) > 0 &&
		slices.Equal(w.spec.Constraints, other.spec.Constraints)
}

// agentBins returns the room of the schedulable agents, after the runs that end within the horizon.
func (l *load) agentBins(s *State) (bins []bin) {
	ending, needs := map[string][]*record.Task{}, needsCache{state: s}
	for _, t := range l.running {
		if l.remainingTime(t, s.Now) < l.horizon {
			ending[t.Agent] = append(ending[t.Agent], t)
		}
	}
	for i := range s.Observed.Agents {
		a := &s.Observed.Agents[i]
		if a.UnschedulableReason() != "" {
			continue
		}
		b := newBin(a)
		for _, t := range ending[a.ID] {
			b.release(l.roleOf(s, t), needs.of(t))
		}
		bins = append(bins, b)
	}
	return bins
}

// fill puts slots for the tasks of a lane into bins, and returns how many are left over.
func fill(bins []bin, w *lane, limits limits, slots int64) int64 {
	var roomy []*bin
	for i := range bins {
		if bins[i].room(w) > 0 {
			roomy = append(roomy, &bins[i])
		}
	}
	for _, b := range suitableBins(w, roomy) {
		if slots <= 0 {
			break
		}
		slots -= b.take(w, limits, slots)
	}
	return slots
}

// agentKind is what decides whether a lane may use an agent.
type agentKind struct {
	values      string // of the attributes that its constraints test
	dedications string
	otherRole   string
	hasRole     bool
}

// suitableBins returns the bins that a lane may use. A trial with all agents would be too slow for each lane of each
// scrape, so it has one agent of each kind. A new machine has passed a trial already.
func suitableBins(w *lane, bins []*bin) (suitable []*bin) {
	spec, attributes := w.agentRules()
	sampleOf := make([]string, len(bins)) // the ID of the agent that stands for each
	sampleByKind := map[agentKind]string{}
	var samples []placement.Status
	for i, b := range bins {
		if b.isNew {
			continue
		}
		kind := agentKind{dedications: b.agent.Dedications.String(), otherRole: b.agent.OtherRole}
		_, kind.hasRole = b.reserved[spec.MesosRole]
		for _, attribute := range attributes {
			value, ok := b.agent.Value(attribute)
			kind.values += strconv.FormatBool(ok) + value + "\x00"
		}
		if sampleByKind[kind] == "" {
			sampleByKind[kind] = b.agent.ID
			sample := Emptied(b.agent)
			sample.Images = placement.Images{} // the spec has no image
			samples = append(samples, *sample)
		}
		sampleOf[i] = sampleByKind[kind]
	}
	trial, err := placement.NewTrial(samples, nil, placement.Amounts{}, spec, placement.Runtime{})
	if err != nil {
		return bins
	}
	isSuitable := map[string]bool{}
	for i := range samples {
		isSuitable[samples[i].ID] = trial.Eligibility(samples[i].ID) == placement.Eligible
	}
	for i, b := range bins {
		if b.isNew || isSuitable[sampleOf[i]] {
			suitable = append(suitable, b)
		}
	}
	return suitable
}

// agentRules returns a spec with only the fields by which a lane chooses agents, and the attributes that these test. A
// slow pattern counts as met, since any reader could otherwise have it matched against every agent.
func (w *lane) agentRules() (spec *api.Spec, attributes []string) {
	spec = &api.Spec{Job: w.job, Kind: api.KindBatch, Dedicated: w.spec.Dedicated, MesosRole: w.spec.MesosRole}
	for _, text := range w.spec.Constraints {
		c, err := constraint.Parse(text)
		if err != nil || c.IsSlow() && !c.NeedsAttribute() {
			continue
		}
		if c.IsSlow() {
			text = "has " + c.Name() // still asks for agents that are dedicated by it
		}
		spec.Constraints = append(spec.Constraints, text)
		attributes = append(attributes, c.Name())
	}
	slices.Sort(attributes)
	return spec, slices.Compact(attributes)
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
