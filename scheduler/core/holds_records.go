package core

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// holdRequest is a stored request for one host or one area.
type holdRequest struct {
	entry[*record.HoldRequest]
	members map[string]*hostHold // of an area: the machines that have a turn for it, even an ended one, by host
}

// load installs a request or a machine. resume links them.
func (h *holds) load(m Record) {
	switch m := m.(type) {
	case *record.HoldRequest:
		h.indexRequest(m)
	case *record.HeldMachine:
		h.byHost[m.Host] = &hostHold{entry: entryOf(m)}
	}
}

func (h *holds) indexRequest(rec *record.HoldRequest) *holdRequest {
	r := &holdRequest{entry: entryOf(rec)}
	h.requests[record.HoldRequestKey(rec.Host, rec.Area, rec.Number)] = r
	if rec.Area != "" {
		r.members = map[string]*hostHold{}
		h.areas[rec.Area] = append(h.areas[rec.Area], r)
	}
	return r
}

// linkAreas makes a loaded machine a member of its areas' requests.
func (h *holds) linkAreas(m *hostHold) {
	for _, turn := range m.rec.Turns {
		if r := h.requestOf(m, turn); r != nil && turn.Area != "" {
			r.members[m.rec.Host] = m
		}
	}
}

func (h *holds) requestOf(m *hostHold, turn *record.HoldTurn) *holdRequest {
	return h.requests[record.HoldRequestKey(m.rec.Host, turn.Area, turn.Number)]
}

// requestsFor returns the requests for an area or, if area is "", those that name a host. The oldest is the first.
func (h *holds) requestsFor(host, area string) (all []*holdRequest) {
	if area != "" {
		return slices.Clone(h.areas[area])
	}
	m := h.byHost[host]
	for _, each := range h.effective(m).Holds {
		if each.Request.Area == "" {
			all = append(all, h.requestOf(m, each.Turn))
		}
	}
	return all
}

// addRequest stores a copy of template for a host or an area. It applies to no machine yet: see addTurn.
func (h *holds) addRequest(template *record.HoldRequest, host, area string) *holdRequest {
	rec := proto.CloneOf(template)
	rec.Host, rec.Area = host, area
	for _, earlier := range h.requestsFor(host, area) {
		rec.Number = earlier.rec.Number
	}
	rec.Number++
	r := h.indexRequest(rec)
	create(&h.ledger, &r.entry, record.HoldRequestKey(host, area, rec.Number))
	h.noteExpiry(rec.Until)
	return r
}

func (h *holds) editRequest(r *holdRequest) *record.HoldRequest {
	return change(&h.ledger, &r.entry, proto.CloneOf, func(r *record.HoldRequest) string {
		return record.HoldRequestKey(r.Host, r.Area, r.Number)
	})
}

func (h *holds) deleteRequest(r *holdRequest) {
	rec := h.editRequest(r)
	r.gone = true
	delete(h.requests, record.HoldRequestKey(rec.Host, rec.Area, rec.Number))
	if rec.Area == "" {
		return
	}
	h.areas[rec.Area] = slices.DeleteFunc(h.areas[rec.Area], func(other *holdRequest) bool { return other == r })
	if len(h.areas[rec.Area]) == 0 {
		delete(h.areas, rec.Area)
	}
}

// edit returns the record of a machine for modification.
func (h *holds) edit(m *hostHold) *record.HeldMachine {
	return change(&h.ledger, &m.entry, proto.CloneOf, func(m *record.HeldMachine) string {
		return record.HeldMachineKey(m.Host)
	})
}

// editTurn returns a machine's turn for a request, for modification. The caller must settle.
func (h *holds) editTurn(m *hostHold, r *record.HoldRequest) *record.HoldTurn {
	h.unsettled[m.rec.Host] = m
	turns := h.edit(m).Turns
	return turns[indexOfTurn(turns, r)]
}

func indexOfTurn(turns []*record.HoldTurn, r *record.HoldRequest) int {
	return slices.IndexFunc(turns, func(t *record.HoldTurn) bool { return t.Area == r.Area && t.Number == r.Number })
}

