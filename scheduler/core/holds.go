package core

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// decommissionedTTL is how long the hold of a decommissioned machine outlasts the machine, in ms. Until then its agent
// could return with the same ID.
const decommissionedTTL = 7 * 24 * 3600_000

// hold keeps new tasks off machines. A drain also moves the running ones away.
func (h *holds) hold(op HoldAgents, actor string) (Result, *Error) {
	for _, host := range op.Hosts {
		if h.placer.AgentOn(host) == "" {
			return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("Mesos has no agent on %s", host)}
		}
	}
	template := &record.Hold{Drain: op.Drain || op.Decommission, Decommission: op.Decommission, Reason: op.Reason,
		By: actor, At: h.now,
		Until: op.Until, Patience: op.DrainTimeout, Unchecked: op.Unchecked}
	if op.Batch > 0 {
		template.List, template.Batch, template.Waits = h.nextID(), uint32(op.Batch), true
		if op.Until != 0 {
			template.Lasts, template.Until = op.Until-h.now, 0 // per machine, counted from the start of its batch
		}
	}
	hosts, areas := op.Hosts, op.Areas
	if op.Decommission { // only the current machines: their successors may be used
		for _, area := range areas {
			hosts = append(slices.Clip(hosts), h.hostsIn(area)...)
		}
		areas = nil
	}
	n, keepHolds := len(hosts), h.keepsHolds(op)
	h.holdHosts(template, hosts, keepHolds)
	for _, area := range areas {
		n += h.holdArea(area, template, keepHolds)
	}
	return Result{Changed: true, Count: n}, nil
}

// holdHosts applies a copy of template to each host, which must have an agent. See keepsHolds for keepHolds.
func (h *holds) holdHosts(template *record.Hold, hosts []string, keepHolds bool) {
	if len(hosts) == 0 {
		return
	}
	isUsersDrain := template.Drain && !template.Decommission && !template.Planned
	var fresh []string // machines that were not in this state yet
	for _, host := range hosts {
		own := template
		if isUsersDrain {
			own = drainOver(template, h.userHoldOf(host), keepHolds)
		}
		if isFresh := h.holdHost(own, host); isFresh {
			fresh = append(fresh, host)
		}
	}
	switch {
	case template.Waits:
		h.advanceBatches()
	case len(fresh) > 0:
		h.start(fresh)
	}
}

// holdHost applies a copy of template to a host, and reports whether the hold has yet to start. A machine that is
// already being drained does not wait for its batch again.
func (h *holds) holdHost(template *record.Hold, host string) (isFresh bool) {
	m := h.byHost[host]
	if m == nil {
		m = &hostHold{entry: entryOf(&record.Hold{Host: host})}
		h.byHost[host] = m
	}
	before := h.edit(m)
	requested := proto.CloneOf(template)
	requested.Host, requested.Agent = host, h.placer.AgentOn(host)
	if requested.List == "" && occupiesBatch(before) { // the next machine must not take its place yet
		requested.List, requested.Batch = before.List, before.Batch
		h.exemptHost(before.Area, host) // it has had its turn
	}
	if before.Planned && !requested.Drain {
		suspendFreeze(before, requested)
		return false
	}
	m.rec = requested
	if requested.Drain && followsWindow(before) {
		m.rec.Deadline = before.Deadline
	}
	repeated := isRepeatedHold(template, before)
	if template.Waits && before.Drain && !before.Waits {
		m.rec.Waits, m.rec.DrainedAt, m.rec.Deadline = false, before.DrainedAt, before.Deadline
		if !repeated && template.Patience == 0 && before.Patience != 0 { // the deadline remains a user's
			m.rec.Patience = max(before.Deadline-h.now, 1)
		}
		h.setDeadlines(m, template)
	}
	if repeated {
		inheritHold(m.rec, before)
	}
	isFresh = !repeated || before.Waits
	if !isFresh {
		m.rec.DrainedAt = before.DrainedAt
		h.setDeadlines(m, template)
	}
	h.apply(m)
	if before.Drain && !requested.Drain {
		h.abandonDrain(m)
	}
	return isFresh
}

