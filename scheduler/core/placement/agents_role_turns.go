package placement

import "slices"

// Unreserved resources go to whichever role Mesos offers them to first. So on an agent that several roles want, they
// take turns: the offers of one are returned soon, and those of the others wait, parked, until then.

// roleTurn is how long a role keeps the offers of an agent that another role wants, in ms.
const roleTurn = 250

// admitOffer reports whether an offer joins those of its agent. Otherwise it is parked, or is of no use.
func (p *Placer) admitOffer(a *agent, o *Offer) bool {
	if o.Role != "" && a.shareOf(o.Role) == nil {
		if !o.HasReservation {
			p.useless = append(p.useless, o.ID)
			return false
		}
		p.addShare(a, o.Role)
	}
	if a.shares == nil {
		return true
	}
	if !a.takesTurns {
		a.takesTurns, p.turning = true, append(p.turning, a)
	}
	p.unpark(a)
	if len(a.offers) > 0 && a.role != o.Role {
		a.parked, p.agentByOffer[o.ID] = append(a.parked, *o), a
		return false
	}
	a.turnTo(o.Role)
	return true
}

// unpark gives the next role its turn on an agent, unless one has offers there.
func (p *Placer) unpark(a *agent) {
	if len(a.offers) > 0 || len(a.parked) == 0 {
		return
	}
	a.turnTo(a.parked[0].Role)
	var others []Offer
	for _, o := range a.parked {
		if o.Role == a.role {
			a.offers = append(a.offers, o)
		} else {
			others = append(others, o)
		}
	}
	a.parked, a.since = others, p.now
	p.recount(a)
	p.markFresh(a)
}

// TakeUseless returns the offers for further roles on agents without a reservation for them.
func (p *Placer) TakeUseless() (ids []string) {
	ids, p.useless = p.useless, nil
	return ids
}

// EndTurns drops the offers whose turn is over, and returns their IDs. wanted has the roles with demand. next is when
// to call it again, Unix ms, or 0 if only new offers or demand matter. A pass should follow by then.
func (p *Placer) EndTurns(wanted []string) (ids []string, next int64) {
	callAt := func(at int64) {
		if next == 0 || at < next {
			next = at
		}
	}
	p.turning = slices.DeleteFunc(p.turning, func(a *agent) bool {
		isRival := func(role string) bool { return role != a.role && a.serves(role) }
		isContested := len(a.parked) > 0 || slices.ContainsFunc(wanted, isRival)
		isOver := p.now >= a.since+roleTurn || !slices.Contains(wanted, a.role)
		switch {
		case len(a.offers) == 0 || !isContested:
		case isOver:
			ids = append(ids, p.release(a)...)
		default:
			callAt(a.since + roleTurn)
		}
		if len(a.offers) == 0 && len(a.parked) > 0 {
			p.unpark(a)
			callAt(p.now + 1)
		}
		a.takesTurns = len(a.offers) > 0
		return !a.takesTurns
	})
	return ids, next
}

// HasTurns reports whether an agent with further roles has offers.
func (p *Placer) HasTurns() bool { return len(p.turning) > 0 }

// clearTurns drops the offers that wait for their turn, or for their return.
func (p *Placer) clearTurns() {
	for _, a := range p.turning {
		for _, o := range a.parked {
			delete(p.agentByOffer, o.ID)
		}
		a.parked, a.takesTurns = nil, false
	}
	p.turning, p.useless = nil, nil
}
