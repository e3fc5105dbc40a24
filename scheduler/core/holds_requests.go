package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// hold adds a request to the holds of its hosts and areas.
func (h *holds) hold(op HoldAgents, actor string) (Result, *Error) {
	op.Hosts = slices.Compact(slices.Sorted(slices.Values(op.Hosts)))
	op.Areas = slices.Compact(slices.Sorted(slices.Values(op.Areas)))
	template := op.request(actor, h.now)
	if err := h.checkHold(op, template); err != nil {
		return Result{}, err
	}
	if op.Batch > 0 {
		template.BatchId = h.nextID()
	}
	for _, host := range op.Hosts {
		h.holdHost(template, host)
	}
	h.holdAreas(template, op.Areas)
	h.endReplaced(op, template)
	count := len(h.unsettled)
	drained := h.drainedBefore(template)
	h.settle()
	for _, host := range drained {
		h.reopenDrain(host)
	}
	return Result{Changed: true, Count: count}, nil
}

// drainedBefore returns the machines of a drain or decommission that are drained already. Other frameworks may have
// started tasks there since, so their drains end again with the next list of agents.
func (h *holds) drainedBefore(r *record.HoldRequest) []string {
	if r.Kind == hold.Freeze || h.listing.asOf == 0 {
		return nil
	}
	return slices.DeleteFunc(sortedKeys(h.unsettled), func(host string) bool {
		return h.unsettled[host].state.Phase != hold.Drained
	})
}

// holdHost adds a copy of template to the requests that name a host.
func (h *holds) holdHost(template *record.HoldRequest, host string) {
	earlier := h.requestsFor(host, "")
	m := h.addTurn(h.addRequest(template, host, ""), host, h.placer.AgentOn(host))
	for _, r := range earlier {
		if hold.Repeats(template, r.rec) {
			h.dropTurn(m, r)
		}
	}
}

// request returns the record of op, without its selector and the ID of its batch.
func (op HoldAgents) request(actor string, now int64) *record.HoldRequest {
	r := &record.HoldRequest{Kind: hold.Freeze, By: actor, At: now, Reason: op.Reason, Until: op.Until,
		DrainTimeout: op.DrainTimeout, BatchSize: uint32(op.Batch), Unchecked: op.Unchecked}
	switch {
	case op.Decommission:
		r.Kind = hold.Decommission
	case op.Drain:
		r.Kind = hold.Drain
	}
	if op.Batch > 0 && op.Until != 0 {
		r.Duration = max(op.Until-now, 1)
		r.Until = 0
	}
	return r
}

func (h *holds) checkHold(op HoldAgents, r *record.HoldRequest) *Error {
	for _, host := range op.Hosts {
		if h.placer.AgentOn(host) == "" {
			return &Error{Kind: NotFound, Detail: fmt.Sprintf("Mesos has no agent on %s", host)}
		}
		if err := h.checkRequestLimit(r, host, ""); err != nil {
			return err
		}
	}
	for _, area := range op.Areas {
		if err := h.checkRequestLimit(r, "", area); err != nil {
			return err
		}
	}
	return nil
}

// checkRequestLimit refuses a request for a host or an area that has too many. Dropping one would end somebody's hold.
func (h *holds) checkRequestLimit(r *record.HoldRequest, host, area string) *Error {
	others := 0
	for _, earlier := range h.requestsFor(host, area) {
		if earlier.rec.Kind == r.Kind && !hold.Repeats(r, earlier.rec) {
			others++
		}
	}
	if others < hold.MaxRequests {
		return nil
	}
	return conflict("%s has %d different holds of this kind, which is the limit: "+
		"repeat one of them, or activate it first", cmp.Or(area, host), others)
}

// endReplaced ends the holds of which a request by name is the next step. A freeze stops the drains of its machines. A
// drain of only machines that are out of service ends its author's freezes of them, so that one activation suffices.
// Neither ends a hold that would outlast it, or its own expiry would return the machine to service early.
func (h *holds) endReplaced(op HoldAgents, r *record.HoldRequest) {
	if op.Selection == SelectedByCondition {
		return
	}
	switch {
	case r.Kind == hold.Freeze:
		for _, host := range op.Hosts {
			h.stopDrains(h.byHost[host], r)
		}
	case r.Kind == hold.Drain && len(op.Areas) == 0 && h.wereOnlyOutOfService(op.Hosts):
		isReplaced := func(each hold.Hold) bool {
			isOwnFreeze := each.Request.Kind == hold.Freeze && each.Request.By == r.By
			return isOwnFreeze && !each.Outlasts(r)
		}
		for _, host := range op.Hosts {
			h.endHolds(h.byHost[host], "", isReplaced)
		}
	}
}

// stopDrains ends the drains of a machine for a freeze. The machine is still out of service, so the next one of its
// batch must not take its place.
func (h *holds) stopDrains(m *hostHold, freeze *record.HoldRequest) {
	isReplaced := func(each hold.Hold) bool { return each.Request.Kind == hold.Drain && !each.Outlasts(freeze) }
	if h.endHolds(m, "", isReplaced) {
		h.edit(m).KeptBatch = m.state.Batch()
	}
}

// wereOnlyOutOfService reports whether, before the request, all its machines were frozen or decommissioned, and no user
// drained any of them.
func (h *holds) wereOnlyOutOfService(hosts []string) bool {
	return !slices.ContainsFunc(hosts, func(host string) bool {
		s := h.byHost[host].state
		return !s.IsHeldByUser() || s.Has(hold.Drain)
	})
}

// release ends the requests of areas, and activates hosts. It never ends a drain for a maintenance.
func (h *holds) release(op ReleaseAgents) (Result, *Error) {
	hosts := slices.Compact(slices.Sorted(slices.Values(op.Hosts)))
	for _, host := range hosts {
		if s := h.effective(h.byHost[host]); s.Phase != hold.Active && !s.IsHeldByUser() {
			return Result{}, conflict("%s is %s: take it out of Mesos's maintenance schedule", host, s.BarReason())
		}
	}
	for _, host := range hosts {
		h.activate(h.byHost[host])
	}
	hasEndedArea := false
	for _, area := range op.Areas {
		for _, r := range h.requestsFor("", area) {
			h.endAreaRequest(r, "")
			hasEndedArea = true
		}
	}
	count := 0
	for _, m := range h.unsettled {
		if len(h.effective(m).Holds) < len(m.state.Holds) {
			count++
		}
	}
	h.settle()
	return Result{Changed: count > 0 || hasEndedArea, Count: count}, nil
}

// activate ends a machine's drains, or else its freezes, or else its decommissions: whoever has held it with many
// others may not know that it is also broken. m may be nil.
func (h *holds) activate(m *hostHold) {
	for _, kind := range []record.HoldKind{hold.Drain, hold.Freeze, hold.Decommission} {
		if h.endHolds(m, "", func(each hold.Hold) bool { return each.Request.Kind == kind }) {
			h.edit(m).KeptBatch = ""
			return
		}
	}
}
