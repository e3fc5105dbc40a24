package placement

import (
	"slices"
)

// NeedsLostAgent reports whether a class fits no agent that can take tasks, but may fit another. The cluster has had a
// number of agents, and any of them that is unknown now may fit.
func (p *Placer) NeedsLostAgent(cl *Class, agents int) bool {
	known, mayFit := 0, false
	note := func(a *agent) {
		known++
		mayFit = mayFit || a.isOfUnknownSize() || cl.fitsIdle(a)
	}
	for _, a := range p.all {
		if a.registered && a.active && cl.fitsIdle(a) {
			return false
		}
		note(a)
	}
	for _, m := range p.missing {
		if p.agents[m.id] == nil {
			note(m.agent)
		}
	}
	return mayFit || known < agents
}

// IsDisplaced reports whether a launched task that placement has not counted for a while would now break a limit or
// apart on its agent. Its replacements, which are launched, do not count.
func (p *Placer) IsDisplaced(t Task, replacements []Task) bool {
	rec, cl := t.Record(), t.Class()
	a := agent{id: rec.Agent, host: rec.Host, placer: p}
	if known := p.agents[rec.Agent]; known != nil {
		a.attributes = slices.Clone(known.attributes)
	}
	for name, value := range rec.PlacedOn { // its update comes before anything that describes the agent
		a.attributes = append(a.attributes, Attribute{name, value})
	}
	p.resolveAffinity(cl)
	for _, l := range cl.limits {
		value, ok := a.value(l.attribute)
		others := cl.siblings.countsBy(p, l.attribute)[value]
		for _, r := range replacements {
			if v, _ := p.agents[r.Record().Agent].value(l.attribute); v == value {
				others--
			}
		}
		if ok && others >= l.maxTasks {
			return true
		}
	}
	return cl.violatesApart(&a)
}

// AwaitReport keeps pinned tasks off the agents whose allocation the known tasks do not explain, until a time by which
// Mesos has reported any strays there. It reports whether there are such agents.
func (p *Placer) AwaitReport(until int64) (isWaiting bool) {
	const unknownTask = ""
	for _, a := range p.all {
		if a.allocation.hasExcess {
			p.AddStray(a.id, unknownTask)
			p.strays[a.id][unknownTask] = until
			isWaiting = true
		}
	}
	return isWaiting
}

// missingFor is how long an agent that the master has lost is expected back, in ms. Mesos does not say whether an agent
// without tasks is unreachable or gone.
const missingFor = 15 * 60_000

// missingAgent is an agent without tasks that the master has lost.
type missingAgent struct {
	*agent
	since int64 // Unix ms
}

// noteMissing remembers an agent that has been dropped.
func (p *Placer) noteMissing(a *agent) {
	p.expireMissing()
	if wasListed := a.total != (Amounts{}); wasListed && len(a.reservations()) == 0 {
		a.active = false
		p.missing = append(p.missing, missingAgent{a, p.now})
	}
}

func (p *Placer) expireMissing() {
	for len(p.missing) > 0 && p.now >= p.missing[0].since+missingFor {
		p.missing = p.missing[1:]
	}
}

// withMissingAgents returns all agents, followed by those that are expected back.
func (p *Placer) withMissingAgents() []*agent {
	p.expireMissing()
	all := slices.Clip(p.sortedAgents())
	for _, m := range p.missing {
		if hasReturned := len(p.agentsOn(m.host)) > 0; !hasReturned {
			all = append(all, m.agent)
		}
	}
	return all
}
