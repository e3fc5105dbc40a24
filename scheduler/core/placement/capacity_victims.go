package placement

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// A victim may take hours to stop. Its claim lasts that long, but lapses after claimTTL: it still keeps other tasks
// from starting there, but counts for no preemption. So the waiting tasks choose again in their order, between the
// victims that are already stopping and others that would end soon. Each choice is a new claim.

// stopMargin is how long a victim is awaited beyond its stop time, in ms. It covers the KILL and the status update.
const stopMargin = 60_000

// isStoppedWithoutBlame reports whether a task is being stopped through no fault of its own.
func isStoppedWithoutBlame(t *record.Task) bool { return t.StopAt != 0 && t.Infrastructure }

// stopEnd returns when the stop of a victim should be over, Unix ms.
func stopEnd(t Task) int64 { return t.Record().KillAt + t.Class().StopTime }

// isVacating reports whether a resident is a victim that can still be expected to end.
func (r *resident) isVacating(now int64) bool {
	return r.isVictim && now < stopEnd(r.task)+stopMargin
}

// isQuickVictim reports whether a resident is outside production, and would end before a claim lapses.
func (r *resident) isQuickVictim() bool {
	return !r.class.Production && !r.isVictim && r.class.drain+r.class.StopTime <= claimTTL
}

// markVictim records that a resident is being stopped to make room.
func (a *agent) markVictim(t Task) {
	if r := &a.residents[t.Placement().residentIndex]; !r.isVictim {
		r.isVictim = true
		a.victims++
	}
}

// handleVictimEnd keeps the claim of an agent until Mesos should have offered what a victim has freed.
func (a *agent) handleVictimEnd() {
	a.victims--
	if a.isPreempted() {
		a.claim.until = max(a.claim.until, a.placer.now+offerWait)
	}
}

// awaitsVictims reports whether some victim on an agent can still be expected to end.
func (a *agent) awaitsVictims() bool {
	isVacating := func(r resident) bool { return r.isVacating(a.placer.now) }
	return a.victims > 0 && slices.ContainsFunc(a.residents, isVacating)
}

// sharedWithClaim returns the resources that must suffice for both a class and the claim on an agent. Production and
// per-agent tasks cannot wait for a slow victim, so they may use what is free if the victims will meet the claim.
func (cl *Class) sharedWithClaim(a *agent) Amounts {
	isUrgent := cl.Production || cl.isPerAgent
	includesVictims := cl.Production && a.placer.checksStop // see afterStop
	if !isUrgent || includesVictims || !a.isPreempted() {
		return a.free
	}
	room := a.free.Min(a.unused()) // the offers may have the resources of a victim whose end has yet to be reported
	if a.total != (Amounts{}) {
		room = room.Minus(a.used.Above(a.total.Plus(a.apart))) // and so may other tasks
	}
	for i := range a.residents {
		if r := &a.residents[i]; r.isVacating(a.placer.now) {
			room = room.Plus(r.class.TaskNeed())
		}
	}
	return room.Max(a.free)
}

func (a *agent) hasLapsedClaim() bool { return a.isPreempted() && !a.claim.isCounted() }

// forPreemption returns an agent as a search for victims sees it: a copy if its claim has lapsed.
func (a *agent) forPreemption() *agent {
	if !a.hasLapsedClaim() {
		return a
	}
	open := *a
	open.claim = nil
	return &open
}

// AwaitVictims returns victims that are already stopping, have no claim or a lapsed one, and free enough for a queued
// task. It returns nil if there are none.
func (p *Placer) AwaitVictims(t Task) *Preemption {
	isVacating := func(r *resident) bool { return r.isVacating(p.now) }
	hasVictims := func(a *agent) bool { return a.victims > 0 }
	return p.preemptOnly(t, hasVictims, isVacating, func(Task, []Task) bool { return true })
}

// PreemptQuickly is like Preempt, but only for victims outside production that would end within claimTTL.
func (p *Placer) PreemptQuickly(t Task, mayEnd func(Task, []Task) bool) *Preemption {
	hasNonProduction := func(a *agent) bool { return a.nonProduction > 0 }
	return p.preemptOnly(t, hasNonProduction, (*resident).isQuickVictim, mayEnd)
}

// preemptOnly searches for a set of eligible victims. mayHave rules out agents without a look at their residents.
func (p *Placer) preemptOnly(
	t Task, mayHave func(*agent) bool, isEligible func(*resident) bool, mayEnd func(Task, []Task) bool,
) *Preemption {
	accepts := func(victim Task, others []Task) bool {
		r := &p.agents[victim.Record().Agent].residents[victim.Placement().residentIndex]
		return isEligible(r) && mayEnd(victim, others)
	}
	if pin := p.PinOf(t); pin != "" {
		if a := p.agents[pin]; a == nil || !mayHave(a) {
			return nil
		}
		return p.PreemptPinned(t, accepts)
	}
	var agents []*agent
	for _, a := range p.all {
		if mayHave(a) && p.wouldMakeRoom(a, t.Class(), isEligible) {
			agents = append(agents, a)
		}
	}
	if agents == nil {
		return nil
	}
	set, _ := p.cheapestSet(t.Class(), t.Record().Priority, victimSearch{agents: agents, mayEnd: accepts})
	return set
}

// wouldMakeRoom reports whether the end of all eligible residents of an agent would leave enough for a class.
func (p *Placer) wouldMakeRoom(a *agent, cl *Class, isEligible func(*resident) bool) bool {
	p.Visits += len(a.residents) / residentsPerVisit
	room, hasEligible := a.in(cl.role).available().Plus(a.yieldedTo(cl)), false
	for i := range a.residents {
		if r := &a.residents[i]; isEligible(r) {
			room = room.Plus(r.class.need)
			hasEligible = true
		}
	}
	return hasEligible && room.covers(cl.need)
}

// IsSlow reports whether some victims of a set that is already stopping may outlast a new claim.
func (p *Placer) IsSlow(set *Preemption) bool {
	return slices.ContainsFunc(set.Tasks, func(t Task) bool { return stopEnd(t) > p.now+claimTTL })
}
