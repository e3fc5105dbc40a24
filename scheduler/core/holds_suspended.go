package core

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// A drain of several machines may include some that are out of service for their own reasons, such as a bad disk. They
// must not return to service when it ends. So the drain only suspends a freeze, and a decommission stays one.

// keepsHolds reports whether a request keeps the freezes and decommissions of its machines. A drain of only such
// machines is their next step, and replaces their holds.
func (h *holds) keepsHolds(op HoldAgents) bool {
	if !op.Drain || op.Decommission {
		return false
	}
	hosts := slices.Clone(op.Hosts)
	for _, area := range op.Areas {
		hosts = append(hosts, h.hostsIn(area)...)
	}
	return slices.ContainsFunc(hosts, func(host string) bool {
		hold := h.userHoldOf(host)
		return hold == nil || hold.Drain && !hold.Decommission
	})
}

// userHoldOf returns the UserHold of a host, or nil.
func (h *holds) userHoldOf(host string) *record.Hold {
	if m := h.byHost[host]; m != nil {
		return UserHold(m.rec)
	}
	return nil
}

// drainOver returns the template of a user's drain for a machine that has an earlier hold, which may be nil. A freeze
// that is already suspended stays so, even without keepHold.
func drainOver(drain, earlier *record.Hold, keepHold bool) *record.Hold {
	drain = proto.CloneOf(drain)
	switch {
	case earlier == nil:
	case keepHold && earlier.Decommission:
		drain.Decommission, drain.By, drain.At, drain.Reason = true, earlier.By, earlier.At, earlier.Reason
		drain.Area, drain.Until, drain.Lasts = "", 0, 0 // it does not end with the drain
	case keepHold && !earlier.Drain:
		drain.Suspended = proto.CloneOf(earlier)
		drain.Suspended.List, drain.Suspended.Batch = "", 0 // its place in a batch ends with the drain
	default:
		drain.Suspended = earlier.Suspended
	}
	if drain.Area != "" && drain.Suspended.GetArea() == drain.Area { // the drain has replaced the area's freeze
		drain.Suspended = nil
	}
	return drain
}

// dropExpiredFreeze forgets the freeze that a user's drain has suspended, once its time limit has passed.
func (h *holds) dropExpiredFreeze(m *hostHold) {
	until := m.rec.Suspended.GetUntil()
	if !m.rec.Planned && until != 0 && until <= h.now {
		h.edit(m).Suspended = nil
	}
}

// dropAreaFreeze forgets the freeze of an area on the machines whose drains have suspended it.
func (h *holds) dropAreaFreeze(area string) {
	for _, host := range sortedKeys(h.byHost) {
		if m := h.byHost[host]; UserHold(m.rec).GetSuspended().GetArea() == area {
			UserHold(h.edit(m)).Suspended = nil
			h.apply(m)
		}
	}
}

// BarReason describes why a held machine gets no new tasks. It returns "" if it gets them until its turn in a batch.
func BarReason(rec *record.Hold) string {
	switch {
	case !rec.Waits:
		return HoldReason(rec)
	case rec.Suspended != nil:
		return HoldReason(rec.Suspended)
	}
	return ""
}
