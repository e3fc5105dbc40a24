package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

const (
	// maxNamedAgents is how many agents the summary for pinned tasks names.
	maxNamedAgents = 3
	// maxExplainedPins is how many pinned tasks of a lane get an explanation of their own.
	maxExplainedPins = 100
)

// queuedPins yields the queued tasks of a lane of pinned tasks, oldest first.
func (l *lane) queuedPins(yield func(Task) bool) {
	for _, t := range l.tasks {
		if l.has(t) && !yield(t) {
			return
		}
	}
}

// explainPins is Explain for a lane of pinned tasks. It names the agents that have waited longest.
func (p *Placer) explainPins(l *lane) api.PendingReason {
	var parts []string
	for t := range l.queuedPins {
		if len(parts) == maxNamedAgents {
			parts = append(parts, fmt.Sprintf("and %d more", l.n-maxNamedAgents))
			break
		}
		parts = append(parts, p.ExplainPinned(t))
		if !l.class.isService {
			return api.PendingReason{Deploy: l.class.Deploy, Agents: 1, Summary: parts[0]}
		}
	}
	return api.PendingReason{Deploy: l.class.Deploy, Agents: l.n, Summary: strings.Join(slices.Compact(parts), "; ")}
}

// PinnedReasons returns why pinned tasks are pending, by task. It has the oldest ones of each lane.
func (p *Placer) PinnedReasons() map[string]string {
	reasons := map[string]string{}
	for _, l := range p.order {
		if !l.pinned {
			continue
		}
		limit := len(reasons) + maxExplainedPins
		for t := range l.queuedPins {
			if reasons[t.Record().Id] = p.ExplainPinned(t); len(reasons) == limit {
				break
			}
		}
	}
	return reasons
}

// ExplainPinned returns why a queued task does not start on the agent that it is pinned to.
func (p *Placer) ExplainPinned(t Task) string {
	cl, a := p.pinnedClass(t)
	reason := p.explainOn(cl, p.PinOf(t))
	if a != nil && a.claim != nil && a.claim.class == cl.origin() {
		reason += "; " + a.claim.describe()
	}
	return reason
}

func (p *Placer) explainOn(cl *Class, agent string) string {
	a, host := p.agents[agent], cmp.Or(p.HostOf(agent), "agent "+agent)
	switch f, q := p.rejectsPinned(cl, a), p.exceededQuota(cl); {
	case f == byWait:
		return cl.binding.Wait
	case f == byActive:
		return host + " is " + noContact
	case q != nil:
		return host + ": " + q.describe(cl.need)
	case f == fits:
		return cmp.Or(cl.siblings.CappedReason(), host+": "+WaitsForTurn)
	default:
		return cl.explainFilter(a, f)
	}
}

// explainFilter returns why a filter rejects one agent.
func (cl *Class) explainFilter(a *agent, f filter) string {
	if cl.binding != nil {
		return cl.explainBound(a, f)
	}
	detail := strings.Replace(cl.detail(f, cl.freeOn(a, f)), "max available is", "and the agent has", 1)
	return fmt.Sprintf("%s on %s (%s%s)", filterLabel(filterNames[f]), a.host, detail, cl.example(f, a))
}
