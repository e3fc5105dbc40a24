package placement

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Offers come one agent at a time, and a broken agent's often first, since its tasks end at once. So a task does not
// settle for such an agent while a better one should have room. Another framework may have taken that room, which is
// why the wait is short. Times are in ms.
const (
	// offerPatience covers a REVIVE and the next rounds of Mesos's allocator, which come each second by default.
	offerPatience = 3_000
	// startPatience is for an agent that is busy starting executors.
	startPatience = 15_000
	// patienceInterval is how often a class may wait in vain. Otherwise the waits of its queued tasks would add up.
	patienceInterval = 30_000
)

// choose returns the agent for a task, with an executor if it reuses one. Without an agent, waits means that another
// pass is scheduled; otherwise the task fits on no offer.
func (p *Placer) choose(t Task, tooLarge *[]Amounts) (a *agent, x *Executor, waits bool) {
	cl, rec := t.Class(), t.Record()
	if a, x = p.reuse(cl, rec, nil); a != nil {
		return a, x, false
	}
	if p.awaitExecutor(cl) {
		return nil, nil, true
	}
	if a = p.agentWithImage(cl, rec.GetHome()); a != nil {
		return a, nil, false
	}
	if p.awaitHome(cl, p.agents[rec.GetHome()]) {
		return nil, nil, true
	}
	prefersCache := len(cl.downloads) > 0 && cl.instances <= maxCachedOn && p.PrefersCache != nil && p.PrefersCache(t)
	if prefersCache || rec.Retry.GetNeedsCache() {
		if a, waits = p.chooseCached(cl, rec); a != nil || waits {
			return a, nil, waits
		}
	}
	a = p.findAndLearn(cl, rec, tooLarge)
	if a == nil {
		return nil, nil, false
	}
	n := aversionOf(rec, a)
	if !n.isForFailures() {
		return a, nil, false
	}
	if p.awaitRoom(t, a) || p.awaitAny(cl, p.all, func(other *agent) bool { return aversionOf(rec, other) < n }) {
		return nil, nil, true
	}
	_, x = p.reuse(cl, rec, a)
	return a, x, false
}

// awaitHome reports whether a class waits for the offer of the agent with its images, which may be nil.
func (p *Placer) awaitHome(cl *Class, home *agent) bool {
	return home != nil && p.awaitAny(cl, []*agent{home}, func(a *agent) bool { return aversionOf(nil, a) == 0 })
}

// chooseCached is choose among the agents that have some of the class's downloads.
func (p *Placer) chooseCached(cl *Class, rec *record.Task) (best *agent, waits bool) {
	agents, downloads := p.agentsWithDownloads(cl, rec.Retry.GetRanOn())
	if !rec.Retry.GetNeedsCache() { // a download may work, so the cache is not worth any risk
		agents = slices.DeleteFunc(agents, func(a *agent) bool { return a.isSuspect || cl.siblings.hosts[a.host] > 0 })
	}
	isBetter := func(a *agent) bool {
		if best == nil {
			return true
		}
		cost := func(a *agent) []int {
			return []int{boolDelta(false, a.isSuspect), -downloads[a], int(aversionOf(rec, a)), cl.siblings.hosts[a.host]}
		}
		return slices.Compare(cost(a), cost(best)) < 0
	}
	for _, a := range agents {
		if len(a.offers) > 0 && isBetter(a) && cl.rejects(a) == fits {
			best = a
		}
	}
	if p.awaitAny(cl, agents, isBetter) {
		return nil, true
	}
	return best, false
}

// awaitAny reports whether a class waits for a better agent that should take its task soon, and schedules the retry.
func (p *Placer) awaitAny(cl *Class, agents []*agent, isBetter func(*agent) bool) bool {
	since := cl.awaitsSince
	if p.now-since >= patienceInterval {
		since = p.now
	}
	for _, a := range agents {
		if !isBetter(a) {
			continue
		}
		until := since + cl.patienceFor(a)
		if until <= p.now {
			continue
		}
		p.WantsOffers = p.WantsOffers || since == p.now // its offer may have been declined
		cl.awaitsSince, cl.awaitsUntil = since, until
		cl.blocked = false
		p.retryBy(until)
		return true
	}
	return false
}

// endWait notes the placement of a task. If it has not waited in vain, the next one may wait in full.
func (cl *Class) endWait(now int64) {
	if now < cl.awaitsUntil {
		cl.awaitsSince, cl.awaitsUntil = 0, 0
	}
}

// patienceFor returns how long a class may wait for an agent, 0 if that has no room.
func (cl *Class) patienceFor(a *agent) int64 {
	a = a.in(cl.role)
	f, _ := cl.wouldReject(a)
	offersOnlyPart := f.isCapacity() && cl.usable(a, a.unused()).covers(cl.need)
	switch {
	case f == byStarts:
		return startPatience
	case f == byOffer, offersOnlyPart:
		return offerPatience
	}
	return 0
}

// retryBy schedules another pass.
func (p *Placer) retryBy(at int64) {
	if p.retryAt == 0 || at < p.retryAt {
		p.retryAt = at
	}
}
