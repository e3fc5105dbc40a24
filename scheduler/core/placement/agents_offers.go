package placement

import "slices"

// Offer is an offer of an agent's resources, allocated to one of our roles.
type Offer struct {
	ID         string
	Agent      string
	Host       string
	URL        string // http://host:port of the agent's API
	Attributes Attributes
	Free       Amounts
	Ports      []PortRange
	Reserved   int // how many of Ports are reserved for the role; they come first
	Barred     Barred
	// Maintenance is when the agent is about to leave.
	Maintenance Window
	Storage     *Storage
	Role        string // "" for the scheduler's own
	// HasReservation means that some of the resources are only for Role, which is a further one.
	HasReservation bool
}

// presizeAt is the number of offers from which memory is preallocated for all of them.
const presizeAt = 1000

// AddOffers adds new offers.
func (p *Placer) AddOffers(list []Offer) {
	if len(p.agentByOffer) == 0 && len(list) >= presizeAt { // a new subscription: all agents at once
		p.agentByOffer = make(map[string]*agent, len(list))
		p.offered = slices.Grow(p.offered, len(list))
		p.fresh = slices.Grow(p.fresh, len(list))
		if len(p.agents) == 0 {
			p.agents = make(map[string]*agent, len(list))
		}
	}
	for _, o := range list {
		if p.agentByOffer[o.ID] != nil {
			continue
		}
		a := p.agent(o.Agent, o.Host, o.URL)
		p.setAttributes(a, o.Host, o.Attributes)
		p.EligibilityChanged = p.EligibilityChanged || !a.active || !a.registered
		a.reactivated = a.reactivated || !a.active
		a.active, a.registered = true, true
		if !p.admitOffer(a, &o) {
			continue
		}
		if a.otherRole != "" && o.Role == "" && o.Free.CPUs > 0 && o.Free.Memory > 0 {
			a.otherRole, p.EligibilityChanged = "", true // the reservation has ended since the last list
		}
		if len(a.offers) == 0 {
			a.since = p.now
		}
		a.offers = append(a.offers, o)
		a.vacatedBy = nil
		p.agentByOffer[o.ID] = a
		p.recount(a)
		p.markFresh(a)
	}
}

// Rescind drops an offer that Mesos rescinded.
func (p *Placer) Rescind(id string) {
	a := p.agentByOffer[id]
	if a == nil {
		return
	}
	delete(p.agentByOffer, id)
	isRescinded := func(o Offer) bool { return o.ID == id }
	a.offers, a.parked = slices.DeleteFunc(a.offers, isRescinded), slices.DeleteFunc(a.parked, isRescinded)
	p.recount(a)
}

// ClearOffers drops all offers after the end of a subscription.
func (p *Placer) ClearOffers() {
	for len(p.offered) > 0 {
		p.release(p.offered[len(p.offered)-1])
	}
	p.clearTurns()
	p.clearFresh()
}

// ReleaseOffers drops a role's offers of the agents that have had one since the given time or longer, and returns their
// IDs. oldest is the arrival time of its oldest remaining offer, 0 if there is none.
func (p *Placer) ReleaseOffers(role string, since int64) (ids []string, oldest int64) {
	for i := len(p.offered) - 1; i >= 0; i-- {
		a := p.offered[i]
		if a.role != role {
			continue
		}
		if a.since <= since {
			ids = append(ids, p.release(a)...)
		} else if oldest == 0 || a.since < oldest {
			oldest = a.since
		}
	}
	return ids, oldest
}

// NumOffers returns the number of held offers.
func (p *Placer) NumOffers() int { return len(p.agentByOffer) }

// IsOffering reports whether some agent has its offers in a role.
func (p *Placer) IsOffering(role string) bool {
	isInRole := func(a *agent) bool { return a.role == role && len(a.offers) > 0 }
	if role == "" {
		return slices.ContainsFunc(p.offered, isInRole)
	}
	return slices.ContainsFunc(p.turning, isInRole)
}

// release drops an agent's offers, which were used or declined, and returns their ids.
func (p *Placer) release(a *agent) []string {
	ids := make([]string, len(a.offers))
	for i, o := range a.offers {
		ids[i] = o.ID
		delete(p.agentByOffer, o.ID)
	}
	a.lastFree = a.free
	a.offers = nil
	p.recount(a)
	return ids
}

// recount adds up the offers of an agent.
func (p *Placer) recount(a *agent) {
	a.free, a.ports, a.nports, a.reserved = Amounts{}, nil, 0, 0
	for _, o := range a.offers {
		a.free = a.free.Plus(o.Free)
		for _, r := range o.Ports {
			a.nports += int(r.Last-r.First) + 1
		}
		a.ports = slices.Insert(a.ports, a.reserved, o.Ports[:o.Reserved]...)
		a.reserved += o.Reserved
		a.ports = append(a.ports, o.Ports[o.Reserved:]...)
	}
	a.starts.initLimit(a.free.CPUs)
	a.updateBarred()
	switch ok := len(a.offers) > 0; {
	case ok && a.offeredIndex < 0:
		a.offeredIndex = len(p.offered)
		p.offered = append(p.offered, a)
	case !ok && a.offeredIndex >= 0:
		last := p.offered[len(p.offered)-1]
		p.offered[a.offeredIndex], last.offeredIndex = last, a.offeredIndex
		p.offered[len(p.offered)-1] = nil
		p.offered, a.offeredIndex = p.offered[:len(p.offered)-1], -1
	}
	p.countGPUs(a)
}

// markFresh makes the next pass check an agent for tasks that fit nowhere else.
func (p *Placer) markFresh(a *agent) {
	if !a.fresh {
		a.fresh = true
		p.fresh = append(p.fresh, a)
	}
}

func (p *Placer) clearFresh() {
	for i, a := range p.fresh {
		a.fresh = false
		p.fresh[i] = nil
	}
	p.fresh = p.fresh[:0]
}

// Take returns the IDs of an agent's offers for a launch outside the queue, or nil unless they are in a role and cover
// need.
func (p *Placer) Take(agent, role string, need Amounts) []string {
	a := p.agents[agent]
	if a == nil || len(a.offers) == 0 || a.role != role || !a.free.covers(need) {
		return nil
	}
	return p.TakeAll(agent)
}

// TakeAll returns the IDs of the offers of an agent that has some.
func (p *Placer) TakeAll(agent string) []string {
	p.WantsOffers = true // for the rest of them
	return p.release(p.agents[agent])
}

// Recheck retries the queued tasks on an agent after a change that causes no offer.
func (p *Placer) Recheck(agent string) {
	switch a := p.agents[agent]; {
	case a == nil, p.queued == 0:
	case len(a.offers) == 0:
		p.WantsOffers = true // they may have been declined
	default:
		p.WantsOffers = p.WantsOffers || a.shares != nil // those of its other roles
		p.markFresh(a)
	}
}
