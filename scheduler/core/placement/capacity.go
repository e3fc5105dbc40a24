package placement

import "slices"

// These methods find out whether a task fits beside the one that it replaces.

// offerWait is how long a task waits, in ms, if there are no offers although Perigee's own tasks leave capacity. Other
// frameworks may use it, or the master may be slow.
const offerWait = 30_000

// LimitedEverywhere reports whether a class's own limits and constraints rule out every
// agent, so that no offer will help.
func (p *Placer) LimitedEverywhere(cl *Class) bool {
	if !cl.HasLimits() {
		return false
	}
	p.prepareRules(cl)
	for _, a := range p.agents {
		if a.total == (Amounts{}) || cl.rulesReject(a) == fits {
			return false
		}
	}
	return true
}

// FitsNowhere reports whether no agent has capacity for a class whose tasks have been pending for waited ms. Before
// offerWait, a mere lack of offers does not count.
func (p *Placer) FitsNowhere(cl *Class, waited int64) bool {
	if cl.blocked || len(p.offered) > 0 {
		return cl.blocked && !cl.startsLater // if not blocked, placement has yet to try again after something ended
	}
	p.prepareRules(cl)
	for _, a := range p.all {
		p.Visits++
		if a.total == (Amounts{}) {
			return false
		}
		if f, _ := cl.wouldReject(a); (f == fits || f == byOffer || f == byStarts) && waited < offerWait {
			return false
		}
	}
	return true
}

// FitsWithout reports whether the tasks of a class would fit if the task old ended.
func (p *Placer) FitsWithout(cl *Class, old Task) bool {
	rec := old.Record()
	p.prepareRules(cl)
	cl.siblings.count(rec, -1)
	defer cl.siblings.count(rec, 1)
	if cl.fitsInPlaceOf(old, *p.agents[rec.Agent]) {
		return true
	}
	// With a limit per rack, for example, another host of the rack may have capacity.
	return cl.HasLimits() && slices.ContainsFunc(p.offered, func(a *agent) bool { return cl.rejects(a) == fits })
}

// fitsInPlaceOf reports whether a task fits on a copy of old's agent once it has old's resources too.
func (cl *Class) fitsInPlaceOf(old Task, a agent) bool {
	if a.total == (Amounts{}) { // what else is free there is unknown
		a.used = Amounts{}
	}
	need := old.Class().need
	a.total, a.free = a.total.Plus(need), a.free.Plus(need)
	a.assumePortsFree(old.Record())
	f, _ := cl.wouldReject(&a)
	return f == fits || f == byOffer
}

// FitsElsewhere reports whether another agent would have capacity for the task old.
func (p *Placer) FitsElsewhere(cl *Class, old Task) bool {
	rec := old.Record()
	p.prepareRules(cl)
	cl.siblings.count(rec, -1)
	defer cl.siblings.count(rec, 1)
	for _, a := range p.agents {
		if a.id == rec.Agent {
			continue
		}
		if f, _ := cl.wouldReject(a); f == fits || f == byOffer || f == byStarts {
			return true
		}
	}
	return false
}
