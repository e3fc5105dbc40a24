package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
)

// decommissionedTTL is how long the hold of a decommissioned machine outlasts the machine, in ms. Until then its agent
// could return with the same ID.
const decommissionedTTL = 7 * 24 * 3600_000

// endsWhenGone reports whether a machine has a hold that ends once it has long had no agent.
func endsWhenGone(s hold.State) bool { return s.Has(hold.Decommission) || s.Has(hold.Maintenance) }

// pruneGoneHosts ends the holds of machines that will not return: decommissioned ones that were replaced or have long
// been gone, and ones that never came back from maintenance. The caller must settle.
func (h *holds) pruneGoneHosts() {
	const expired = "its hold has expired, since the machine has had no agent for a week"
	for _, host := range sortedKeys(h.byHost) {
		m := h.byHost[host]
		if !endsWhenGone(m.state) {
			continue
		}
		agent := h.placer.AgentOn(host)
		hasAgent := h.census.known[agent] != nil
		if hasAgent {
			h.retire(m, agent, "another agent has taken its place")
		}
		switch isGone := !hasAgent && h.census.known[m.state.Agent] == nil; {
		case !isGone && m.rec.GoneAt != 0:
			h.edit(m).GoneAt = 0
		case isGone && m.rec.GoneAt == 0:
			h.edit(m).GoneAt = h.now
		case isGone && m.rec.GoneAt+decommissionedTTL <= h.now && h.noExpiryUntil <= h.now:
			h.retire(m, "", expired)
			h.endHolds(m, expired, isMaintenance)
		}
	}
}

// retire ends the decommission of a machine, unless that is for successor, the agent that its host has now. The holds
// that led up to the decommission were for the old machine too, and a successor joins its areas anew.
func (h *holds) retire(m *hostHold, successor, reason string) {
	var ended []hold.Hold
	for i, each := range m.state.Holds {
		if each.Request.Kind == hold.Decommission && each.Turn.Agent != successor {
			ended = m.state.Holds[:i+1]
		}
	}
	if ended == nil {
		return
	}
	m.endReason = reason
	for _, turn := range slices.Clone(m.rec.Turns) {
		r := h.requestOf(m, turn)
		if r == nil || r.rec.Kind == hold.Maintenance {
			continue
		}
		joinsAnew := turn.Area != "" && hold.TakesNewcomers(r.rec)
		isEarlier := slices.ContainsFunc(ended, func(each hold.Hold) bool {
			return each.Turn.Area == turn.Area && each.Turn.Number == turn.Number
		})
		if joinsAnew || isEarlier {
			h.dropTurn(m, r)
		}
	}
}