// addTurn applies a request to a machine. One that is already being drained does not wait for its turn in a batch.
func (h *holds) addTurn(r *holdRequest, host, agent string) *hostHold {
	m := h.byHost[host]
	if m == nil {
		m = &hostHold{entry: entryOf(&record.HeldMachine{Host: host})}
		h.byHost[host] = m
	}
	if r.rec.Area != "" {
		r.members[host] = m
	}
	h.unsettled[host] = m
	rec := h.edit(m)
	rec.Turns = append(rec.Turns, hold.NewTurn(r.rec, agent))
	if r.rec.BatchId == "" || m.state.MovesTasks() {
		h.startTurn(m, r.rec)
	}
	return m
}

// startTurn puts a request into effect on a machine. Its deadline and its duration count from now.
func (h *holds) startTurn(m *hostHold, r *record.HoldRequest) {
	turn := h.editTurn(m, r)
	turn.State = record.TurnState_TURN_STATE_STARTED
	if r.DrainTimeout != 0 {
		turn.Deadline = h.now + r.DrainTimeout
	}
	if r.Duration != 0 {
		turn.Until = h.now + r.Duration
	}
}

// endHolds ends the holds of a machine that match, and reports whether there were any. m may be nil.
func (h *holds) endHolds(m *hostHold, reason string, matches func(hold.Hold) bool) (hasEnded bool) {
	for _, each := range h.effective(m).Holds {
		if !matches(each) {
			continue
		}
		hasEnded = true
		m.endReason = reason
		if each.Request.Area != "" && hold.TakesNewcomers(each.Request) { // without a turn, it would join again
			h.editTurn(m, each.Request).State = record.TurnState_TURN_STATE_ENDED
		} else {
			h.dropTurn(m, h.requestOf(m, each.Turn))
		}
	}
	return hasEnded
}

// dropTurn removes a machine's turn for a request, and deletes the request if it can apply to no other machine.
func (h *holds) dropTurn(m *hostHold, r *holdRequest) {
	h.unsettled[m.rec.Host] = m
	rec := h.edit(m)
	i := indexOfTurn(rec.Turns, r.rec)
	rec.Turns = slices.Delete(rec.Turns, i, i+1)
	delete(r.members, rec.Host)
	awaitsNewcomers := r.rec.Area != "" && hold.TakesNewcomers(r.rec)
	if len(r.members) == 0 && !awaitsNewcomers {
		h.deleteRequest(r)
	}
}

// shiftExpiries shifts the times of holds. Planned maintenance follows the wall clock, but tasks still get time to
// move.
func (h *holds) shiftExpiries(offset func(createdAt int64) int64) {
	for _, host := range sortedKeys(h.byHost) {
		m := h.byHost[host]
		for _, each := range h.effective(m).Holds {
			h.shiftTurn(m, each, offset(each.Request.At))
		}
	}
	for _, key := range sortedKeys(h.requests) {
		r := h.requests[key]
		d := offset(r.rec.At)
		isTimed := r.rec.Until != 0 || r.rec.Duration != 0 || r.rec.DrainTimeout != 0 || r.rec.Kind == hold.Maintenance
		if d == 0 || !isTimed {
			continue
		}
		rec := h.editRequest(r)
		rec.At += d
		if rec.Until != 0 && rec.Kind != hold.Maintenance {
			rec.Until += d
		}
	}
	for _, host := range sortedKeys(h.byHost) {
		h.reindex(h.byHost[host])
	}
}

func (h *holds) shiftTurn(m *hostHold, of hold.Hold, d int64) {
	hasTimes := of.Turn.Deadline != 0 || of.Turn.Until != 0
	if d == 0 || !hasTimes {
		return
	}
	turns := h.edit(m).Turns
	turn := turns[indexOfTurn(turns, of.Request)]
	if !of.IsUsers() {
		turn.Deadline = max(turn.Deadline, h.now+minDrainTime)
		return
	}
	for _, at := range []*int64{&turn.Until, &turn.Deadline} {
		if *at != 0 {
			*at += d
		}
	}
}
