package placement

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Stop is the voluntary stop of a task before its replacement serves.
type Stop struct {
	Task  *record.Task
	Class *Class

	// Next is the class of the replacement.
	Next     *Class
	Priority int32
	Pin      string // the agent of a per-agent instance
	Demand   Demand // of an instance with a reservation
	// IsQueued means that the replacement is pending, and has found no room beside the task.
	IsQueued bool
}

// CheckStop returns why a task must keep running, or "" if its replacement could start.
// It decides for deploys, rollbacks, restarts, rebalancing, drains and plans. The caller should Keep the place on the
// returned agent, which is "" if the instance needs none.
func (p *Placer) CheckStop(s Stop) (agentID, obstacle string) {
	if s.Demand.Wait != "" {
		return "", s.Demand.Wait
	}
	s.Next.priority = s.Priority
	if s.Demand.Agent != "" {
		return "", p.reservationObstacle(s)
	}
	if q := p.quotaExceededBy(s.Next, s.Next.need.Above(s.Class.TaskNeed())); q != nil {
		return "", q.describe(s.Next.need.Above(s.Class.TaskNeed()))
	}
	defer p.assumeStopped(s)()
	own := p.agents[cmp.Or(s.Pin, s.Task.Agent)]
	if own == nil {
		own = &agent{host: s.Task.Host, placer: p}
	}
	own = p.afterStop(s, own)
	f, _ := s.Next.wouldReject(own)
	if f.hasRoom() && s.Next.losesNear(own, s.Task) {
		f = byNear
	}
	knowsPorts := len(own.offers) > 0 || len(own.totalPorts) > 0
	needsOtherPorts := s.Next.ports > len(s.Task.Ports) || s.Next.missesPortInOffers(own)
	if f.hasRoom() && !knowsPorts && needsOtherPorts {
		return "", "its new task needs other ports, and Mesos has yet to list those of " + own.host
	}
	switch {
	case f.hasRoom():
		return own.id, ""
	case s.Pin != "":
		return "", "its new task could not start: " + s.Next.explainFilter(own, f)
	}
	if a := p.otherAgentFor(s); a != nil {
		return a.id, ""
	}
	return "", "its new task could not start: " + s.Next.explainFilter(own, f) + ", and it fits on no other agent"
}

// StopObstacle is CheckStop for a caller that keeps no place.
func (p *Placer) StopObstacle(s Stop) string {
	_, obstacle := p.CheckStop(s)
	return obstacle
}

// assumeStopped prepares the rules of the replacement as if the task had ended, until undo.
func (p *Placer) assumeStopped(s Stop) (undo func()) {
	counted := s.Task
	if r := p.reservationOf(s.Task); r != nil && s.Class.isReserved() {
		p.stopping, counted = r, r.At
	}
	count := func(n int) {
		p.checksStop = n < 0
		s.Next.siblings.count(counted, n)
		p.countAwaited(s.Next, -n)
		if len(s.Next.near) > 0 { // it may be near its own job
			s.Next.siblings.placed += n
			p.countInAffinities(counted, s.Next.siblings, n)
		}
	}
	p.resolveAffinity(s.Next) // creates its indexes
	count(-1)
	p.prepareRules(s.Next)
	if len(s.Next.shares.all) > 0 {
		for t, stays := range s.Next.placed {
			if t == s.Task && stays {
				s.Next.siblings.layout.add(p.taskLocation(t, s.Next), true, -1)
			}
		}
	}
	return func() {
		p.stopping = nil
		count(1)
	}
}

