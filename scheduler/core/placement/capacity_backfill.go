package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Small runs take each bit of capacity as it becomes free, so a large task would never find enough. Once the head of a
// lane has been overtaken for a while, it holds capacity on the agent whose runs should make room first. Other runs may
// still start there if they are expected to end by then. This is Slurm's backfill scheduling, with measured run times.

const (
	holdAfter    = 10_000 // ms
	holdInterval = 1_000  // how often holds are renewed, ms
	// agentsPerHold limits the idle capacity: beyond one hold for so many agents, only a team without any gets one.
	agentsPerHold = 25
	// maxOverridden is how long a hold lasts, in ms, if only runs that override it keep its agent full.
	maxOverridden = 10 * 60_000
	// endsSoon is the longest wait for a run that counts as brief, in ms.
	endsSoon = 60_000
)

// observeEnd updates the expected run time. It follows long runs at once, and short ones slowly.
func (x *timings) observeEnd(t *record.Task, now int64) {
	if t.RunningAt != 0 && t.StopAt == 0 {
		x.longest = max(now-t.LaunchedAt, x.longest-x.longest/16, 1)
	}
}

// expectedEnd returns when a run should end. One that has no precedent is expected to take as long again.
func (r *resident) expectedEnd(now int64) int64 {
	x := &r.class.timings
	end := r.since + x.longest
	if end <= now {
		end = now + (now - end)
	}
	if x.timeout > 0 {
		end = min(end, max(r.since+x.timeout, now))
	}
	return end
}

// isTransient reports whether a task will free its resources by itself.
func (r *resident) isTransient() bool { return !r.class.isService && !r.class.isReserved() }

// overrides reports whether a class goes ahead of a hold.
func (cl *Class) overrides(c *claim) bool {
	if (cl.Production && !c.class.Production) || cl.priority > c.priority {
		return true
	}
	return cl.priority == c.priority && cl.isService && !c.class.isService && !cl.isPatient(c.agent.placer)
}

// isPatient reports whether the next task of a service can wait for another agent than one that is held for a run.
func (cl *Class) isPatient(p *Placer) bool {
	return cl.queued > 0 && p.now < cl.patientUntil && cl.binding == nil && !p.checksStop
}

// LimitPatience sets until when a task that is about to be queued respects the holds of runs, in Unix ms. Its class
// does so as long as all its queued tasks do.
func (p *Placer) LimitPatience(cl *Class, until int64) {
	if cl.queued == 0 {
		cl.patientUntil = until
	} else if until < cl.patientUntil {
		cl.patientUntil = until
		cl.blocked = false
		p.WantsOffers = true // those of the held agents may have been declined
	}
}

func (cl *Class) mayBackfill(c *claim) bool {
	takes := cmp.Or(cl.timings.longest, cl.timings.timeout)
	return !cl.isService && !cl.isReserved() && takes > 0 && c.agent.placer.now+takes <= c.backfillUntil
}

// markOvertaken marks the lanes that fit nowhere, and are ahead of one that has got a place.
func (p *Placer) markOvertaken(served *lane) {
	for _, l := range p.order {
		if l.overtakenAt == 0 && l.n > 0 && (l.pinned || l.class.blocked) && precedes(l, served) {
			l.overtakenAt, l.searchAt = p.now, p.now+holdAfter
			p.holdsDue = min(cmp.Or(p.holdsDue, math.MaxInt64), l.searchAt)
		}
	}
}

// HoldCapacity renews, moves and adds holds, within a number of visits. It returns when to call it again, 0 for never.
func (p *Placer) HoldCapacity(visits int) (next int64) {
	if p.holdsDue == 0 || p.now < p.holdsDue {
		return p.holdsDue
	}
	p.holdsDue = 0
	holds, limit := p.renewHolds(), p.Visits+visits
	var due []*lane
	for _, l := range p.order {
		if l.class.patientUntil <= p.now {
			p.LimitPatience(l.class, 0)
		}
		if l.n == 0 || l.overtakenAt == 0 {
			continue
		}
		if l.searchAt <= p.now {
			due = append(due, l)
		}
		p.holdsDue = p.now + holdAfter
	}
	slices.SortFunc(due, func(a, b *lane) int {
		return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.overtakenAt, b.overtakenAt),
			cmp.Compare(a.seq, b.seq))
	})
	for _, l := range due {
		if p.Visits >= limit {
			break
		}
		l.searchAt = p.now + holdAfter
		switch {
		case !l.class.mayLaunch():
		case l.pinned:
			p.holdForPinned(l)
		case p.Claims(l.class) == 0 && p.Wait(l.head()) == "" && p.exceededQuota(l.class) == nil:
			holds = p.holdFor(l, holds)
		}
	}
	if p.Visits >= limit || slices.ContainsFunc(p.claims, (*claim).isHold) {
		p.holdsDue = p.now + holdInterval
	}
	return p.holdsDue
}

