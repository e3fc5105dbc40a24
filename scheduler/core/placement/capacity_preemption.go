package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// A production task that fits nowhere may preempt tasks outside production, and lower-priority tasks of its own team.
// This is a strict order, so preemption has no cycles. The freed capacity is claimed for the class, so that no other
// task takes it.

// resident is a launched task on an agent. It has everything that a search needs, since reading the
// records of all tasks from all over memory would take most of the time.
type resident struct {
	task     Task
	class    *Class
	priority int32
	isVictim bool  // it is stopping to make room
	since    int64 // when it was launched
}

// Preemption is a set of victims whose end frees enough capacity for another task.
type Preemption struct {
	Agent, Host string
	Tasks       []Task // empty if idle reservations yield enough

	class     *Class
	costliest *resident
	crowding  crowding
	room      Charge // on the agent, once the victims have ended
	claimants int    // how many tasks of the class the room is for
}

// Share dedicates the freed capacity to as many of n queued tasks as fit, and returns their number. Instances of
// services prefer separate hosts, and some rules count tasks, so these get one place on each agent.
func (s *Preemption) Share(n int) int {
	cl := s.class
	countsTasks := cl.HasLimits() || cl.namesPorts() || cl.IsRebalanced() || len(cl.apart) > 0
	if cl.isService || cl.isReserved() || countsTasks {
		return s.claimants
	}
	for s.claimants < n && s.room.covers(cl.footprint().Times(int64(s.claimants+1))) {
		s.claimants++
	}
	return s.claimants
}

// addResident and removeResident maintain the list of an agent's tasks.
func (a *agent) addResident(t Task) {
	t.Placement().residentIndex = int32(len(a.residents))
	r := resident{task: t, class: t.Class(), priority: t.Record().Priority, since: t.Record().LaunchedAt}
	if len(a.residents) == 0 || r.priority < a.minPriority {
		a.minPriority = r.priority
	}
	a.nonProduction += boolDelta(false, !r.class.Production)
	a.residents = append(a.residents, r)
	if isStoppedWithoutBlame(t.Record()) {
		a.markVictim(t)
	}
}

func (a *agent) removeResident(t Task) {
	i, last := t.Placement().residentIndex, len(a.residents)-1
	a.nonProduction += boolDelta(!a.residents[i].class.Production, false)
	if a.residents[i].isVictim {
		a.handleVictimEnd()
	}
	a.residents[i] = a.residents[last]
	a.residents[i].task.Placement().residentIndex = i
	a.residents[last] = resident{}
	a.residents = a.residents[:last]
}

// outranks reports whether a task of a class may preempt another one.
func (cl *Class) outranks(priority int32, r *resident) bool {
	switch {
	case !cl.Production || r.class.family == cl.family || cl.isNear(r.class):
		return false
	case r.class.role != cl.role: // it may free only reservations that the class cannot use
		return false
	case !r.class.Production:
		return true
	}
	return r.class.Team == cl.Team && r.priority < priority && !r.class.isReserved() // it could go nowhere else
}

// isNear reports whether a class needs the tasks of another one nearby.
func (cl *Class) isNear(other *Class) bool {
	return slices.ContainsFunc(cl.near, func(r relation) bool { return new(r.key(cl.Job, false)).matches(other.Job) })
}

// covers reports whether amounts are enough for a need.
func (a Amounts) covers(need Amounts) bool {
	return a.CPUs >= need.CPUs && a.Memory >= need.Memory && a.Disk >= need.Disk && a.GPUs >= need.GPUs
}

func (c Charge) covers(need Charge) bool {
	return c.Amounts.covers(need.Amounts) && c.Ports >= need.Ports
}

// frees returns what the end of a task makes available.
func (r *resident) frees() Charge { return Charge{r.class.TaskNeed(), int64(r.class.ports)} }

