package placement

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Unevenness describes where a spread service has too many instances. Even a service that was placed
// evenly becomes uneven by scaling down, or when a rack fails or fills up and later returns.
//
// An instance moves if that makes one attribute of the spread more even, and no earlier attribute less
// even: placement puts the new task where the fewest instances are by all attributes. Minimum shares take
// precedence: if too few instances meet a condition, others move to agents that meet it.
type Unevenness struct {
	placer *Placer
	class  *Class
	layout *layout
	short  uint32 // the condition that too few instances meet, as a bit; 0 if it is about the spread
	unmet  uint32 // conditions that a moving task must not meet, because the new agent does not
	from   *place // has too many instances, nil if no place does
	to     *place // has at least two fewer, and agents that a task may use
	agent  *agent // an agent in to with capacity, nil if there is none
	inner  counts // the most instances in places within from
}

// place is the agents with the same value of an attribute, within the same domain.
type place struct {
	level  int // index of the attribute in Class.spread
	parent *domain
	value  string
	agents []*agent
	n      int // instances
}

// counts are numbers of instances by the attributes of a spread.
type counts [api.MaxSpread]int

// Unevenness returns how unevenly the service of a class is spread.
func (p *Placer) Unevenness(cl *Class) *Unevenness {
	p.resolveAffinity(cl)
	u := &Unevenness{placer: p, class: cl, layout: p.renewLayout(cl)}
	short := u.findUnderfilled()
	if u.agent != nil {
		u.short = short
		return u
	}
	required := u.layout.shares.removeInstance(cl)
	if !u.findMove(required) && u.unmet != 0 { // all instances there are needed for a share
		u.from, u.to, u.agent, u.unmet, u.layout.shares.required = nil, nil, nil, 0, required
		u.findMove(required)
	}
	if u.from == nil {
		u.short = short // there may be capacity later
	}
	return u
}

// findMove finds the most uneven places, and reports whether an instance can move without leaving a required condition.
func (u *Unevenness) findMove(required uint32) bool {
	for places := range u.siblingPlaces {
		if u.agent != nil && places[0].level > u.from.level {
			break
		}
		u.compare(places)
	}
	if u.agent != nil {
		u.unmet = required &^ u.class.shares.metBy(u.agent)
	}
	return u.from != nil && u.countInner()
}

// skewOf is like Unevenness, but counts every agent that meets the constraints, even if it is full or held.
func (p *Placer) skewOf(cl *Class) *Unevenness {
	p.resolveAffinity(cl)
	u := &Unevenness{placer: p, class: cl, layout: p.renewLayout(cl)}
	if shares := u.layout.shares; shares.instances >= cl.wanted() {
		u.short = shares.underfilled & -shares.underfilled // the first
	}
	for places := range u.siblingPlaces {
		from := slices.MaxFunc(places, func(a, b place) int { return a.n - b.n })
		for _, to := range places {
			if from.n-to.n >= 2 && slices.ContainsFunc(to.agents, cl.suits) {
				u.from, u.to = &from, &to
				u.countInner()
				return u
			}
		}
	}
	return u
}

// siblingPlaces yields the places of each domain that has any, the outermost first.
func (u *Unevenness) siblingPlaces(yield func([]place) bool) {
	domains := []*domain{u.placer.group(u.class.levels).domain}
	for level := range u.class.spread {
		var children []*domain
		for _, d := range domains {
			if places := u.placesIn(d, level); len(places) > 0 && !yield(places) {
				return
			}
			children = append(children, d.children...)
		}
		domains = children
	}
}

// countInner sets inner, and reports whether any task may move.
func (u *Unevenness) countInner() (found bool) {
	for t, stays := range u.class.placed {
		if n, in := u.inSource(t); stays && in && slices.Compare(n[:], u.inner[:]) >= 0 {
			u.inner, found = n, true
		}
	}
	return found
}

// placesIn returns the places of a level in a domain.
func (u *Unevenness) placesIn(d *domain, level int) (all []place) {
	if level < len(u.class.levels) {
		for _, in := range d.children {
			all = append(all, place{level, d, in.value, in.agents, int(u.layout.staying[in.number])})
		}
		return all
	}
	for i, a := range d.agents {
		all = append(all, place{level, d, a.host, d.agents[i : i+1], u.layout.hosts.staying[a.host]})
	}
	return all
}