// renewHolds extends the holds that still wait for runs, and returns those of unpinned tasks. The others last until
// Mesos should have offered the capacity.
func (p *Placer) renewHolds() (holds []*claim) {
	p.expireClaims()
	for _, c := range p.claims {
		if !c.isHold() {
			continue
		}
		a, cl := c.agent, c.class
		if c.lane.pinned {
			cl, _ = p.pinnedClass(c.task)
			a = p.forPinned(a)
		} else {
			p.prepareRules(cl)
		}
		hasPreempted := !c.lane.pinned && p.Claims(cl) > 0
		f := cl.rulesReject(a)
		isSuitable := a.active && (f == fits || f == byClaim)
		needsClaim := !hasPreempted && cl.mayLaunch()
		if c.isFutile(p.now) {
			c.lane.searchAt = p.now + holdAfter // the runs behind it get their turn
			p.dropClaim(c)
		} else if !needsClaim || !isSuitable || !p.renewHold(c) {
			p.dropClaim(c)
		} else if !c.lane.pinned {
			holds = append(holds, c)
		}
	}
	return holds
}

// isFutile reports whether a hold has outlasted the runs that it waited for, and others keep overriding it.
func (c *claim) isFutile(now int64) bool {
	isOlder := func(r resident) bool { return r.isTransient() && r.since <= c.since }
	overrides := func(r resident) bool { return r.isTransient() && r.class.overrides(c) }
	runs := c.agent.residents
	return now >= c.since+maxOverridden && !slices.ContainsFunc(runs, isOlder) && slices.ContainsFunc(runs, overrides)
}

// renewHold updates a hold, and reports whether the services on its agent still leave enough.
func (p *Placer) renewHold(c *claim) bool {
	a, before := c.agent.in(c.class.role), c.backfillUntil
	free := c.class.roomOn(a, a.available())
	at, ok := p.roomAt(a, c.footprint(), free, c.since)
	c.backfillUntil = at
	if ok && !free.covers(c.footprint()) {
		c.until = p.now + offerWait
	}
	if at > max(before, p.now) && len(a.offers) > 0 {
		p.markFresh(c.agent)
	}
	if !ok && a.total != (Amounts{}) { // its offers may be on their way
		_, ok = p.roomAt(a, c.footprint(), c.class.roomOn(a, a.unused()), c.since)
	}
	return ok
}

// roomAt returns when enough runs should have ended for a need, and false if that never suffices. Runs that were
// launched after a time count as ended, so that backfilling cannot postpone a hold forever.
func (p *Placer) roomAt(a *agent, need, free Charge, after int64) (at int64, ok bool) {
	var runs []*resident
	p.Visits += len(a.residents)
	for i := range a.residents {
		switch r := &a.residents[i]; {
		case !r.isTransient(), r.class.role != a.role:
		case r.since > after:
			free = free.Plus(r.class.footprint())
		default:
			runs = append(runs, r)
		}
	}
	slices.SortFunc(runs, func(a, b *resident) int { return cmp.Compare(a.expectedEnd(p.now), b.expectedEnd(p.now)) })
	for at = p.now; !free.covers(need); runs = runs[1:] {
		if len(runs) == 0 {
			return p.now, false
		}
		at, free = runs[0].expectedEnd(p.now), free.Plus(runs[0].class.footprint())
	}
	return at, true
}

// waitOn returns how long a class that an agent rejects with a filter would have to hold it; false if that is useless.
func (p *Placer) waitOn(cl *Class, a *agent, f filter) (wait int64, ok bool) {
	if !f.isCapacity() && f != byPorts || a.claim != nil && (!a.claim.isHold() || !cl.displaces(a.claim)) {
		return 0, false
	}
	a = a.in(cl.role)
	at, ok := p.roomAt(a, cl.footprint(), cl.roomOn(a, a.available()), p.now)
	return at - p.now, ok
}