// afterStop returns a copy of an agent as the replacement would find it.
func (p *Placer) afterStop(s Stop, original *agent) *agent {
	original = p.reclaimed(s.Next, original.in(s.Next.role).withoutOverlap())
	a, freed := *original, Amounts{}
	if s.Pin != "" || s.Demand.Agent != "" {
		a = *p.forPinned(original)
	}
	a.active = a.active && a.registered // the master may have lost it before it reports on the task
	if a.id == s.Task.Agent {
		a.assumePortsFree(s.Task)
	}
	if s.Demand.Agent != "" {
		return &a
	}
	if !s.IsQueued { // otherwise it preempts or holds capacity by itself
		freed = p.reclaimable(s.Next, original)
	}
	if a.total != (Amounts{}) { // the offers may have the resources of tasks whose end has yet to be reported
		a.free = a.free.Min(a.unused().Max(a.free.Minus(freed)))
		if p.keepsPlaceForOtherJob(a.id, s.Next) { // if its task has ended, the next one takes those resources again
			a.free = a.free.Min(a.unused())
		}
	}
	if a.id == s.Task.Agent {
		a.free, a.used, a.apart = a.available().Plus(freed), Amounts{}, Amounts{}
		freed, a.total, a.storage.setAside = s.Class.TaskNeed(), a.free, Amounts{}
		if s.Class.role != s.Next.role { // what it frees may be reserved for its role
			freed = Amounts{}
		}
	}
	if a.total != (Amounts{}) || a.id == s.Task.Agent { // otherwise it is unknown
		a.total = a.total.Plus(freed)
	}
	a.free = a.free.Plus(freed)
	return &a
}

// withoutOverlap returns an agent, perhaps as a copy, whose offers add up to no more than its tasks leave unused. One
// of several offers may be rescinded already, and its resources be in another. A launch on it is merely retried, but a
// stop cannot be undone.
func (a *agent) withoutOverlap() *agent {
	if len(a.offers) < 2 {
		return a
	}
	capped := *a
	capped.offers = nil // so that availablePorts counts the unused ones
	capped.nports = min(a.nports, capped.availablePorts())
	capped.offers = a.offers
	if a.total != (Amounts{}) {
		capped.free = a.free.Min(a.unused())
	}
	return &capped
}

// otherAgentFor returns another agent with room for the replacement, or nil.
func (p *Placer) otherAgentFor(s Stop) *agent {
	if s.IsQueued && !s.Next.HasLimits() {
		return nil // the stop would change nothing there
	}
	for _, a := range p.sortedAgents() {
		p.Visits++
		a = a.in(s.Next.role)
		if a.id == s.Task.Agent || len(a.offers) == 0 && (s.IsQueued || !a.registered || !a.listed) {
			continue
		}
		f, _ := s.Next.wouldReject(a.withoutOverlap())
		if f.isCapacity() || f == byClaim || f.isRivalry() && !s.IsQueued {
			f, _ = s.Next.wouldReject(p.afterStop(s, a))
		}
		if f.hasRoom() && !s.Next.losesNear(a, s.Task) {
			return a
		}
	}
	return nil
}

// reservationObstacle returns why the replacement could not start on its reservation, or "".
func (p *Placer) reservationObstacle(s Stop) string {
	d, a := s.Demand, p.agents[s.Demand.Agent]
	d.IsMet = true // so that the ports count
	cl, open := s.Next.boundTo(a, d), p.afterStop(s, a)
	if f, _ := cl.wouldReject(open); !f.hasRoom() {
		return cl.explainBound(open, f)
	}
	if obstacle := p.NewRuleObstacle(s.Class, s.Next, p.reservationOf(s.Task), d); obstacle != "" {
		return obstacle
	}
	if !s.Demand.IsMet {
		return "Mesos has yet to confirm its reservation on " + a.host
	}
	return ""
}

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
		if a.isOfUnknownSize() || cl.rulesReject(a) == fits {
			return false
		}
	}
	return true
}

// CanOverlap reports whether the rules of a class allow one more task on some agent, whatever its free resources.
func (p *Placer) CanOverlap(cl *Class, old *record.Task) bool {
	p.prepareRules(cl)
	needsItsPort := cl.NeedsPortOf(old)
	return slices.ContainsFunc(p.all, func(a *agent) bool {
		rejects := func(r *rule) bool { return r.filter != byFixedPort && r.rejects(cl, a) }
		isOpen := cl.setAsideRejects(a) == fits
		return isOpen && !(needsItsPort && a.id == old.Agent) && !slices.ContainsFunc(cl.rules, rejects)
	})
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
		if a.isOfUnknownSize() {
			return false
		}
		if f, _ := cl.wouldReject(a); f.hasRoom() && waited < offerWait {
			return false
		}
	}
	return true
}