// compare looks for a place with at least two fewer instances than another one in the same domain.
func (u *Unevenness) compare(places []place) {
	from := slices.MaxFunc(places, func(a, b place) int { return a.n - b.n })
	for _, to := range places {
		fewer := from.n - to.n
		if fewer < 2 || u.agent != nil && fewer <= u.from.n-u.to.n {
			continue
		}
		a := u.placer.agentWithCapacity(u.class, to.agents)
		if a != nil || u.from == nil && slices.ContainsFunc(to.agents, u.mayTakeLater) {
			u.from, u.to, u.agent = &from, &to, a
		}
	}
}

// mayTakeLater reports whether only other jobs keep a task off an agent. Nothing tells the service when they leave.
func (u *Unevenness) mayTakeLater(a *agent) bool {
	later := []filter{fits, byFixedPort, byNear, byApart, byClaim}
	return !u.placer.avoidsMoveTo(u.class, a) && slices.Contains(later, u.class.rulesReject(a))
}

// agentWithCapacity returns an agent that placement would use and that has capacity for a task. It prefers agents whose
// offers are large enough to agents that only may have capacity.
func (p *Placer) agentWithCapacity(cl *Class, agents []*agent) (fallback *agent) {
	for _, a := range agents {
		if p.avoidsMoveTo(cl, a) {
			continue
		}
		switch f, _ := cl.wouldReject(a); {
		case f == fits:
			return a
		case f == byOffer && a.total != (Amounts{}) && fallback == nil:
			fallback = a
		}
	}
	return fallback
}

// inSource reports whether a task is in the place with too many instances, and returns how many there are
// in each smaller place that contains the task.
func (u *Unevenness) inSource(t *record.Task) (inner counts, in bool) {
	loc, levels := u.placer.taskLocation(t, u.class), u.class.levels
	var n counts
	for i := range levels {
		n[i] = int(u.layout.staying[loc.domains[i]])
	}
	if u.class.spreadsHosts {
		n[len(levels)] = u.layout.hosts.staying[t.Host]
	}
	copy(inner[:], n[u.from.level+1:])
	return inner, loc.met&u.unmet == 0 && n[u.from.level] == u.from.n &&
		(u.from.level == 0 || loc.domains[u.from.level-1] == u.from.parent.number)
}

// ShouldMove reports whether a task is where too many instances are, and should move.
func (u *Unevenness) ShouldMove(t *record.Task) bool {
	switch {
	case u.short != 0:
		return u.placer.taskLocation(t, u.class).met&u.short == 0
	case u.from == nil:
		return false
	}
	inner, in := u.inSource(t)
	return in && inner == u.inner
}

// Capacity reports whether there may be capacity where one more instance should go, and whether it is on offer now.
func (u *Unevenness) Capacity() (possible, offered bool) {
	return u.agent != nil, u.agent != nil && len(u.agent.in(u.class.role).offers) > 0
}

// Measure is how far the instances of a service are from their ideal places. The most important part
// comes first, and 0 is best.
type Measure [1 + api.MaxSpread]int

// Less reports whether a service is better placed than another.
func (m Measure) Less(other Measure) bool { return slices.Compare(m[:], other[:]) < 0 }

// Measure returns how many instances are short of shares, and how uneven the spread is.
func (u *Unevenness) Measure() (m Measure) {
	m[0] = u.layout.shares.missing()
	for places := range u.siblingPlaces {
		for _, in := range places {
			m[1+in.level] += in.n * in.n
		}
	}
	return m
}

// Reason describes why a task moves.
func (u *Unevenness) Reason(t *record.Task) string {
	if u.short != 0 {
		return "moves for min_share: " + u.describeShare()
	}
	return "moves to even out the spread: " + u.describeSpread(t)
}

func (u *Unevenness) describeSpread(t *record.Task) string {
	attribute, around := u.class.spread[u.from.level], ""
	if u.from.level > 0 {
		around = fmt.Sprintf(" of %s %s", u.class.spread[u.from.level-1], u.from.parent.value)
	}
	from, _ := u.placer.valueOf(t, attribute)
	return fmt.Sprintf("%s %s%s has %d instances, and %s has at least two fewer",
		attribute, from, around, u.from.n, u.to.value)
}
