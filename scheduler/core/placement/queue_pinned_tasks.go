package placement

import (
	"maps"
	"slices"
)

// The tasks of per-agent services, and those with a reservation, are pinned to one agent. The pinned tasks of a class
// share a lane, which indexes them by agent, so that a pass visits only those that are new or have fresh offers.

const (
	// pinRetryInterval is how often to retry pinned tasks whose obstacle may go away without a fresh offer, in ms.
	pinRetryInterval = 1000
	// strayWait is how long pinned tasks wait for a stray after the last update about it, in ms.
	strayWait = 60_000
	// preemptionWindow is how many pinned tasks of a lane are considered for preemption at a time.
	preemptionWindow = 200
)

// pins are the queued tasks of a lane of pinned tasks.
type pins struct {
	byAgent map[string][]Task // oldest first
	agentOf map[Task]string
	untried []string        // agents to try in the next pass
	retries map[string]bool // agents to try at retryAt
	retryAt int64
	cursor  int // see PreemptionWindow
}

// pinFor returns the only agent that a task may run on, or "".
func (p *Placer) pinFor(t Task) string {
	if t.Class().isReserved() {
		return p.Reserver.AgentOf(t)
	}
	return t.Record().Pin
}

// PinOf returns the agent that a task is queued for, or "".
func (p *Placer) PinOf(t Task) string {
	if state := t.Placement(); !state.queued || !state.pinned {
		return ""
	}
	return p.lanes[keyOf(t)].pins.agentOf[t]
}

// Repin moves a queued task to another lane if its reservation has come, gone or moved.
func (p *Placer) Repin(t Task) {
	if age := p.Age(t); age != 0 && p.PinOf(t) != p.pinFor(t) {
		p.Dequeue(t)
		p.Enqueue(t)
		p.KeepAge(t, age)
	}
}

// addPin indexes a task that is about to join a lane.
func (p *Placer) addPin(l *lane, t Task, agent string) {
	if l.pins == nil {
		l.pins = &pins{byAgent: map[string][]Task{}, agentOf: map[Task]string{}, retries: map[string]bool{}}
	}
	if len(l.tasks) > 2*l.n { // they leave in any order, and the first may wait forever
		l.tasks = slices.DeleteFunc(l.tasks, func(t Task) bool { return !l.has(t) })
	}
	l.pins.byAgent[agent], l.pins.agentOf[t] = append(l.pins.byAgent[agent], t), agent
	l.pins.untried = append(l.pins.untried, agent)
	p.WantsOffers = true // the agent's offers may have been declined
}

func (pins *pins) remove(t Task) {
	agent := pins.agentOf[t]
	delete(pins.agentOf, t)
	switch all := pins.byAgent[agent]; {
	case len(all) == 1:
		delete(pins.byAgent, agent)
	case all[0] == t:
		pins.byAgent[agent] = all[1:]
	default:
		i := slices.Index(all, t)
		pins.byAgent[agent] = slices.Delete(all, i, i+1)
	}
}

// pinnedClass returns the class of a queued, pinned task, ready for the filters, and its agent, which may be nil.
func (p *Placer) pinnedClass(t Task) (*Class, *agent) {
	cl, pin := t.Class(), p.PinOf(t)
	cl.priority = t.Record().Priority
	p.Visits++
	if !cl.isReserved() {
		p.prepareRules(cl)
		return cl, p.agents[pin]
	}
	d := p.Reserver.DemandOf(t)
	if d.Agent != pin {
		d.Wait = WaitsForTurn // until Repin
	}
	return cl.boundTo(p.agents[pin], d), p.agents[pin]
}

// placePinned calls place for each task of a lane that fits on its agent.
func (p *Placer) placePinned(l *lane, place placeFunc) {
	pins := l.pins
	p.collectUntried(pins)
	for tried := make(map[*agent]bool); len(pins.untried) > 0; pins.untried = pins.untried[1:] {
		a := p.agents[pins.untried[0]]
		if a != nil && len(a.offers) > 0 && !tried[a] && !p.placeOn(a, l, place) {
			break
		}
		tried[a] = true
	}
	if len(pins.retries) > 0 && (p.retryAt == 0 || pins.retryAt < p.retryAt) {
		p.retryAt = pins.retryAt
	}
}

