package core

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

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

// byMesos is the actor that holds machines for planned maintenance.
const byMesos = "Mesos"

// handleAgentList updates the holds after a new list of agents.
func (h *holds) handleAgentList() {
	agents := h.placer.Agents()
	h.holdNewcomers(agents)
	for i := range agents {
		if a := &agents[i]; h.placer.IsListed(a.ID) { // the window of any other is unknown, or outdated
			h.applyMaintenance(a.Host, a.Maintenance)
		}
	}
	h.pruneGoneHosts()
}

// applyMaintenance drains a machine before its maintenance. That suspends a user's hold under which tasks would stay.
// A user's drain continues, and gets the window's deadline unless it has its own.
func (h *holds) applyMaintenance(host string, w placement.Window) {
	m := h.byHost[host]
	tasksStay := m != nil && (!m.rec.Drain || m.rec.Waits)
	mayDrain := m == nil || tasksStay
	switch soon := w.From != 0 && w.From-maintenanceLeadTime <= h.wall() && (w.Until == 0 || h.wall() < w.Until); {
	case m != nil && m.rec.Planned && !soon:
		h.end(m, "its maintenance is over, or was postponed")
	case soon && mayDrain:
		planned := &record.Hold{Drain: true, Planned: true, By: byMesos, At: h.now, Until: w.Until,
			Deadline: h.windowDeadline(w, 0), Reason: maintenanceReason(w)}
		if tasksStay {
			planned.Suspended = m.rec
		}
		h.holdHosts(planned, []string{host}, false)
	case m != nil && m.rec.Planned && (m.rec.Reason != maintenanceReason(w) || m.rec.Until != w.Until):
		h.followMaintenance(m, w)
	case m != nil && !m.rec.Planned && followsWindow(m.rec):
		deadline := int64(0)
		if soon {
			deadline = h.windowDeadline(w, m.rec.Deadline)
		}
		if deadline != m.rec.Deadline {
			h.edit(m).Deadline = deadline
			h.apply(m)
		}
	}
}

// followsWindow reports whether a hold is a drain in progress whose deadline, if any, is that of a maintenance.
func followsWindow(rec *record.Hold) bool { return rec.Drain && !rec.Waits && rec.Patience == 0 }

// windowDeadline returns the deadline of a drain for a window. current is its deadline so far, or 0.
func (h *holds) windowDeadline(w placement.Window, current int64) int64 {
	notBefore := h.now + minDrainTime
	if current != 0 {
		notBefore = min(notBefore, current)
	}
	return max(w.From+h.behind, notBefore)
}

// followMaintenance moves the deadline and the end of a drain with its window.
func (h *holds) followMaintenance(m *hostHold, w placement.Window) {
	rec := h.edit(m)
	rec.Deadline = h.windowDeadline(w, rec.Deadline)
	rec.Until = w.Until
	rec.Reason = maintenanceReason(w)
	h.apply(m)
}

// UserHold returns the hold that a user has requested for a machine, or nil. It is the machine's hold, which may be
// nil, or the one that a drain for a maintenance has suspended.
func UserHold(rec *record.Hold) *record.Hold {
	if rec.GetPlanned() {
		return rec.Suspended
	}
	return rec
}

// suspendFreeze makes a freeze apply after the drain for a maintenance, which it must not end.
func suspendFreeze(planned, freeze *record.Hold) {
	if before := planned.Suspended; before != nil && isRepeatedHold(freeze, before) {
		inheritHold(freeze, before)
	}
	planned.Suspended = freeze
}

// restoreSuspended replaces a drain with the hold that it has suspended.
func (h *holds) restoreSuspended(m *hostHold) {
	m.rec = proto.CloneOf(h.edit(m).Suspended)
	h.apply(m)
	h.abandonDrain(m)
	if !m.rec.Waits {
		h.start([]string{m.rec.Host})
	}
}

func maintenanceReason(w placement.Window) string {
	return "maintenance is planned from " + time.UnixMilli(w.From).UTC().Format("2006-01-02 15:04 UTC")
}

// expiryOf returns when a hold expires, in step time; 0 means never.
func (h *holds) expiryOf(rec *record.Hold) int64 {
	if rec.Planned && rec.Until != 0 {
		return rec.Until + h.behind
	}
	return rec.Until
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
		}
		resp := &accept
		if o.Maintenance.From <= h.wall() || h.isDrainStuck(host) {
			resp = &decline
		}
		resp.Offers = append(resp.Offers, o.ID)
	}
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
	if m.rec.Awaits != "" && m.rec.Deadline == 0 {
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

// pruneGoneHosts ends the holds of machines that will not return: decommissioned ones that were replaced or have long
// been gone, and ones that never came back from maintenance.
func (h *holds) pruneGoneHosts() {
	for _, host := range slices.Sorted(maps.Keys(h.byHost)) {
		m := h.byHost[host]
		if !m.rec.Decommission && !m.rec.Planned {
			continue
		}
		agent := h.placer.AgentOn(host)
		switch gone := h.census.known[m.rec.Agent] == nil; {
		case agent != "" && agent != m.rec.Agent && h.census.known[agent] != nil && m.rec.Decommission:
			h.end(m, "another agent has taken its place")
		case !gone && m.rec.GoneAt != 0:
			h.edit(m).GoneAt = 0
		case gone && m.rec.GoneAt == 0:
			h.edit(m).GoneAt = h.now
		case gone && m.rec.GoneAt+decommissionedTTL <= h.now && h.noExpiryUntil <= h.now:
			h.end(m, "its hold has expired, since the machine has had no agent for a week")
		}
	}
}
