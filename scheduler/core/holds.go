package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A machine has a set of holds, from which package hold derives its state. Each input first adds and ends holds
// (holds_records.go), and then calls settle, which acts on the difference between the old state and the new one.

// holdIndex has the records of holds, and indexes that keep a request from visiting machines that it does not select.
type holdIndex struct {
	byHost   map[string]*hostHold
	requests map[string]*holdRequest   // by key
	areas    map[string][]*holdRequest // by area, oldest first
	batches  map[string]*drainBatch    // by ID

	unsettled  map[string]*hostHold // machines whose holds have changed since their states were applied, by host
	draining   map[string]*hostHold // those in the phase Draining, by host
	expiryDue  int64                // no hold expires before then, in step time; 0 if none does
	awaitsList bool                 // some drain ends with the next list of agents
	endedAt    int64                // when the last hold or drain of a machine ended, Unix ms
}

func newHoldIndex() holdIndex {
	return holdIndex{
		byHost:    map[string]*hostHold{},
		requests:  map[string]*holdRequest{},
		areas:     map[string][]*holdRequest{},
		batches:   map[string]*drainBatch{},
		unsettled: map[string]*hostHold{},
		draining:  map[string]*hostHold{},
	}
}

// hostHold is a machine that a request selects.
type hostHold struct {
	entry[*record.HeldMachine]
	state     hold.State // as last applied
	endReason string     // for the event, if the last change of its holds makes it active
	remaining []*task    // tasks to drain, some of which may have ended
	vacatedAt int64      // when the last of them had left, while the drain waits for a list of agents; Unix ms
}

// settle applies the changes of holds, and continues the batches.
func (h *holds) settle() {
	h.settleMachines()
	h.advanceBatches()
}

func (h *holds) settleMachines() {
	hasReopened := false
	for _, host := range sortedKeys(h.unsettled) {
		m := h.unsettled[host]
		delete(h.unsettled, host)
		before := m.state
		h.transition(m)
		hasEnded := before.Phase != hold.Active && m.state.Phase == hold.Active
		isUnbarred := before.Bar != nil && m.state.Bar == nil
		hasReopened = hasReopened || hasEnded || isUnbarred
	}
	if hasReopened {
		h.services.rebalanceAll()
	}
}

// transition brings a machine into the state that its holds now give it.
func (h *holds) transition(m *hostHold) {
	before, after := m.state, h.effective(m)
	beginsDrain := after.MovesTasks() && (!before.MovesTasks() || after.Kind() > before.Kind())
	endsDrain := before.MovesTasks() && !after.MovesTasks()
	h.resetProgress(m, after, beginsDrain)
	h.apply(m)
	switch host := m.rec.Host; {
	case beginsDrain:
		h.announce(m, "agent.draining")
		h.markDraining(m)
		h.drain(m)
	case after.Phase == hold.Frozen && before.Phase != hold.Frozen:
		h.announce(m, "agent.frozen")
	case after.Phase == hold.Active && before.Phase != hold.Active:
		h.endedAt = h.now
		h.emit(&record.Event{Type: "agent.activated", Agent: before.Agent, Host: host, Message: m.endReason})
	case after.Bar != nil && before.Bar == nil: // it is frozen while it waits for its turn
		h.offers.dismiss(h.placer.DismissOn(host))
	}
	if endsDrain {
		h.abandonDrain(m)
	}
	if len(m.rec.Turns) == 0 {
		delete(h.byHost, m.rec.Host)
		m.gone = true
	}
}

// resetProgress clears the parts of a machine's record that do not belong to its next state.
func (h *holds) resetProgress(m *hostHold, next hold.State, beginsDrain bool) {
	rec := h.edit(m)
	if beginsDrain || !next.MovesTasks() {
		rec.DrainedAt = 0
	}
	if next.Phase != m.state.Phase {
		rec.Awaits = ""
	}
	if !next.IsHeldByUser() {
		rec.KeptBatch = ""
	}
	if !endsWhenGone(next) {
		rec.GoneAt = 0
	}
}

// announce emits the event of a state that keeps new tasks off, and ends the executors that wait for such tasks.
func (h *holds) announce(m *hostHold, event string) {
	h.offers.dismiss(h.placer.DismissOn(m.rec.Host))
	lead := m.state.Lead
	h.emit(&record.Event{Type: event, Agent: m.state.Agent, Host: m.rec.Host, Actor: lead.By, Message: lead.Reason})
}

