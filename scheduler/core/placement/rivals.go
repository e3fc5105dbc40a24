package placement

import (
	"math"
	"slices"
)

// A rival keeps a class off an agent whatever is free there: it has a port that the class names, or one of the two must
// be apart from the other. Preemption, stops and explanations apply the filters to a copy of the agent without the
// rivals that the class outranks. As in Kubernetes, rivals on other agents of a rack are not preempted.

// clearance is what a copy of an agent assumes to be gone.
type clearance struct{ rivals []*resident }

// repels reports whether an entry of a class's apart is about another class, and applies to an agent.
func (cl *Class) repels(other *Class, a *agent) bool {
	return slices.ContainsFunc(cl.apart, func(r relation) bool {
		return new(r.key(cl.Job, true)).matches(other.Job) && a.has(r.attribute)
	})
}

// isApartFrom reports whether apart keeps a class off an agent that has another one. On its reservation, that is only
// so between production and other stages, since production may have taken the place of the reservation, or the reverse.
func (cl *Class) isApartFrom(other *Class, a *agent) bool {
	if cl.binding != nil &&
		(cl.binding.IsOneOff || cl.Production == other.Production || cl.Production && !a.placer.Preempts) {
		return false
	}
	return cl.repels(other, a) || other.repels(cl, a)
}

// hasApart reports whether any entry of apart concerns a class.
func (p *Placer) hasApart(cl *Class) bool {
	p.linkAffinities(cl.siblings)
	return len(cl.apart)+len(cl.siblings.repelledBy) > 0
}

// repellerOn returns a class on an agent that a bound class must be apart from, or nil.
func (cl *Class) repellerOn(a *agent) *Class {
	if cl.binding == nil || !a.placer.hasApart(cl) {
		return nil
	}
	for _, r := range a.residents {
		if !r.class.isReserved() && cl.isApartFrom(r.class, a) {
			return r.class
		}
	}
	for _, r := range a.reservations() {
		if !r.yieldsTo(cl, a) && cl.isApartFrom(r.class, a) {
			return r.class
		}
	}
	return nil
}

// isRivalOf reports whether a task of another job, or its reservation, keeps a class off an agent.
func (r *resident) isRivalOf(cl *Class, a *agent) bool {
	t := r.task.Record()
	if r.class.isReserved() {
		if own := a.placer.reservationOf(t); own != nil && own.isRivalOf(cl, a) {
			return true
		}
	}
	return slices.ContainsFunc(t.Ports, cl.namesPort) || slices.ContainsFunc(r.class.checkedPorts, cl.namesPort) ||
		cl.isApartFrom(r.class, a)
}

// withoutRivals returns a copy of an agent once the rivals that a class outranks have ended or yielded. If there are
// none, it returns the agent itself.
func (cl *Class) withoutRivals(a *agent, priority int32) *agent {
	p := a.placer
	if !cl.Production || !cl.namesPorts() && !p.hasApart(cl) {
		return a
	}
	p.Visits += len(a.residents) / residentsPerVisit
	var rivals []*resident
	for i := range a.residents {
		if r := &a.residents[i]; r.class.Job != cl.Job && cl.outranks(priority, r) && r.isRivalOf(cl, a) {
			rivals = append(rivals, r)
		}
	}
	if len(rivals) == 0 && !slices.ContainsFunc(a.reservations(), func(r *ReservedInstance) bool {
		return !r.class.Production && r.isRivalOf(cl, a)
	}) {
		return a
	}
	open := *a
	open.cleared, open.checkers = &clearance{rivals}, slices.Clone(a.checkers)
	for _, r := range rivals {
		freed := r.class.TaskNeed()
		open.free, open.lastFree = open.free.Plus(freed), open.lastFree.Plus(freed)
		open.used = open.used.Minus(freed)
		open.assumePortsFree(r.task.Record())
		open.countCheckers(r.class.Job, r.class.checkedPorts, -1)
	}
	open.residents = slices.DeleteFunc(slices.Clone(a.residents), func(r resident) bool {
		return slices.ContainsFunc(rivals, func(rival *resident) bool { return rival.task == r.task })
	})
	return &open
}

// reclaimed is withoutRivals for a decision that counts on a later preemption. Like reclaimable, it counts only on
// tasks outside production.
func (p *Placer) reclaimed(cl *Class, a *agent) *agent {
	if !p.Preempts {
		return a
	}
	return cl.withoutRivals(a, math.MinInt32)
}

// rivals returns the tasks that a copy of an agent assumes to have ended.
func (a *agent) rivals() []*resident {
	if a.cleared == nil {
		return nil
	}
	return a.cleared.rivals
}

// excludes reports whether an index of apart keeps a class off an agent.
func (c *affinityIndex) excludes(cl *Class, a *agent) bool {
	value, ok := a.value(c.attribute)
	n := c.values[value]
	if !ok || n == 0 {
		return false
	}
	for _, r := range a.rivals() {
		if !r.class.isReserved() {
			n -= c.weightOf(r.class)
		}
	}
	for _, r := range a.reservations() {
		if r.yieldsTo(cl, a) {
			n -= c.weightOf(r.class)
		}
	}
	return n > 0
}

// weightOf returns how often an index counts a task or a reservation of a class.
func (c *affinityIndex) weightOf(cl *Class) int {
	if c.repeller == "" {
		return boolDelta(false, c.matches(cl.Job))
	}
	return boolDelta(false, slices.ContainsFunc(cl.apart, func(r relation) bool {
		return r.claimKey(cl.Job) == c.affinityKey
	}))
}
