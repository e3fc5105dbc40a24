package placement

import (
	"slices"

	"github.com/perigee-sched/perigee/api/constraint"
)

// Regular expressions and long lists can be a thousand times as slow to match as other conditions. Their results are
// cached by agent, and each miss counts toward Placer.Visits.

// passVisits is how much matching a pass does for a team before it leaves the team's slow classes to the next.
const passVisits = 50_000

// Costs of comparing a job with an entry of near or apart.
const visitsPerPattern, namesPerVisit = 3, 8

// matchCost returns the worst case for matching a condition against one agent, in visits. It is 0 for most.
func matchCost(con constraint.Constraint, text string) int {
	const visitsPerPart, bytesPerVisit = 2, 64
	return con.PatternSize()*visitsPerPart + len(text)/bytesPerVisit
}

// agentResult is a cached result for the agent at an index of Placer.all.
type agentResult struct{ version, met uint32 }

// matchHost is metAt for conditions on host names, which agents with the same attributes do not share.
func (c *conditions) matchHost(a *agent) uint32 {
	if c.cost == 0 || a.version == 0 {
		return c.metAt(withHost{a})
	}
	c.byAgent = append(c.byAgent, make([]agentResult, max(0, a.allIndex+1-len(c.byAgent)))...)
	if c.byAgent[a.allIndex].version != a.version {
		c.byAgent[a.allIndex] = agentResult{a.version, c.match(a)}
	}
	return c.byAgent[a.allIndex].met
}

// match is metAt after a miss of a cache.
func (c *conditions) match(a *agent) uint32 {
	if c.cost > 0 {
		a.placer.Visits += c.cost
	}
	return c.metAt(withHost{a})
}

// isSlow reports whether the spec has conditions or relations that may be slow to match.
func (r *Requirements) isSlow() bool {
	return r.constraints.cost+r.prefers.cost+r.shares.cost+len(r.spec.Near)+len(r.spec.Apart) > 0
}

// MatchAgents returns whether each agent meets the constraints, by ID; nil if those are quick to match. It does the
// slow part of CountEligible outside the engine's loop.
func (r *Requirements) MatchAgents(agents []Status) map[string]bool {
	if r.constraints.cost == 0 {
		return nil
	}
	matched := make(map[string]bool, len(agents))
	for _, a := range agents {
		if !a.Unregistered {
			matched[a.ID] = r.constraints.metAt(withHost{&agent{host: a.Host, attributes: a.Attributes}}) != 0
		}
	}
	return matched
}

// WarmUp matches slow regular expressions against the agents outside the engine's loop, which then finds the results
// in their caches.
func (r *Requirements) WarmUp(agents []Status) {
	for _, con := range slices.Concat(r.constraints.all, r.prefers.all, r.shares.all) {
		for i := 0; con.IsSlow() && i < len(agents); i++ {
			matches(con, &agent{host: agents[i].Host, attributes: agents[i].Attributes})
		}
	}
}