// effective returns the state that follows from a machine's records, which may not have been applied yet. m may be nil.
func (h *holds) effective(m *hostHold) hold.State {
	if m == nil {
		return hold.State{}
	}
	return hold.Effective(m.rec, func(key string) *record.HoldRequest {
		if r := h.requests[key]; r != nil {
			return r.rec
		}
		return nil
	})
}

// reindex derives a machine's state from its records, and updates the indexes.
func (h *holds) reindex(m *hostHold) {
	before := m.state
	m.state = h.effective(m)
	h.indexBatches(m, before)
	if m.state.Phase == hold.Draining {
		h.draining[m.rec.Host] = m
	} else {
		delete(h.draining, m.rec.Host)
	}
}

// apply applies a machine's state to placement, and sets its timers.
func (h *holds) apply(m *hostHold) {
	h.reindex(m)
	host, s := m.rec.Host, m.state
	h.placer.Hold(host, s.BarReason())
	h.placer.SetLastResort(host, s.Phase == hold.Waiting)
	h.placer.SetRetired(host, s.Kind() == hold.Decommission)
	h.services.setUncheckedDrain(host, s.Unchecked)
	switch {
	case !s.MovesTasks():
		h.placer.SetDrainStage(host, placement.NotDraining)
	case s.Phase == hold.Drained:
		h.placer.SetDrainStage(host, placement.Evacuated)
	case !h.placer.IsDraining(host):
		h.placer.SetDrainStage(host, placement.Draining)
	}
	for _, each := range s.Holds {
		h.noteExpiry(h.expiryOf(each))
	}
	h.armDrainTimer(m)
}

// armHoldTimer sets a timer for holds.handleTimer, unless an earlier one is set.
func (s *state) armHoldTimer(at int64) {
	if s.holdsDue == 0 || at < s.holdsDue {
		s.holdsDue = at
		s.timers.add(timer{at: at, kind: timerHold})
	}
}

// noteExpiry has handleTimer look for expired holds at a time, unless that is 0.
func (h *holds) noteExpiry(at int64) {
	if at != 0 {
		h.expiryDue = min(cmp.Or(h.expiryDue, at), at)
		h.armHoldTimer(at)
	}
}

// handleTimer ends the holds that have expired, and continues drains.
func (h *holds) handleTimer() {
	if h.holdsDue == 0 || h.now < h.holdsDue {
		return // another timer replaced this one
	}
	h.holdsDue = 0
	if h.expiryDue != 0 && h.expiryDue <= h.now {
		h.endExpired()
		h.settleMachines()
	}
	h.noteExpiry(h.expiryDue)
	for _, host := range sortedKeys(h.draining) {
		m := h.draining[host]
		h.armDrainTimer(m)
		h.drain(m)
	}
	h.advanceBatches()
}

// endExpired ends the holds whose time limits have passed, and notes the next expiry.
func (h *holds) endExpired() {
	const reason = "the time limit of its freeze or drain has passed"
	h.expiryDue = 0
	hasPassed := func(at int64) bool {
		if at > h.now {
			h.noteExpiry(at)
		}
		return at != 0 && at <= h.now
	}
	for _, area := range sortedKeys(h.areas) {
		for _, r := range slices.Clone(h.areas[area]) {
			if hasPassed(r.rec.Until) {
				h.endAreaRequest(r, reason)
			}
		}
	}
	for _, host := range sortedKeys(h.byHost) {
		h.endHolds(h.byHost[host], reason, func(each hold.Hold) bool { return hasPassed(h.expiryOf(each)) })
	}
}

// resume continues the holds that were loaded.
func (h *holds) resume() {
	for _, area := range sortedKeys(h.areas) {
		slices.SortFunc(h.areas[area], func(a, b *holdRequest) int { return cmp.Compare(a.rec.Number, b.rec.Number) })
		for _, r := range h.areas[area] {
			h.noteExpiry(r.rec.Until)
		}
	}
	for _, host := range sortedKeys(h.byHost) {
		m := h.byHost[host]
		h.linkAreas(m)
		h.apply(m)
		h.markDraining(m)
	}
	if len(h.byHost) > 0 {
		h.armHoldTimer(h.now)
	}
}
