package placement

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
		if f, _ := cl.wouldReject(a); f.hasRoom() && waited < offerWait {
			return false
		}
	}
	return true
}
