package placement

import (
	"fmt"
	"math"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// claimTTL is how long a claim counts after a preemption, in ms. It then ends, or lapses (capacity_victims.go).
const claimTTL = 3 * 60_000

// claim keeps capacity on an agent for a class: after a preemption, or as a hold for a task that is being overtaken
// (capacity_backfill.go). An agent has at most one.
type claim struct {
	agent    *agent
	class    *Class
	tasks    int     // how many it is for
	need     Amounts // of all these tasks
	ports    int
	priority int32
	until    int64 // Unix ms

	// Only holds have these.
	task          Task
	lane          *lane
	since         int64 // Unix ms
	backfillUntil int64 // runs that are expected to end by then may start, Unix ms
}

func (c *claim) isActive() bool { return c.agent.claim == c }
func (c *claim) isHold() bool   { return c.task != nil }

// isCounted reports whether a claim stands for tasks that need no further preemption.
func (c *claim) isCounted() bool { return c.isActive() && !c.isHold() && c.agent.placer.now < c.until }

func (c *claim) footprint() Charge { return Charge{Amounts: c.need, Ports: int64(c.ports)} }

// resize changes the number of tasks that a claim is for. It ends with the last one.
func (c *claim) resize(tasks int) {
	switch {
	case tasks == 0:
		c.agent.claim = nil
	case tasks != c.tasks:
		c.tasks = tasks
		c.need = c.class.need.Times(int64(tasks))
		c.ports = c.class.ports * tasks
	}
}

func (a *agent) isPreempted() bool { return a.claim != nil && !a.claim.isHold() }

// describe tells the claimant about its claim.
func (c *claim) describe() string {
	if c.isHold() {
		return fmt.Sprintf("%s keeps %s for it as its runs finish", c.agent.host, c.need)
	}
	return "tasks of lower priority are stopping for it on " + c.agent.host
}

// Claim keeps the capacity that a preemption frees for the class that it is for. The caller must save the result in
// the agent's record, for ResumeClaims.
func (p *Placer) Claim(set *Preemption) *record.Claim {
	a := p.agents[set.Agent]
	for _, t := range set.Tasks {
		a.markVictim(t)
	}
	cl := set.class
	p.claimFor(a, cl, set.claimants)
	return &record.Claim{
		Job: cl.Job, Cpus: cl.requests.CPUs, Memory: cl.requests.Memory, Tasks: uint32(set.claimants), At: p.now,
	}
}

func (p *Placer) claimFor(a *agent, cl *Class, tasks int) {
	c := p.addClaim(a, cl, claimTTL)
	c.resize(tasks)
	if p.hasApart(c.class) {
		p.repellingClaims = append(p.repellingClaims, c)
	}
}

// ResumeClaims restores the claims of an earlier leader whose victims have yet to end. Call it once the pending tasks
// are queued.
func (p *Placer) ResumeClaims() {
	lanesByJob := map[string][]*lane{}
	for _, l := range p.order {
		if l.n > 0 && l.class.Production {
			lanesByJob[l.class.Job] = append(lanesByJob[l.class.Job], l)
		}
	}
	for _, a := range p.sortedAgents() {
		saved := p.savedAgent(a.id).GetClaim()
		isAwaited := func(r resident) bool { return r.isVictim && r.task.Record().StopAt <= saved.At }
		if saved == nil || !slices.ContainsFunc(a.residents, isAwaited) {
			continue
		}
		if cl := p.claimantAmong(lanesByJob[saved.Job], a, saved); cl != nil {
			p.claimFor(a, cl, int(saved.Tasks))
		}
	}
}

// claimantAmong returns the class of a job's lanes that a saved claim on an agent is for, or nil.
func (p *Placer) claimantAmong(lanes []*lane, a *agent, saved *record.Claim) *Class {
	for _, l := range lanes {
		cl := l.class
		if cl.requests.CPUs != saved.Cpus || cl.requests.Memory != saved.Memory {
			continue
		}
		if !l.pinned {
			return cl
		}
		if pinned := l.pins.byAgent[a.id]; pinned != nil {
			bound, _ := p.pinnedClass(pinned[0])
			return bound
		}
	}
	return nil
}

// repellingClaim returns a claim in the domains of an agent that a class must be apart from, or nil. Otherwise the
// replacement of a victim would block the claimant again, even from another host of the rack.
func (cl *Class) repellingClaim(a *agent) *claim {
	for _, c := range a.placer.repellingClaims {
		if c.isActive() && cl.isApartFrom(c.class, a, c.agent) {
			return c
		}
	}
	return nil
}

func (p *Placer) addClaim(a *agent, cl *Class, ttl int64) *claim {
	a.claim = &claim{agent: a, class: cl.origin(), tasks: 1, need: cl.need, ports: cl.ports, priority: cl.priority,
		until: p.now + ttl}
	p.claims = append(p.claims, a.claim)
	return a.claim
}

// restoreClaim gives an agent that returns the claim that it had when it was forgotten.
func (p *Placer) restoreClaim(a *agent) {
	for _, c := range p.claims {
		if c.agent.id == a.id && c.isActive() && !c.isHold() {
			c.agent, a.claim = a, c
		}
	}
}

func (p *Placer) dropClaim(c *claim) {
	c.agent.claim = nil
	p.Recheck(c.agent.id)
}

// isClaimedByOther reports whether the claim on an agent, which must have one, keeps a class off it.
func (cl *Class) isClaimedByOther(a *agent) bool {
	switch c := a.claim; {
	case cl.mustYield(a):
		return true
	case c.class == cl.origin(), cl.need == Amounts{},
		c.isHold() && (cl.overrides(c) || cl.mayBackfill(c) || cl.awaitedOn(a) != nil):
		return false
	default:
		takesPorts := cl.ports > 0 && cl.portsOn(a) < cl.ports+c.ports
		rest := cl.usable(a, cl.sharedWithClaim(a)).Minus(cl.need)
		return !rest.covers(c.need) || takesPorts || cl.sharesPortWith(c.class)
	}
}

// expireClaims drops claims that have expired, or whose class no longer waits.
func (p *Placer) expireClaims() {
	p.claims = slices.DeleteFunc(p.claims, func(c *claim) bool {
		if !c.isActive() {
			return true
		}
		isUnwanted := c.class.queued == 0 || c.class.siblings.isCapped() || c.isHold() && !c.lane.has(c.task)
		hasExpired := c.until <= p.now && (c.isHold() || !c.agent.awaitsVictims())
		if isUnwanted || hasExpired || p.isReservedElsewhere(c) {
			p.dropClaim(c)
		}
		return !c.isActive()
	})
	before := len(p.repellingClaims)
	p.repellingClaims = slices.DeleteFunc(p.repellingClaims, func(c *claim) bool { return !c.isActive() })
	for i := 0; len(p.repellingClaims) < before && i < len(p.all); i++ {
		p.Recheck(p.all[i].id)
	}
}

// isReservedElsewhere reports whether all queued tasks of a class that has preempted have volumes on other agents.
func (p *Placer) isReservedElsewhere(c *claim) bool {
	mayUseClaim := func(l *lane) bool {
		return l.class == c.class && l.n > 0 && (!l.pinned || l.pins.byAgent[c.agent.id] != nil)
	}
	return c.class.isReserved() && !c.isHold() && !slices.ContainsFunc(p.order, mayUseClaim)
}

// Claims returns how many tasks of a class have capacity claimed after a preemption.
func (p *Placer) Claims(cl *Class) (n int) {
	for _, c := range p.claims {
		if c.class == cl && c.isCounted() {
			n += c.tasks
		}
	}
	return n
}

// Holds returns on how many agents capacity is held for a task that is being overtaken.
func (p *Placer) Holds() (n int) {
	for _, c := range p.claims {
		if c.isActive() && c.isHold() {
			n++
		}
	}
	return n
}

// unclaimedQuota returns how many runs of a class its team's quota allows, after those that have already preempted.
func (p *Placer) unclaimedQuota(cl *Class) int {
	if !cl.isLimitedByQuota() {
		return math.MaxInt
	}
	b := cl.Budget
	used := b.Reserved.Plus(b.Running).Plus(cl.heldQuota()).Plus(p.quotaAwaitingOffers(cl))
	for _, c := range p.claims {
		if c.class.Budget == b && !c.class.isPrepaid() && c.isCounted() {
			used = used.Plus(c.class.quotaNeed().Times(int64(c.tasks)))
		}
	}
	return b.Affords(used, cl.quotaNeed())
}

// quotaAwaitingOffers returns the quota of ended runs that have left room for a class, which Mesos has yet to offer.
// The next runs need not preempt to use it.
func (p *Placer) quotaAwaitingOffers(cl *Class) (sum Charge) {
	p.Visits += len(p.all)
	for _, a := range p.all {
		if p.now >= a.vacatedAt+offerWait || !cl.usable(a, a.unused()).covers(cl.need) {
			continue
		}
		for _, ended := range a.vacatedBy {
			if ended.Budget == cl.Budget {
				sum = sum.Plus(ended.charge())
			}
		}
	}
	return sum
}

// assumeClaimsUsed prepares the limits, shares and spread of a class as if its job had a task on each agent that it
// has preempted on, until undo.
func (p *Placer) assumeClaimsUsed(cl *Class) (undo func()) {
	var claimed []*agent
	for _, c := range p.claims {
		if c.class.siblings == cl.siblings && c.isCounted() {
			claimed = append(claimed, c.agent)
		}
	}
	count := func(n int) {
		for _, a := range claimed {
			cl.siblings.count(&record.Task{Host: a.host}, n)
		}
	}
	count(1)
	actual := cl.siblings.layout
	if cl.IsRebalanced() && !cl.isReserved() {
		p.Visits += cl.siblings.live / residentsPerVisit
		cl.siblings.layout = p.newLayout(cl)
		for _, a := range claimed {
			cl.siblings.layout.add(p.agentLocation(a, cl), true, 1)
		}
	}
	return func() {
		count(-1)
		cl.siblings.layout = actual
	}
}
