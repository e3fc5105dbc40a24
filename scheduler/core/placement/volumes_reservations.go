package placement

import (
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// ReservedInstance is the reservation of an instance with volumes. It is a resident of its machine whether or not its
// task runs: it counts for the limits, spread, affinity and fixed ports of all jobs. It is immutable.
type ReservedInstance struct {
	// At stands in for its task. It has the job, the instance, the fixed ports, and the agent with all its attributes.
	At *record.Task
	// Idle is the part of its resources that neither its volumes nor a task use.
	Idle Amounts
	// IsBare means that it has no task, and nothing but its disk.
	IsBare bool
	class  *Class
}

// NewReservedInstance returns the reservation of an instance that runs a class, or will.
func NewReservedInstance(cl *Class, v *record.Volume, idle Amounts, isBare bool) *ReservedInstance {
	return &ReservedInstance{class: cl, Idle: idle, IsBare: isBare, At: &record.Task{
		Job: v.Job, Instance: v.Instance, Agent: v.Agent, Host: v.Host, Ports: v.Ports, PlacedOn: v.Attributes}}
}

// Matches reports whether NewReservedInstance would return an equal value. r may be nil.
func (r *ReservedInstance) Matches(cl *Class, v *record.Volume, idle Amounts, isBare bool) bool {
	return r != nil && r.class == cl && r.Idle == idle && r.IsBare == isBare && r.At.Agent == v.Agent &&
		r.At.Host == v.Host && slices.Equal(r.At.Ports, v.Ports) && maps.Equal(r.At.PlacedOn, v.Attributes)
}

func (r *ReservedInstance) isOf(job string, instance uint32) bool {
	return r.At.Job == job && r.At.Instance == instance
}

// ReplaceReservation counts next in place of old. Either may be nil.
func (p *Placer) ReplaceReservation(old, next *ReservedInstance) {
	// Views share the lists of machines, so these are copied.
	if next != nil {
		p.reservations[next.At.Host] = append(slices.Clip(p.reservations[next.At.Host]), next)
		next.class.siblings.reserved = append(next.class.siblings.reserved, next)
		p.countForRules(next.At, next.class, 1)
		p.PinPorts(next.At, next.class.Production, next)
	}
	if old == nil {
		return
	}
	isOld, host := func(r *ReservedInstance) bool { return r == old }, old.At.Host
	p.reservations[host] = slices.DeleteFunc(slices.Clone(p.reservations[host]), isOld)
	if len(p.reservations[host]) == 0 {
		delete(p.reservations, host)
	}
	old.class.siblings.reserved = slices.DeleteFunc(old.class.siblings.reserved, isOld)
	p.countForRules(old.At, old.class, -1)
	p.dropPortClaims(host, func(c portClaim) bool { return c.reservation == old })
	p.Recheck(old.At.Agent)
}

// ReservationsOn returns the reservations on a machine.
func (p *Placer) ReservationsOn(host string) []*ReservedInstance { return p.reservations[host] }

// isReservedOn reports whether an instance of a class's job has its reservation on an agent.
func (cl *Class) isReservedOn(a *agent) bool {
	return cl.isReserved() &&
		slices.ContainsFunc(a.reservations(), func(r *ReservedInstance) bool { return r.At.Job == cl.Job })
}

func (a *agent) reservations() []*ReservedInstance { return a.placer.reservations[a.host] }

// reservationOf returns the reservation of a launched task's instance on its machine, or nil.
func (p *Placer) reservationOf(t *record.Task) *ReservedInstance {
	for _, r := range p.reservations[t.Host] {
		if r.isOf(t.Job, t.Instance) {
			return r
		}
	}
	return nil
}

// AttributesOf returns the attributes of an agent, or those in known while Mesos does not report any.
func (p *Placer) AttributesOf(agent string, known map[string]string) map[string]string {
	a := p.agents[agent]
	if a == nil || !a.registered || len(known) == len(a.attributes) &&
		!slices.ContainsFunc(a.attributes, func(at Attribute) bool { return known[at.Name] != at.Value }) {
		return known
	}
	all := make(map[string]string, len(a.attributes))
	for _, at := range slices.Backward(a.attributes) { // the first of a name counts
		all[at.Name] = at.Value
	}
	return all
}

// AppendReservablePorts appends the fixed ports of a class that a volume's instance holds already, or that are free.
func (p *Placer) AppendReservablePorts(ports []uint32, cl *Class, v *record.Volume) []uint32 {
	a := p.agentOrStandIn(v.Agent, v.Host).in(v.Role)
	for _, f := range cl.fixedPorts {
		if slices.Contains(v.Ports, f.number) || !a.neverOffers(f.number) &&
			cl.boundTo(nil, Demand{Instance: v.Instance}).ownerOf(a, f.number) == "" {
			ports = append(ports, f.number)
		}
	}
	return ports
}

// yieldedTo returns the idle resources of reservations that a class may preempt.
func (a *agent) yieldedTo(cl *Class) (sum Amounts) {
	for _, r := range a.reservations() {
		if cl.Production && !r.class.Production && r.At.Agent == a.id {
			sum = sum.Plus(r.Idle)
		}
	}
	return sum
}

// yieldsTo reports whether a reservation outside production does not count against a production class on an agent:
// it has given up everything but its disk, or a preemption would make it do so.
func (r *ReservedInstance) yieldsTo(cl *Class, a *agent) bool {
	runsOnIt := func(t resident) bool {
		return t.class.isReserved() && r.isOf(t.class.Job, t.task.Record().Instance)
	}
	return cl.Production && !r.class.Production &&
		(r.IsBare || a.cleared != nil && !slices.ContainsFunc(a.residents, runsOnIt))
}

// isRivalOf reports whether a reservation keeps a class off an agent.
func (r *ReservedInstance) isRivalOf(cl *Class, a *agent) bool {
	return slices.ContainsFunc(r.At.Ports, cl.namesPort) ||
		!r.IsBare && (slices.ContainsFunc(r.class.checkedPorts, cl.namesPort) || cl.isApartFrom(r.class, a, a))
}

// MustYield reports whether the reservations of a class on an agent have to give up their idle resources and ports.
func (p *Placer) MustYield(cl *Class, agent string) bool {
	a := p.agents[agent]
	return a != nil && cl.mustYield(a)
}

func (cl *Class) mustYield(a *agent) bool {
	return cl.isReserved() && !cl.Production && a.isPreempted()
}

// brokenRules returns the rules about other tasks that a class would break on a reservation.
func (p *Placer) brokenRules(cl *Class, r *ReservedInstance) (broken []*rule) {
	a := p.agents[r.At.Agent]
	if a == nil || !a.registered {
		return nil
	}
	p.resolveAffinity(cl)
	a = p.reclaimed(cl, a)
	r.class.siblings.count(r.At, -1)
	defer r.class.siblings.count(r.At, 1)
	for _, rule := range cl.rules {
		if (rule.filter == byLimit || rule.filter == byNear || rule.filter == byApart) && rule.rejects(cl, a) {
			broken = append(broken, rule)
		}
	}
	return broken
}

// NewRuleObstacle describes a rule that the class next would break on a reservation, which may be nil, or returns "".
// A rule that the class old breaks too is no obstacle, or the job could never be deployed again.
func (p *Placer) NewRuleObstacle(old, next *Class, r *ReservedInstance, d Demand) string {
	if r == nil || !old.isReserved() {
		return ""
	}
	for _, rule := range p.brokenRules(next, r) {
		if !slices.Contains(p.brokenRules(old, r), rule) {
			a := p.agents[d.Agent]
			return next.boundTo(a, d).explainBound(a, rule.filter)
		}
	}
	return ""
}

// ReturnObstacle describes the constraint, limit or apart rule that an instance would break on the agent of a volume
// that it has not been using, or returns "". Its own reservations do not count, nor do the tasks that it replaces.
func (p *Placer) ReturnObstacle(cl *Class, v *record.Volume, replaced []*record.Task) string {
	p.Visits++
	for _, r := range cl.siblings.reserved {
		if r.At.Instance == v.Instance {
			replaced = append(slices.Clip(replaced), r.At)
		}
	}
	p.resolveAffinity(cl)
	for _, t := range replaced {
		cl.siblings.count(t, -1)
		defer cl.siblings.count(t, 1)
	}
	a := p.agents[v.Agent]
	isAway := a == nil || !a.registered
	if isAway {
		a = &agent{host: v.Host, placer: p}
		for name, value := range v.Attributes {
			a.attributes = append(a.attributes, Attribute{Name: name, Value: value})
		}
	}
	switch {
	case !isAway && !cl.meets(a): // each launch checks this too
		return "its agent " + v.Host + " " + cl.constraintTexts()
	case cl.reachedLimit(a):
		return "on " + v.Host + " it would break `limits` (" + cl.limitTexts() + ")"
	case cl.violatesApart(p.reclaimed(cl, a)):
		return "on " + v.Host + " it would break `apart` (" + cl.apartTexts() + ")"
	}
	return ""
}

// Misplaced returns a reservation that is not where a class wants it, and why; nil if there is none.
func (p *Placer) Misplaced(cl *Class) (at *record.Task, reason string) {
	all := slices.SortedStableFunc(slices.Values(cl.siblings.reserved), func(a, b *ReservedInstance) int {
		return int(b.At.Instance) - int(a.At.Instance)
	})
	u := p.skewOf(cl)
	for _, r := range all {
		broken := slices.DeleteFunc(p.brokenRules(cl, r), func(r *rule) bool {
			return r.filter == byNear // the other job is free to move
		})
		switch a := p.agents[r.At.Agent]; {
		case len(broken) > 0:
			reason = "it breaks a rule: " + broken[0].describe(cl)
		case a != nil && cl.violatesApart(a):
			reason = cl.apartTexts()
		case !u.ShouldMove(r.At):
			continue
		case u.short != 0:
			reason = u.describeShare()
		default:
			reason = "the spread is uneven: " + u.describeSpread(r.At)
		}
		return r.At, fmt.Sprintf("instance %d cannot leave its volume on %s, but %s", r.At.Instance, r.At.Host, reason)
	}
	return nil, ""
}