// isRepeatedHold reports whether a request is for the state that a user has already put the machine in.
func isRepeatedHold(template, before *record.Hold) bool {
	return before.By != "" && !before.Planned && !template.Planned && template.Drain == before.Drain &&
		template.Decommission == before.Decommission
}

// inheritHold copies the fields that a repeated request leaves unset from the previous hold.
func inheritHold(rec, before *record.Hold) {
	rec.Reason, rec.Area = cmp.Or(rec.Reason, before.Reason), cmp.Or(rec.Area, before.Area)
	rec.Unchecked = rec.Unchecked || before.Unchecked
	if rec.Until == 0 && rec.Lasts == 0 {
		rec.Until, rec.Lasts = before.Until, before.Lasts
	}
	if rec.Patience == 0 {
		rec.Patience, rec.Deadline = before.Patience, before.Deadline
	}
}

// setDeadlines sets a hold's expiry and drain deadline from the durations in template, if it has any.
func (h *holds) setDeadlines(m *hostHold, template *record.Hold) {
	if template.Patience != 0 {
		m.rec.Deadline = h.now + template.Patience
	}
	if template.Lasts != 0 {
		m.rec.Until = h.now + template.Lasts
	}
}

// start puts the holds of hosts into effect, emits their events and starts draining.
func (h *holds) start(hosts []string) {
	hosted := h.tasksByHost(hosts)
	for _, host := range hosts {
		m := h.byHost[host]
		rec := h.edit(m)
		h.setDeadlines(m, rec)
		h.apply(m)
		h.offers.dismiss(h.placer.DismissOn(host))
		event := "agent.frozen"
		if rec.Drain {
			event = "agent.draining"
		}
		h.emit(&record.Event{Type: event, Agent: rec.Agent, Host: host, Actor: rec.By, Message: rec.Reason})
		h.markDraining(m, hosted[host])
		h.drain(m)
	}
}

// edit returns the record of a held machine for modification.
func (h *holds) edit(m *hostHold) *record.Hold {
	return change(&h.ledger, &m.entry, proto.CloneOf, func(m *record.Hold) string { return record.HoldKey(m.Host) })
}

// apply applies a hold to placement, and sets its timers.
func (h *holds) apply(m *hostHold) {
	rec := m.rec
	h.placer.Hold(rec.Host, BarReason(rec))
	h.placer.SetLastResort(rec.Host, rec.Waits)
	h.placer.SetRetired(rec.Host, rec.Decommission)
	h.services.setUncheckedDrain(rec.Host, rec.Unchecked)
	if !rec.Drain || rec.Waits {
		h.placer.SetDrainStage(rec.Host, placement.NotDraining)
	} else if rec.DrainedAt != 0 {
		h.placer.SetDrainStage(rec.Host, placement.Evacuated)
	} else if !h.placer.IsDraining(rec.Host) {
		h.placer.SetDrainStage(rec.Host, placement.Draining)
	}
	for _, at := range []int64{h.expiryOf(rec), rec.Deadline, rec.Suspended.GetUntil()} {
		if at > h.now {
			h.armHoldTimer(at)
		}
	}
	if rec.Drain && !rec.Waits && rec.DrainedAt == 0 {
		h.armHoldTimer(h.now + drainInterval)
	}
}

// armHoldTimer sets a timer for holds.handleTimer, unless an earlier one is set.
func (s *state) armHoldTimer(at int64) {
	if s.holdsDue == 0 || at < s.holdsDue {
		s.holdsDue = at
		s.timers.add(timer{at: at, kind: timerHold})
	}
}

// HoldReason describes why a machine gets no new tasks.
func HoldReason(rec *record.Hold) string {
	verb := "frozen"
	switch {
	case rec.Decommission:
		verb = "decommissioned"
	case rec.Drain:
		verb = "drained"
	}
	reason := verb + " by " + rec.By
	if rec.Reason != "" {
		reason += ": " + rec.Reason
	}
	return reason
}

