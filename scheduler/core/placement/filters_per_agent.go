package placement

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// Eligibility is whether an agent should have an instance of a per-agent service. Free resources do not matter for it.
type Eligibility uint8

const (
	// Ineligible: the agent does not meet the constraints, or has been drained.
	Ineligible Eligibility = iota
	// Unsupported: the agent reports that it cannot run the task's containers, or is set aside for other jobs.
	Unsupported
	// Absent: the agent makes no offers, and may or may not return.
	Absent
	// Retained: the agent keeps an instance that it has, but gets none. It is about to leave, or has not reported yet
	// whether it runs images.
	Retained
	// Eligible: the agent gets an instance.
	Eligible
)

// DrainStage is how far the drain of a machine has come.
type DrainStage uint8

// The stages of a drain.
const (
	NotDraining DrainStage = iota
	Draining               // per-agent services still serve the machine's other tasks
	Evacuated              // all other tasks have ended
)

// SetDrainStage records the progress of a machine's drain.
func (p *Placer) SetDrainStage(host string, stage DrainStage) {
	if p.drains[host] == stage {
		return
	}
	p.drains[host], p.EligibilityChanged = stage, true
	if stage == NotDraining {
		delete(p.drains, host)
	}
}

// IsDraining reports whether a machine is being drained, or has been.
func (p *Placer) IsDraining(host string) bool { return p.drains[host] != NotDraining }

// IsEvacuated reports whether a machine takes no more pinned tasks.
func (p *Placer) IsEvacuated(host string) bool { return p.drains[host] == Evacuated }

// HasDrains reports whether any machine is being drained, or waits for that.
func (p *Placer) HasDrains() bool { return len(p.drains)+len(p.lastResort) > 0 }

// Eligibility returns the eligibility of an agent for a class.
func (p *Placer) Eligibility(cl *Class, agent string) Eligibility {
	if a := p.agents[agent]; a != nil {
		return p.eligibility(cl, a, cl.meets)
	}
	return Absent
}

func (p *Placer) eligibility(cl *Class, a *agent, meets func(*agent) bool) Eligibility {
	drain := p.drains[a.host]
	switch {
	case drain == Evacuated:
		return Ineligible
	case !a.registered: // a new leader does not even know its attributes
		return Absent
	case !meets(a), a.mesosBarred == BarredRegion && !cl.leavesRegion:
		return Ineligible
	case !a.serves(cl.role), !cl.mayUse(a.dedications) && !cl.isReservedOn(a):
		return Unsupported
	case !a.active, a.mesosBarred == BarredGPUs, a.mesosBarred == BarredDeactivated:
		return Absent
	case drain == Draining, a.mesosBarred == BarredMaintenance:
		return min(Retained, a.images.eligibility(cl.runtime))
	}
	return a.images.eligibility(cl.runtime)
}

func (i *Images) eligibility(r Runtime) Eligibility {
	switch {
	case len(r.Containerizers) == 0 && !i.DockerOnly, i.Choose(r) != "":
		return Eligible
	case slices.ContainsFunc(r.Containerizers, func(c api.Containerizer) bool { return i.Of(c) == Support{} }):
		return Retained
	}
	return Unsupported
}

// CountEligible returns the number of eligible agents. matched is the result of MatchAgents, or nil.
func (p *Placer) CountEligible(cl *Class, matched map[string]bool) (n int) {
	meets := func(a *agent) bool {
		if met, known := matched[a.id]; known {
			return met && a.hasAll(cl.levels)
		}
		return cl.meets(a)
	}
	for _, a := range p.all {
		if p.eligibility(cl, a, meets) == Eligible {
			n++
		}
	}
	return n
}

// EligibleAgents returns the IDs of the eligible agents that skip does not exclude, in the order of their host names.
func (p *Placer) EligibleAgents(cl *Class, skip func(agent string) bool) []string {
	var found []*agent
	for _, a := range p.all {
		if !skip(a.id) && p.eligibility(cl, a, cl.meets) == Eligible {
			found = append(found, a)
		}
	}
	slices.SortFunc(found, func(a, b *agent) int {
		return cmp.Or(cmp.Compare(a.host, b.host), cmp.Compare(a.id, b.id))
	})
	ids := make([]string, len(found))
	for i, a := range found {
		ids[i] = a.id
	}
	return ids
}

// TasksOn returns the live, launched tasks on a machine, in no particular order.
func (p *Placer) TasksOn(host string) (tasks []Task) {
	for _, a := range p.agentsOn(host) {
		for _, r := range a.residents {
			tasks = append(tasks, r.task)
		}
	}
	return tasks
}
