package core

import (
	"cmp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// An area is all machines whose agents have the same value of an attribute: rack=r1. A machine gets a turn for each of
// its areas' requests as soon as core hears of its agent, and keeps it while the agent is away.

// InArea reports whether an agent is in an area.
func InArea(a *placement.Status, area string) bool {
	attribute, value, isArea := strings.Cut(area, "=")
	got, ok := a.Value(attribute)
	return isArea && ok && got == value
}

// holdAreas adds a copy of template to the requests of each area.
func (h *holds) holdAreas(template *record.HoldRequest, areas []string) {
	if len(areas) == 0 {
		return
	}
	agents := h.placer.Agents()
	for _, area := range areas {
		earlier := h.requestsFor("", area)
		r := h.addRequest(template, "", area)
		for i := range agents {
			if a := &agents[i]; InArea(a, area) && r.members[a.Host] == nil {
				h.addTurn(r, a.Host, h.placer.AgentOn(a.Host))
			}
		}
		for _, each := range earlier {
			if hold.Repeats(template, each.rec) {
				h.replaceAreaRequest(each, r)
			}
		}
		if len(r.members) == 0 && !hold.TakesNewcomers(r.rec) {
			h.deleteRequest(r)
		}
	}
}

// replaceAreaRequest ends a request that another repeats. That one also gets its machines whose agents are away.
func (h *holds) replaceAreaRequest(old, next *holdRequest) {
	for _, host := range sortedKeys(old.members) {
		turns := old.members[host].rec.Turns
		turn := turns[indexOfTurn(turns, old.rec)]
		if next.members[host] == nil && turn.State != record.TurnState_TURN_STATE_ENDED {
			h.addTurn(next, host, turn.Agent)
		}
	}
	h.endAreaRequest(old, "")
}

// endAreaRequest deletes the request of an area, and the turns of its machines.
func (h *holds) endAreaRequest(r *holdRequest, reason string) {
	for _, host := range sortedKeys(r.members) {
		m := r.members[host]
		m.endReason = reason
		h.dropTurn(m, r)
	}
	if !r.gone {
		h.deleteRequest(r)
	}
}

// handleOffers holds the machines that join a held area with an offer, which may come before the list of agents.
func (h *holds) handleOffers(offers []placement.Offer) {
	for i := range offers {
		h.holdNewcomer(offers[i].Host, offers[i].Attributes)
	}
	if len(h.unsettled) > 0 {
		h.settle()
	}
}

// holdNewcomer applies the requests of a machine's areas that it has no turn for.
func (h *holds) holdNewcomer(host string, attributes placement.Attributes) {
	if len(h.areas) == 0 {
		return
	}
	var missing []*holdRequest
	collect := func(attribute, value string) {
		for _, r := range h.areas[attribute+"="+value] {
			hasExpired := r.rec.Until != 0 && r.rec.Until <= h.now // the timer follows the step's inputs
			if r.members[host] == nil && hold.TakesNewcomers(r.rec) && !hasExpired && !slices.Contains(missing, r) {
				missing = append(missing, r)
			}
		}
	}
	collect("host", host)
	collect("hostname", host)
	for _, a := range attributes {
		collect(a.Name, a.Value)
	}
	slices.SortStableFunc(missing, func(a, b *holdRequest) int { return cmp.Compare(a.rec.At, b.rec.At) })
	for _, r := range missing {
		h.addTurn(r, host, h.placer.AgentOn(host))
	}
}