// placeOn tries the tasks of a lane that are pinned to an agent. It returns false if the lane is deferred.
func (p *Placer) placeOn(a *agent, l *lane, place placeFunc) bool {
	tasks := l.pins.byAgent[a.id]
	if !l.class.isService { // runs share one reservation
		tasks = tasks[:min(len(tasks), 1)]
	}
	for _, t := range slices.Clone(tasks) {
		if p.Defer != nil && p.Defer(t) {
			return false
		}
		if p.OnSearch != nil {
			p.OnSearch(t)
		}
		cl, _ := p.pinnedClass(t)
		switch f := p.rejectsPinned(cl, a); {
		case f == fits && cl.mayLaunch() && place(l, t, cl, a, nil):
		case f == fits, f == byWait, f == byStray, f == byActive, byLimit <= f && f <= byApart && f != byFixedPort:
			l.pins.retries[a.id] = true
		}
	}
	return true
}

// collectUntried adds the agents with fresh offers, and the retries that are due.
func (p *Placer) collectUntried(pins *pins) {
	for _, a := range p.fresh {
		if pins.byAgent[a.id] != nil {
			pins.untried = append(pins.untried, a.id)
		}
	}
	if pins.retryAt <= p.now {
		pins.untried = append(pins.untried, slices.Sorted(maps.Keys(pins.retries))...)
		pins.retryAt = p.now + pinRetryInterval
		clear(pins.retries)
	}
}

// rejectsPinned returns the first filter that keeps a pinned task off its agent, which may be nil or have no offers.
func (p *Placer) rejectsPinned(cl *Class, a *agent) filter {
	if cl.binding != nil && cl.binding.Wait != "" {
		return byWait
	}
	if a == nil || !a.registered {
		return byActive
	}
	for _, until := range p.strays[a.id] {
		if until > p.now {
			return byStray
		}
	}
	f, _ := cl.wouldReject(p.forPinned(a))
	return f
}

// forPinned returns an agent as pinned tasks see it, perhaps as a copy. Holds and maintenance do not bar them before
// the machine is evacuated, since its other tasks still need them.
func (p *Placer) forPinned(a *agent) *agent {
	if a.barred == BarredNot || p.drains[a.host] == Evacuated {
		return a
	}
	open := *a
	open.barred = a.mesosBarred
	if open.barred == BarredMaintenance {
		open.barred = BarredNot
	}
	return &open
}

// AddStray keeps pinned tasks off an agent while it runs a task that was given up, which may be their predecessor.
func (p *Placer) AddStray(agent, task string) {
	if p.strays[agent] == nil {
		p.strays[agent] = map[string]int64{}
	}
	p.strays[agent][task] = p.now + strayWait
}

// RemoveStray records that a stray has ended.
func (p *Placer) RemoveStray(agent, task string) {
	if p.strays[agent][task] != 0 {
		delete(p.strays[agent], task)
		p.WantsOffers = true // the agent's offers may have been declined meanwhile
	}
}

// ExpireStrays forgets the strays whose end was never reported.
func (p *Placer) ExpireStrays() {
	for agent, tasks := range p.strays {
		for task, until := range tasks {
			if until <= p.now {
				p.RemoveStray(agent, task)
			}
		}
		if len(tasks) == 0 {
			delete(p.strays, agent)
		}
	}
}

// LacksRoom reports whether a pinned task that has been pending for waited ms needs something that a task may have.
func (p *Placer) LacksRoom(t Task, waited int64) bool {
	f := p.rejectsPinned(p.pinnedClass(t))
	return f != fits && f != byStarts && f != byStray && f != byActive && (f != byOffer || waited >= offerWait)
}

// PreemptionWindow returns some queued tasks of a pinned task's lane. Repeated calls return all of them in turn.
func (p *Placer) PreemptionWindow(first Task) (tasks []Task) {
	l := p.lanes[keyOf(first)]
	if !l.class.isService {
		return []Task{first}
	}
	for i := 0; i < len(l.tasks) && len(tasks) < preemptionWindow; i++ {
		l.pins.cursor = (l.pins.cursor + 1) % len(l.tasks)
		if t := l.tasks[l.pins.cursor]; l.has(t) {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

// PreemptPinned is like Preempt, for the agent of a pinned task.
func (p *Placer) PreemptPinned(t Task, mayEnd func(Task, []Task) bool) *Preemption {
	cl, a := p.pinnedClass(t)
	if a == nil {
		return nil
	}
	a = a.in(cl.role).forPreemption()
	f := p.rejectsPinned(cl, a)
	if f.isRivalry() {
		a = cl.withoutRivals(a, cl.priority)
		f = p.rejectsPinned(cl, a)
	}
	needsVictims := f.isCapacity() || f == byPorts || f.hasRoom() && a.cleared != nil
	if !needsVictims || a.isPreempted() || a.claim != nil && cl.isClaimedByOther(a) ||
		cl.keeperOn(a) != nil {
		return nil
	}
	return a.preemption(cl, cl.roomOn(a, a.available()), mayEnd)
}
