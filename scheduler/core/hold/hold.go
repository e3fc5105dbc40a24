package hold

import (
	"cmp"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// MaxRequests limits the requests of one kind for one host or area. Only different ones count: see Repeats.
const MaxRequests = 16

// ByMesos is the author of the requests for planned maintenance.
const ByMesos = "Mesos"

// Hold is a request as it applies to one machine.
type Hold struct {
	Request *record.HoldRequest
	Turn    *record.HoldTurn
}

// NewTurn returns the turn of a machine that a request selects. In a batch, the machine has to wait for it.
func NewTurn(r *record.HoldRequest, agent string) *record.HoldTurn {
	turn := &record.HoldTurn{Area: r.Area, Number: r.Number, Agent: agent, State: record.TurnState_TURN_STATE_STARTED}
	if r.BatchId != "" {
		turn.State = record.TurnState_TURN_STATE_WAITING
	}
	return turn
}

// Waits reports whether the machine waits for its turn.
func (h Hold) Waits() bool { return h.Turn.State == record.TurnState_TURN_STATE_WAITING }

// IsUsers reports whether a user has requested the hold.
func (h Hold) IsUsers() bool { return h.Request.Kind != Maintenance }

// Expiry returns when the hold expires, in Unix ms. It returns 0 if it does not, or if that depends on its turn.
func (h Hold) Expiry() int64 { return cmp.Or(h.Turn.Until, h.Request.Until) }

// Outlasts reports whether the hold would still apply after a request has expired, if that request's turn began now.
func (h Hold) Outlasts(r *record.HoldRequest) bool {
	expiry := r.Until
	if r.Duration != 0 {
		expiry = r.At + r.Duration
	}
	return compareExpiries(h.Expiry(), expiry) > 0
}

// TakesNewcomers reports whether an area's request applies to machines that join later. The successors of
// decommissioned machines may be used.
func TakesNewcomers(r *record.HoldRequest) bool { return r.Kind != Decommission }

// Repeats reports whether a request is the same as an earlier one for its host or area, which it therefore replaces. A
// repetition with a time limit expires later than the original; one that expires sooner is another request.
func Repeats(r, earlier *record.HoldRequest) bool {
	hasSameOrigin := r.Kind == earlier.Kind && r.By == earlier.By && r.Reason == earlier.Reason
	hasSameOptions := r.Duration == earlier.Duration && r.DrainTimeout == earlier.DrainTimeout &&
		r.BatchSize == earlier.BatchSize && r.Unchecked == earlier.Unchecked
	hasSameLimit := r.Until == earlier.Until || earlier.Until != 0 && r.Until > earlier.Until
	return hasSameOrigin && hasSameOptions && hasSameLimit
}

// Describe returns what a request does to a machine, as in "frozen by ann: bad disk". It returns "" for nil.
func Describe(r *record.HoldRequest) string {
	if r == nil {
		return ""
	}
	var verb string
	switch r.Kind {
	case Freeze:
		verb = "frozen"
	case Decommission:
		verb = "decommissioned"
	default:
		verb = "drained"
	}
	if r.Reason == "" {
		return verb + " by " + r.By
	}
	return verb + " by " + r.By + ": " + r.Reason
}