// release ends the holds that users have requested. A drain for a maintenance continues, and a freeze that a user's
// drain has suspended applies again.
func (h *holds) release(op ReleaseAgents, _ string) (Result, *Error) {
	for _, host := range op.Hosts {
		if m := h.byHost[host]; m != nil && m.rec.Planned && m.rec.Suspended == nil {
			return Result{}, conflict("%s is %s: take it out of Mesos's maintenance schedule", host, HoldReason(m.rec))
		}
	}
	hosts, released := slices.Clone(op.Hosts), map[string]bool{}
	for _, area := range op.Areas {
		hosts = append(hosts, h.releaseArea(area)...)
	}
	for _, host := range hosts {
		m := h.byHost[host]
		if m == nil || UserHold(m.rec) == nil || released[host] {
			continue
		}
		released[host] = true
		h.exemptHost(UserHold(m.rec).Area, host)
		if m.rec.Planned {
			rec := h.edit(m)
			rec.Suspended = rec.Suspended.Suspended
		} else {
			h.end(m, "")
		}
	}
	if len(op.Areas) == 0 {
		h.exemptFromFreezes(released)
	}
	n := len(released)
	if n > 0 {
		h.reopenMachines()
	}
	h.advanceBatches()
	return Result{Changed: n > 0 || len(op.Areas) > 0, Count: n}, nil
}

// end forgets a hold, so that the machine gets new tasks, unless it has suspended another hold.
func (h *holds) end(m *hostHold, reason string) {
	rec := m.rec
	if rec.Planned {
		h.armHoldTimer(h.now) // a batch may advance
	}
	if s := rec.Suspended; s != nil && (s.Until == 0 || h.now < s.Until) {
		h.restoreSuspended(m)
		return
	}
	delete(h.byHost, rec.Host)
	h.edit(m)
	m.gone, h.endedAt = true, h.now
	h.placer.Hold(rec.Host, "")
	h.placer.SetLastResort(rec.Host, false)
	h.placer.SetRetired(rec.Host, false)
	h.services.setUncheckedDrain(rec.Host, false)
	h.placer.SetDrainStage(rec.Host, placement.NotDraining)
	h.emit(&record.Event{Type: "agent.activated", Agent: rec.Agent, Host: rec.Host, Message: reason})
	h.cancelMoves(m)
}

// reopenMachines uses the capacity of machines whose holds have ended, unless the hold of an area now applies to them.
func (h *holds) reopenMachines() {
	if len(h.areas) > 0 {
		h.holdNewcomers(h.placer.Agents())
	}
	h.services.rebalanceAll()
}

// handleTimer ends the holds that have expired, and continues drains.
func (h *holds) handleTimer() {
	if h.holdsDue == 0 || h.now < h.holdsDue {
		return // another timer replaced this one
	}
	h.holdsDue = 0
	held := len(h.byHost)
	for _, host := range slices.Sorted(maps.Keys(h.byHost)) {
		m := h.byHost[host]
		if end := h.expiryOf(m.rec); end != 0 && end <= h.now {
			h.exemptHost(m.rec.Area, host) // the hold of an area that is drained in batches outlasts it
			h.end(m, "the time limit of its freeze or drain has passed")
			continue
		}
		h.dropExpiredFreeze(m)
		h.apply(m)
		h.drain(m)
	}
	if len(h.byHost) < held {
		h.reopenMachines()
	}
	h.advanceBatches()
}

// resume continues the holds that were loaded.
func (h *holds) resume() {
	hosts := slices.Sorted(maps.Keys(h.byHost))
	hosted := h.tasksByHost(hosts)
	for _, host := range hosts {
		h.apply(h.byHost[host])
		h.markDraining(h.byHost[host], hosted[host])
	}
	if len(hosts) > 0 {
		h.armHoldTimer(h.now)
	}
}
