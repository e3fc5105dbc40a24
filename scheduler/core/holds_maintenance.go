package core

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Mesos announces maintenance: a window of time for a machine. Core drains the machine an hour before it
// begins, and activates it when the window is over or was cancelled. The window follows the wall clock.

const (
	maintenanceLeadTime = 3600_000
	// minDrainTime is how long tasks have to leave a machine, even if its maintenance begins now.
	minDrainTime = 5 * 60_000
	// inverseRefuseSeconds is the delay after which Mesos repeats an inverse offer.
	inverseRefuseSeconds = 60
)

// handleAgentList updates the holds after a new list of agents.
func (h *holds) handleAgentList() {
	h.pruneGoneHosts()
	h.settleMachines()
	agents := h.placer.Agents()
	for i := range agents {
		a := &agents[i]
		h.holdNewcomer(a.Host, a.Attributes)
		if h.placer.IsListed(a.ID) { // the window of any other is unknown, or outdated
			h.applyMaintenance(a.Host, a.Maintenance)
		}
	}
	h.settle()
	if h.awaitsList {
		h.awaitsList = false
		h.armHoldTimer(h.now)
	}
}

// applyMaintenance gives a machine a hold for its maintenance while that is near. The caller must settle.
func (h *holds) applyMaintenance(host string, w placement.Window) {
	m := h.byHost[host]
	isNear := w.From != 0 && w.From-maintenanceLeadTime <= h.wall()
	isOver := w.Until != 0 && w.Until <= h.wall()
	if !isNear || isOver {
		h.endHolds(m, "its maintenance is over, or was postponed", isMaintenance)
		return
	}
	all := h.effective(m).Holds
	if i := slices.IndexFunc(all, isMaintenance); i >= 0 {
		h.followMaintenance(m, all[i], w)
		return
	}
	template := &record.HoldRequest{
		Kind: hold.Maintenance, By: hold.ByMesos, At: h.now, Until: w.Until, Reason: maintenanceReason(w),
	}
	r := h.addRequest(template, host, "")
	m = h.addTurn(r, host, h.placer.AgentOn(host))
	h.editTurn(m, r.rec).Deadline = h.windowDeadline(w, 0)
}

func isMaintenance(h hold.Hold) bool { return !h.IsUsers() }

// windowDeadline returns the deadline of a drain for a window. current is its deadline so far, or 0.
func (h *holds) windowDeadline(w placement.Window, current int64) int64 {
	notBefore := h.now + minDrainTime
	if current != 0 {
		notBefore = min(notBefore, current)
	}
	return max(w.From+h.behind, notBefore)
}

// followMaintenance moves the deadline and the end of a hold with its window.
func (h *holds) followMaintenance(m *hostHold, planned hold.Hold, w placement.Window) {
	if planned.Request.Reason == maintenanceReason(w) && planned.Request.Until == w.Until {
		return
	}
	rec := h.editRequest(h.requestOf(m, planned.Turn))
	rec.Until = w.Until
	rec.Reason = maintenanceReason(w)
	h.editTurn(m, rec).Deadline = h.windowDeadline(w, planned.Turn.Deadline)
}

func maintenanceReason(w placement.Window) string {
	return "maintenance is planned from " + time.UnixMilli(w.From).UTC().Format("2006-01-02 15:04 UTC")
}

// expiryOf returns when a hold expires, in step time; 0 means never.
func (h *holds) expiryOf(each hold.Hold) int64 {
	if isMaintenance(each) && each.Expiry() != 0 {
		return each.Expiry() + h.behind
	}
	return each.Expiry()
}

// handleInverseOffers accepts the inverse offers of machines that will be empty when their maintenance begins, and
// declines the others.
func (h *holds) handleInverseOffers(e InverseOffers) {
	accept, decline := RespondInverse{Accept: true, RefuseSeconds: inverseRefuseSeconds},
		RespondInverse{RefuseSeconds: inverseRefuseSeconds}
	for _, o := range e.Offers {
		host := h.placer.HostOf(o.Agent)
		if host != "" { // otherwise the next list of agents has it
			h.applyMaintenance(host, o.Maintenance)
			h.settleMachines()
		}
		resp := &accept
		if o.Maintenance.From <= h.wall() || h.isDrainStuck(host) {
			resp = &decline
		}
		resp.Offers = append(resp.Offers, o.ID)
	}
	h.advanceBatches()
	for _, resp := range []RespondInverse{accept, decline} {
		if len(resp.Offers) > 0 {
			h.call(resp)
		}
	}
}

// isDrainStuck reports whether the replacement of a task on a machine fits nowhere.
func (h *holds) isDrainStuck(host string) bool {
	m := h.byHost[host]
	if m == nil {
		return false
	}
	if m.rec.Awaits != "" && m.state.Deadline == 0 {
		return true
	}
	for _, t := range m.remaining {
		if t.live() && t.run == nil && !t.isPinned() {
			next := t.job.slot(t.rec.Instance).onVersion(t.class.version())
			if next != nil && next != t && !next.launched() &&
				h.placer.FitsNowhere(next.Class(), h.now-next.rec.CreatedAt) {
				return true
			}
		}
	}
	return false
}
