// Package hold derives the state of a machine from the requests that hold it. It is pure, so that core, the API and
// standbys agree.
//
// It reads no clock. Core decides when a request has expired and deletes it, so every stored request counts.
package hold

import (
	"cmp"
	"math"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// The kinds of requests, in ascending order of strength.
const (
	Freeze       = record.HoldKind_HOLD_KIND_FREEZE
	Maintenance  = record.HoldKind_HOLD_KIND_MAINTENANCE
	Drain        = record.HoldKind_HOLD_KIND_DRAIN
	Decommission = record.HoldKind_HOLD_KIND_DECOMMISSION
)

// Phase is what a machine's holds amount to.
type Phase uint8

// The phases of a machine.
const (
	Active   Phase = iota // nothing holds it
	Frozen                // it gets no new tasks
	Waiting               // for its turn in a batch: its tasks stay, and it gets new ones only as a last resort
	Draining              // its tasks are leaving
	Drained               // Perigee's tasks have left
)

// State is the effective state of a machine. The zero value is that of an active one. Times are in Unix ms.
type State struct {
	Phase Phase
	// Holds has all holds, oldest first.
	Holds []Hold
	// Lead is the request that explains the phase; nil if that is Active.
	Lead *record.HoldRequest
	// Bar is the request that keeps new tasks off. It is nil if the machine only waits for its turn.
	Bar *record.HoldRequest
	// Queue is the request whose batch gives a waiting machine its turn: the newest. It is nil in other phases.
	Queue *record.HoldRequest
	// Batches has the IDs of the batches in which the machine has had its turn, oldest first.
	Batches []string

	Agent     string // the machine's agent at the newest request
	Until     int64  // when the last hold expires; 0 if one of them has no expiry
	Deadline  int64  // when the remaining tasks are stopped; 0 means never
	DrainedAt int64  // 0 unless the phase is Drained
	Awaits    string // see record.HeldMachine
	Unchecked bool   // stops wait for no preflight
}

// Effective returns the state of a machine, which may be nil. request looks up a request by its key.
func Effective(m *record.HeldMachine, request func(key string) *record.HoldRequest) State {
	var all []Hold
	for _, turn := range m.GetTurns() {
		r := request(record.HoldRequestKey(m.Host, turn.Area, turn.Number))
		if r != nil && turn.State != record.TurnState_TURN_STATE_ENDED {
			all = append(all, Hold{r, turn})
		}
	}
	return combine(m, all)
}

// OfArea returns the state that an area's requests give a machine which joins it.
func OfArea(requests []*record.HoldRequest) State {
	var all []Hold
	for _, r := range requests {
		if TakesNewcomers(r) {
			all = append(all, Hold{r, NewTurn(r, "")})
		}
	}
	slices.SortFunc(all, func(a, b Hold) int { return cmp.Compare(a.Request.Number, b.Request.Number) })
	return combine(nil, all)
}

func combine(m *record.HeldMachine, all []Hold) State {
	if len(all) == 0 {
		return State{}
	}
	var started, waiting []Hold
	for _, h := range all {
		if h.Waits() {
			waiting = append(waiting, h)
		} else {
			started = append(started, h)
		}
	}
	s := State{
		Holds:     all,
		Bar:       strongest(started),
		Batches:   batchesOf(m, started),
		Agent:     all[len(all)-1].Turn.Agent,
		Until:     lastExpiry(all),
		Deadline:  deadlineOf(started),
		Awaits:    m.GetAwaits(),
		Unchecked: slices.ContainsFunc(started, func(h Hold) bool { return h.Request.Unchecked }),
	}
	s.Lead = s.Bar
	switch movesTasks := s.Bar.GetKind() > Freeze; {
	case movesTasks && m.GetDrainedAt() != 0:
		s.Phase = Drained
		s.DrainedAt = m.DrainedAt
	case movesTasks:
		s.Phase = Draining
	case len(waiting) > 0:
		s.Phase = Waiting
		s.Lead = strongest(waiting)
		s.Queue = waiting[len(waiting)-1].Request
	default:
		s.Phase = Frozen
	}
	return s
}

// strongest returns the request of the strongest kind, or nil. Among those, it prefers the one that lasts longest, then
// one with a reason, and then the newest.
func strongest(all []Hold) *record.HoldRequest {
	if len(all) == 0 {
		return nil
	}
	best := all[0]
	for _, h := range all[1:] {
		order := cmp.Or(cmp.Compare(h.Request.Kind, best.Request.Kind), compareExpiries(h.Expiry(), best.Expiry()))
		losesReason := h.Request.Reason == "" && best.Request.Reason != ""
		if order > 0 || order == 0 && !losesReason {
			best = h
		}
	}
	return best.Request
}

// compareExpiries orders expiries, of which 0 means never.
func compareExpiries(a, b int64) int {
	return cmp.Compare(cmp.Or(a, math.MaxInt64), cmp.Or(b, math.MaxInt64))
}

func lastExpiry(all []Hold) int64 {
	return slices.MaxFunc(all, func(a, b Hold) int { return compareExpiries(a.Expiry(), b.Expiry()) }).Expiry()
}

// deadlineOf returns the deadline of the newest request of a user that has one, or else that of a maintenance.
func deadlineOf(started []Hold) int64 {
	var ofUser, ofMaintenance int64
	for _, h := range started {
		if h.IsUsers() {
			ofUser = cmp.Or(h.Turn.Deadline, ofUser)
		} else {
			ofMaintenance = h.Turn.Deadline
		}
	}
	return cmp.Or(ofUser, ofMaintenance)
}

func batchesOf(m *record.HeldMachine, started []Hold) (ids []string) {
	if kept := m.GetKeptBatch(); kept != "" {
		ids = append(ids, kept)
	}
	for _, h := range started {
		if id := h.Request.BatchId; id != "" && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// Kind returns the kind of the request that explains the phase, or 0 if the machine is active.
func (s State) Kind() record.HoldKind { return s.Lead.GetKind() }

// MovesTasks reports whether the machine is being drained, or has been.
func (s State) MovesTasks() bool { return s.Phase == Draining || s.Phase == Drained }

// Has reports whether a request of a kind holds the machine, or will in its turn.
func (s State) Has(kind record.HoldKind) bool {
	return slices.ContainsFunc(s.Holds, func(h Hold) bool { return h.Request.Kind == kind })
}

// IsHeldByUser reports whether the machine has a hold that an activation can end.
func (s State) IsHeldByUser() bool { return slices.ContainsFunc(s.Holds, Hold.IsUsers) }

// BarReason describes why the machine gets no new tasks. It returns "" if it gets them.
func (s State) BarReason() string { return Describe(s.Bar) }

// Batch returns the ID of the last batch in which the machine has had its turn, or "".
func (s State) Batch() string {
	if len(s.Batches) == 0 {
		return ""
	}
	return s.Batches[len(s.Batches)-1]
}

// OccupiedBatches returns the batches toward which the machine counts. It does from its turn until its drain ends or,
// if it is decommissioned, until it is empty.
func (s State) OccupiedBatches() []string {
	if s.Kind() == Decommission && s.Phase == Drained {
		return nil
	}
	return s.Batches
}
