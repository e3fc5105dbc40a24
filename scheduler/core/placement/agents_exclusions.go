package placement

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Barred is the reason why an agent gets no new tasks.
type Barred uint8

// If there are several reasons, the highest one counts.
const (
	// BarredNot: the agent gets tasks.
	BarredNot Barred = iota
	// BarredRegion: the agent is in another region than the masters. It gets only tasks
	// of jobs with a constraint, limit or spread on region or zone.
	BarredRegion
	// BarredMaintenance: the machine is in maintenance, or will be soon.
	BarredMaintenance
	// BarredGPUs: the master reserves the agent for frameworks that use GPUs.
	BarredGPUs
	// BarredDeactivated: an operator drained or deactivated the agent.
	BarredDeactivated
	// BarredHeld: a user froze the machine, or drains it. Status.Held has the reason.
	BarredHeld
)

// noContact is why an inactive agent gets no tasks.
const noContact = "disconnected from the Mesos master"

func (b Barred) String() string {
	switch b {
	case BarredRegion:
		return "in another region than the Mesos masters: only jobs with a constraint on region go there"
	case BarredMaintenance:
		return "scheduled for maintenance in Mesos"
	case BarredGPUs:
		return "has GPUs, and Mesos reserves it for frameworks that use them"
	case BarredDeactivated:
		return "drained or deactivated in Mesos, until REACTIVATE_AGENT"
	case BarredHeld:
		return "frozen or drained: `perigee agent list` says why"
	}
	return ""
}

var barredBy = [...]filter{
	BarredRegion:      byRegion,
	BarredMaintenance: byMaintenance,
	BarredGPUs:        byGPUs,
	BarredDeactivated: byDeactivated,
	BarredHeld:        byHeld,
}

// updateBarred updates whether an agent is barred, from the master's list and the agent's offers.
func (a *agent) updateBarred() {
	if a.listedBarred == BarredDeactivated && len(a.offers) > 0 {
		a.listedBarred = BarredNot // it was reactivated after the list
	}
	a.barred = a.listedBarred
	if a.barred == BarredGPUs && a.since > 0 {
		a.barred = BarredNot // the master offers it anyway
	}
	for i := range a.offers {
		a.barred = max(a.barred, a.offers[i].Barred)
		a.maintenance = a.offers[i].Maintenance
	}
	a.mesosBarred = a.barred
	if a.held != "" {
		a.barred = BarredHeld
	}
}

// Hold keeps new tasks off a machine, given its host name and the reason. An empty reason ends the hold.
func (p *Placer) Hold(host, reason string) {
	p.held[host] = reason
	if reason == "" {
		delete(p.held, host)
	}
	for _, a := range p.agentsOn(host) {
		a.held = reason
		a.updateBarred()
		if reason == "" {
			p.Recheck(a.id)
		}
	}
}

// HoldReason returns the reason for a user's hold on a machine, "" if there is none.
func (p *Placer) HoldReason(host string) string { return p.held[host] }

// Attribute returns the value of an attribute of a task's agent, "" if the agent has none or is not
// known.
func (p *Placer) Attribute(t *record.Task, name string) string {
	value, _ := p.valueOf(t, name)
	return value
}

// AgentOn returns the id of the agent on a machine, "" if there is none. If the agent was set up anew,
// the master lists only the new one.
func (p *Placer) AgentOn(host string) (id string) {
	listed := false
	for _, a := range p.agentsOn(host) {
		if a.listed || !listed {
			id, listed = a.id, a.listed
		}
	}
	return id
}

// HostOf returns the host name of an agent, "" if it is not known.
func (p *Placer) HostOf(agent string) string {
	if a := p.agents[agent]; a != nil {
		return a.host
	}
	return ""
}

// URLOf returns the URL of an agent's API, or "".
func (p *Placer) URLOf(agent string) string {
	if a := p.agents[agent]; a != nil {
		return a.url
	}
	return ""
}

// SetLastResort makes a machine the last choice for new tasks, because it is about to be drained.
func (p *Placer) SetLastResort(host string, lastResort bool) {
	if p.lastResort[host] == lastResort {
		return
	}
	p.lastResort[host] = lastResort
	if !lastResort {
		delete(p.lastResort, host)
	}
	for _, a := range p.agentsOn(host) {
		a.lastResort = lastResort
	}
}

// isBarredFrom reports whether an agent is barred for the tasks of a class.
func (cl *Class) isBarredFrom(a *agent) bool {
	if cl.binding != nil && cl.binding.IsOneOff {
		return a.mesosBarred == BarredDeactivated
	}
	return a.barred != BarredNot && (a.barred != BarredRegion || !cl.leavesRegion)
}

// choosesRegion reports whether the spec itself refers to regions or zones.
func (cl *Class) choosesRegion() bool {
	isRegional := func(attribute string) bool { return attribute == "region" || attribute == "zone" }
	for _, con := range slices.Concat(cl.constraints.all, cl.shares.all, cl.prefers.all) {
		if isRegional(con.Name()) {
			return true
		}
	}
	for _, l := range cl.limits {
		if isRegional(l.attribute) {
			return true
		}
	}
	return slices.ContainsFunc(cl.spread, isRegional)
}