// compareCost orders tasks by how much their end matters, least important first: those outside production, then
// those with a lower priority, then runs before instances, small before large, and young before old.
func (r *resident) compareCost(o *resident) int {
	number := func(b bool) int {
		if b {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(number(r.class.Production), number(o.class.Production)),
		cmp.Compare(r.priority, o.priority),
		cmp.Compare(number(r.class.isService), number(o.class.isService)),
		cmp.Compare(r.class.need.CPUs, o.class.need.CPUs),
		cmp.Compare(o.since, r.since))
}

// candidate is an agent on which preemption could free enough capacity.
type candidate struct {
	agent      *agent
	free       Charge
	minVictims int // minimum number of tasks that have to end there
	// needsProduction means that so few victims suffice only if some are in production.
	needsProduction bool
	crowding        crowding
}

// crowding counts a job's tasks in each domain of its spread that contains an agent, the largest domain first.
type crowding [api.MaxSpread]int

func (c crowding) compare(o crowding) int { return slices.Compare(c[:], o[:]) }

// crowdingOn returns the crowding of an agent, during assumeClaimsUsed. Reservations have a rule for their spread.
func (p *Placer) crowdingOn(a *agent, cl *Class) (c crowding) {
	if len(cl.spread) == 0 || cl.isReserved() {
		return c
	}
	l, loc := cl.siblings.layout, p.agentLocation(a, cl)
	for i := range cl.levels {
		c[i] = int(l.staying[loc.domains[i]])
	}
	if cl.spreadsHosts {
		c[len(cl.levels)] = l.hosts.staying[a.host]
	}
	return c
}

// compare orders candidates, the most promising first.
func (c candidate) compare(o candidate) int {
	return cmp.Or(cmp.Compare(c.minVictims, o.minVictims),
		boolDelta(o.needsProduction, c.needsProduction),
		c.crowding.compare(o.crowding))
}

// preemptTries is the number of agents that a search examines for the best set. By a rough estimate, the
// others need at least as many tasks to end.
const preemptTries = 2 * sampleSize

// residentsPerVisit is how many tasks take as long to examine as one agent.
const residentsPerVisit = 4

// Preempt returns the smallest set of victims that frees capacity for a task of a class, nil if there is none or if the
// task fits somewhere anyway. mayEnd can veto each victim; its second argument has the victims already chosen.
func (p *Placer) Preempt(cl *Class, priority int32, mayEnd func(Task, []Task) bool) *Preemption {
	set, candidates := p.cheapestSet(cl, priority, victimSearch{agents: p.all, mayEnd: mayEnd, offset: cl.preemptOffset})
	if set == nil && candidates > preemptTries {
		cl.preemptOffset += preemptTries // so that the next search tries others
	} else {
		cl.preemptOffset = 0
	}
	return set
}

// victimSearch limits a search for victims.
type victimSearch struct {
	agents []*agent
	mayEnd func(Task, []Task) bool
	offset int // how many candidates to skip
}

// cheapestSet returns the best set of victims, which may be nil, and the number of candidates.
func (p *Placer) cheapestSet(cl *Class, priority int32, search victimSearch) (*Preemption, int) {
	cl.priority = priority
	p.prepareRules(cl)
	defer p.assumeClaimsUsed(cl)()
	candidates := p.preemptionCandidates(cl, priority, search.agents, len(search.agents))
	for i := range candidates {
		candidates[i].crowding = p.crowdingOn(candidates[i].agent, cl)
	}
	slices.SortStableFunc(candidates, candidate.compare)
	var best *Preemption
	for i := range min(len(candidates), preemptTries) {
		x := candidates[(i+search.offset)%len(candidates)]
		if best != nil && x.minVictims > len(best.Tasks) {
			break
		}
		set := x.agent.preemption(cl, x.free, search.mayEnd)
		if set == nil {
			continue
		}
		set.crowding = x.crowding
		if best == nil || set.isCheaper(best) {
			best = set
		}
	}
	return best, len(candidates)
}

// preemption returns the cheapest way to make room for a class on an agent with some free amounts, or nil.
func (a *agent) preemption(cl *Class, free Charge, mayEnd func(Task, []Task) bool) *Preemption {
	set, yielded := &Preemption{Agent: a.id, Host: a.host, class: cl, claimants: 1}, a.yieldedTo(cl)
	free.Amounts = free.Amounts.Plus(yielded).Minus(cl.headroomAfterYield(a))
	set.room = free
	for _, r := range a.rivals() {
		if !mayEnd(r.task, set.Tasks) {
			return nil
		}
		set.add(r)
	}
	if (yielded != Amounts{} || a.cleared != nil) && free.covers(cl.footprint()) {
		return set
	}
	victims := a.smallestSet(cl, cl.priority, free, func(t Task, others []Task) bool {
		return mayEnd(t, append(slices.Clip(others), set.Tasks...))
	})
	if len(victims) == 0 {
		return nil
	}
	for _, r := range victims {
		set.add(r)
		set.room = set.room.Plus(r.frees())
	}
	return set
}

func (s *Preemption) add(victim *resident) {
	s.Tasks = append(s.Tasks, victim.task)
	if s.costliest == nil || victim.compareCost(s.costliest) > 0 {
		s.costliest = victim
	}
}

func (s *Preemption) isCheaper(other *Preemption) bool {
	if n := len(s.Tasks); n != len(other.Tasks) || n == 0 {
		return n < len(other.Tasks)
	}
	return cmp.Or(boolDelta(other.costliest.class.Production, s.costliest.class.Production),
		s.crowding.compare(other.crowding),
		s.costliest.compareCost(other.costliest)) < 0
}

// MayPreempt reports whether preemption could free enough capacity for a class on any agent.
func (p *Placer) MayPreempt(cl *Class, priority int32) bool {
	return len(p.preemptionCandidates(cl, priority, p.all, 1)) > 0
}

// preemptionCandidates returns about limit agents where enough tasks may end, and none if the class only waits for its
// turn.
func (p *Placer) preemptionCandidates(cl *Class, priority int32, agents []*agent, limit int) (all []candidate) {
	p.Visits += len(agents)
	for _, a := range agents {
		hasLapsedClaim := a.hasLapsedClaim()
		a = a.in(cl.role).forPreemption()
		// The offers of an agent and its tasks may add up to more than its size: a launch may have failed.
		isTooSmall := a.total.CPUs < cl.need.CPUs || a.total.Memory < cl.need.Memory
		if !a.active || a.total == (Amounts{}) || isTooSmall || a.isPreempted() {
			continue
		}
		a = cl.withoutRivals(a, priority)
		yielded := a.yieldedTo(cl)
		if len(a.residents) == 0 && yielded == (Amounts{}) && a.cleared == nil ||
			len(a.offers) > 0 && cl.missesPortInOffers(a) {
			continue
		}
		free := cl.roomOn(a, a.free)
		if len(a.offers) == 0 {
			free.Amounts = cl.usable(a, a.lastFree)
		}
		victims, needsProduction := 0, false
		if room := free.Plus(Charge{Amounts: yielded}); !room.covers(cl.footprint()) {
			if len(all) >= limit || a.nonProduction == 0 && a.minPriority >= priority {
				continue
			}
			p.Visits += len(a.residents) / residentsPerVisit
			victims = a.minVictims(cl, priority, room)
			mayTakeProduction := victims > 0 && a.nonProduction < len(a.residents) && a.minPriority < priority
			needsProduction = mayTakeProduction && a.minVictims(cl, math.MinInt32, room) != victims
		}
		if victims < 0 || cl.rulesReject(a) != fits {
			continue
		}
		if len(a.offers) > 0 && a.cleared == nil && free.covers(cl.footprint()) {
			if hasLapsedClaim { // which keeps the class from starting there
				continue
			}
			return nil
		}
		all = append(all, candidate{agent: a, free: free, minVictims: victims + len(a.rivals()),
			needsProduction: needsProduction})
	}
	return all
}

// minVictims returns a lower bound on the number of victims on an agent, -1 if even all preemptible tasks are not
// enough.
func (a *agent) minVictims(cl *Class, priority int32, free Charge) int {
	sum, largest := free, Charge{}
	var last *Class // consecutive tasks are mostly of the same class
	outranks := false
	for i := range a.residents {
		r := &a.residents[i]
		if r.class != last || r.class.Production {
			last, outranks = r.class, cl.outranks(priority, r)
		}
		if outranks {
			n := r.frees()
			sum, largest = sum.Plus(n), largest.Max(n)
		}
	}
	if !sum.covers(cl.footprint()) {
		return -1
	}
	victims := int64(0)
	for i, missing := range cl.footprint().Above(free).each() {
		if n := largest.each()[i]; missing > 0 {
			victims = max(victims, (missing+n-1)/n)
		}
	}
	return int(victims)
}

// smallestSet returns the fewest tasks of an agent whose end frees enough, preferring the least important
// ones.
func (a *agent) smallestSet(cl *Class, priority int32, free Charge, mayEnd func(Task, []Task) bool) []*resident {
	var preemptible []*resident
	sum := free
	var single *resident // enough by itself
	for i := range a.residents {
		r := &a.residents[i]
		if !cl.outranks(priority, r) {
			continue
		}
		sum = sum.Plus(r.frees())
		preemptible = append(preemptible, r)
		if free.Plus(r.frees()).covers(cl.footprint()) && (single == nil || r.compareCost(single) < 0) &&
			mayEnd(r.task, nil) {
			single = r
		}
	}
	switch {
	case single != nil:
		return []*resident{single}
	case !sum.covers(cl.footprint()):
		return nil
	}
	short := cl.footprint().Minus(free)
	slices.SortStableFunc(preemptible, func(a, b *resident) int {
		return cmp.Or(cmp.Compare(b.frees().coverage(short), a.frees().coverage(short)), a.compareCost(b))
	})
	var set []*resident
	var tasks []Task
	for _, r := range preemptible {
		if free.covers(cl.footprint()) {
			break
		}
		if mayEnd(r.task, tasks) {
			set, tasks, free = append(set, r), append(tasks, r.task), free.Plus(r.frees())
		}
	}
	if !free.covers(cl.footprint()) {
		return nil
	}
	// A later task may have made an earlier one unnecessary.
	return slices.DeleteFunc(set, func(r *resident) bool {
		if less := free.Minus(r.frees()); less.covers(cl.footprint()) {
			free = less
			return true
		}
		return false
	})
}

// coverage returns how much of the missing amounts c covers, in thousandths, summed over all resources.
func (c Charge) coverage(missing Charge) (sum int64) {
	for i, m := range missing.each() {
		if m > 0 {
			sum += min(c.each()[i], m) * 1000 / m
		}
	}
	return sum
}
