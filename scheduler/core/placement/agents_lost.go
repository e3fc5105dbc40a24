package placement

import "slices"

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
