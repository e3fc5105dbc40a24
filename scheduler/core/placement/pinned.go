package placement

import (
	"maps"
	"slices"
)

// A task of a per-agent service is pinned to one agent. The pinned tasks of a class share a lane, which indexes them by
// agent, so that a pass visits only those that are new or whose agents have fresh offers.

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
	byAgent map[string]Task
	untried []string        // agents to try in the next pass
	retries map[string]bool // agents to try at retryAt
	retryAt int64
	cursor  int // see PreemptionWindow
}

// addPin indexes a task that is about to join a lane.
func (p *Placer) addPin(l *lane, t Task) {
	if l.pins == nil {
		l.pins = &pins{byAgent: map[string]Task{}, retries: map[string]bool{}}
	}
	if len(l.tasks) > 2*l.n { // they leave in any order, and the first may wait forever
		l.tasks = slices.DeleteFunc(l.tasks, func(t Task) bool { return !t.Placement().queued })
	}
	agent := t.Record().Pin
	l.pins.byAgent[agent], l.pins.untried = t, append(l.pins.untried, agent)
	p.WantsOffers = true // the agent's offers may have been declined
}

// placePinned calls place for each task of a lane that fits on its agent.
func (p *Placer) placePinned(l *lane, place func(Task, *agent, *Executor)) {
	pins := l.pins
	p.collectUntried(pins)
	p.prepareRules(l.class)
	for ; len(pins.untried) > 0; pins.untried = pins.untried[1:] {
		t, a := pins.byAgent[pins.untried[0]], p.agents[pins.untried[0]]
		if t == nil || a == nil || len(a.offers) == 0 {
			continue
		}
		if p.Defer != nil && p.Defer(t) {
			break
		}
		if p.OnSearch != nil {
			p.OnSearch(t)
		}
		switch p.rejectsPinned(l.class, a) {
		case fits:
			place(t, a, nil)
		case byStray, byLimit, byShare, byNear, byApart, byActive:
			pins.retries[a.id] = true
		}
	}
	if len(pins.retries) > 0 && (p.retryAt == 0 || pins.retryAt < p.retryAt) {
		p.retryAt = pins.retryAt
	}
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

// expireStrays forgets the strays whose end was never reported.
func (p *Placer) expireStrays() {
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

// FitsOnlyWithout reports whether a pinned task that has been pending for waited ms lacks something that old has.
func (p *Placer) FitsOnlyWithout(t, old Task, waited int64) bool {
	cl, a := t.Class(), p.agents[t.Record().Pin]
	if a == nil || a.id != old.Record().Agent {
		return false
	}
	p.prepareRules(cl)
	switch f := p.rejectsPinned(cl, a); {
	case f == fits, f == byStarts, f == byStray, f == byActive, f == byOffer && waited < offerWait:
		return false
	}
	return cl.fitsInPlaceOf(old, *p.forPinned(a))
}

// PreemptionWindow returns some queued tasks of a pinned task's lane. Repeated calls return all of them in turn.
func (p *Placer) PreemptionWindow(first Task) (tasks []Task) {
	l := p.lanes[keyOf(first)]
	for i := 0; i < len(l.tasks) && len(tasks) < preemptionWindow; i++ {
		l.pins.cursor = (l.pins.cursor + 1) % len(l.tasks)
		if t := l.tasks[l.pins.cursor]; t.Placement().queued {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

// PreemptPinned is like Preempt, for the agent of a pinned task.
func (p *Placer) PreemptPinned(t Task, mayEnd func(Task, []Task) bool) *Preemption {
	cl, a := t.Class(), p.agents[t.Record().Pin]
	p.prepareRules(cl)
	if f := p.rejectsPinned(cl, a); f < byCPUs || f > byFreeGPUs || a.claim != nil {
		return nil
	}
	free := a.free
	if len(a.offers) == 0 {
		free = a.unused()
	} else if a.nports < cl.ports {
		return nil
	}
	victims := a.smallestSet(cl, t.Record().Priority, free, mayEnd)
	if len(victims) == 0 {
		return nil
	}
	set := &Preemption{Agent: a.id, Host: a.host}
	for _, r := range victims {
		set.Tasks = append(set.Tasks, r.task)
	}
	return set
}
