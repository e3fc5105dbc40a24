package placement

import (
	"iter"
	"maps"
	"slices"
)

// AgentIDs returns the IDs of all agents, sorted.
func (p *Placer) AgentIDs() []string { return slices.Sorted(maps.Keys(p.agents)) }

// Residents yields the live tasks that were launched on an agent. None may end meanwhile.
func (p *Placer) Residents(agent string) iter.Seq[Task] {
	return func(yield func(Task) bool) {
		if a := p.agents[agent]; a != nil {
			for i := range a.residents {
				if !yield(a.residents[i].task) {
					return
				}
			}
		}
	}
}

// allocation compares the memory that Mesos has allocated to our roles on an agent with that of the known tasks.
type allocation struct {
	released         Amounts // by tasks that ended since the last list, which the next one may still count
	unexplainedSince int64   // Unix ms; 0 if the known tasks explained the last list
	hasExcess        bool    // the last list had more than the known tasks use
}

// compareAllocated checks an agent's entry in the master's list. A master that hides the role shows no allocation at
// all, which rules out nothing.
func (a *agent) compareAllocated(memory, now int64) {
	excess := memory > a.used.Memory+a.allocation.released.Memory && a.lingering == 0
	hidden := memory == 0 && a.tasks > 0 && a.allocation.released.Memory == 0
	a.allocation.released = Amounts{}
	a.allocation.hasExcess = excess
	switch {
	case !a.active || !excess && !hidden:
		a.allocation.unexplainedSince = 0
	case a.allocation.unexplainedSince == 0:
		a.allocation.unexplainedSince = now
	}
}

// MayHaveStrays reports whether the known tasks have not explained some agent's allocation in any list since a time.
func (p *Placer) MayHaveStrays(since int64) bool {
	return slices.ContainsFunc(p.all, func(a *agent) bool {
		return a.listed && a.allocation.unexplainedSince != 0 && a.allocation.unexplainedSince <= since
	})
}