// displaces reports whether a class takes over a hold. Unlike overrides, this is a strict order.
func (cl *Class) displaces(c *claim) bool {
	return cl.overrides(c) && (cl.Production || !c.class.Production)
}

// holdFor gives the head of a lane a hold if the limit allows, or moves it to an agent that takes half as long.
func (p *Placer) holdFor(l *lane, holds []*claim) []*claim {
	cl, shortest := l.class, int64(math.MaxInt64)
	cl.priority = l.priority
	old := slices.IndexFunc(holds, func(c *claim) bool { return c.lane == l })
	if old >= 0 {
		shortest = (holds[old].backfillUntil-p.now)/2 - holdAfter
	} else if len(holds) >= max(len(p.all)/2, 1) || len(holds) >= len(p.all)/agentsPerHold &&
		slices.ContainsFunc(holds, func(c *claim) bool { return c.class.Team == cl.Team }) {
		if old = slices.IndexFunc(holds, cl.displaces); old < 0 {
			return holds
		}
	}
	p.prepareRules(cl)
	var best *agent
	for i, found := 0, 0; i < len(p.all) && found < preemptTries && shortest > 0; i++ {
		p.Visits++
		p.holdCursor = (p.holdCursor + 1) % len(p.all)
		a := p.sortedAgents()[p.holdCursor]
		f, _ := cl.wouldReject(a)
		wait, ok := p.waitOn(cl, a, f)
		found += boolDelta(false, ok)
		if ok && wait < shortest {
			best, shortest = a, wait
		}
	}
	if best == nil {
		return holds
	}
	if old >= 0 && holds[old].isActive() && (best.claim == nil || holds[old].lane == l) {
		p.dropClaim(holds[old])
	}
	holds = append(holds, p.addHold(l, l.head(), cl, best, shortest))
	return slices.DeleteFunc(holds, func(c *claim) bool { return !c.isActive() })
}

// holdForPinned holds the agents of pinned tasks. These have no other choice, so there is no limit.
func (p *Placer) holdForPinned(l *lane) {
	for _, t := range p.PreemptionWindow(l.head()) {
		cl, a := p.pinnedClass(t)
		if wait, ok := p.waitOn(cl, a, p.rejectsPinned(cl, a)); ok {
			p.addHold(l, t, cl, a, wait)
		}
	}
}

func (p *Placer) addHold(l *lane, t Task, cl *Class, a *agent, wait int64) *claim {
	c := p.addClaim(a, cl, offerWait)
	c.task, c.lane, c.since, c.backfillUntil = t, l, p.now, p.now+wait
	if p.OnHold != nil && t.Record().GetHeldAgent() != a.id {
		p.OnHold(t, a.id)
	}
	return c
}

// resumeHolds gives newly queued tasks the holds that they have recorded, as after a failover.
func (p *Placer) resumeHolds() {
	for _, t := range p.recordedHolds {
		a, cl := p.agents[t.Record().GetHeldAgent()], t.Class()
		if !t.Placement().queued || a == nil || a.claim != nil {
			continue
		}
		l := p.lanes[keyOf(t)]
		cl.priority = l.priority
		if l.pinned {
			cl, _ = p.pinnedClass(t)
		}
		p.addHold(l, t, cl, a, 0)
		l.overtakenAt, l.searchAt, p.holdsDue = p.now, p.now+holdAfter, p.now+holdAfter
	}
	p.recordedHolds = nil
}

// reclaimable returns the resources on an agent that a class can get soon, from short runs, or by preempting tasks
// outside production. Others may be protected by their availability.
func (p *Placer) reclaimable(cl *Class, a *agent) (sum Amounts) {
	if p.Preempts {
		sum = a.yieldedTo(cl)
	}
	p.Visits += len(a.residents) / residentsPerVisit
	for i := range a.residents {
		r := &a.residents[i]
		mayBePreempted := p.Preempts && !r.class.Production && cl.outranks(cl.priority, r)
		leavesSoon := r.isTransient() && r.priority <= cl.priority && r.class.timings.longest > 0 &&
			r.expectedEnd(p.now) <= p.now+endsSoon
		if mayBePreempted || leavesSoon && r.class.role == cl.role {
			sum = sum.Plus(r.class.TaskNeed())
		}
	}
	return sum.Above(cl.headroomAfterYield(a))
}
