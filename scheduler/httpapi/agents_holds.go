package httpapi

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// holdOf returns the API's form of an effective state, or nil if nothing is held.
func holdOf(s hold.State) *api.AgentHold {
	if s.Phase == hold.Active {
		return nil
	}
	out := holdRequestOf(s.Lead)
	out.Until = record.OptionalTime(s.Until)
	out.Deadline = record.OptionalTime(s.Deadline)
	out.DrainedAt = record.OptionalTime(s.DrainedAt)
	out.Waits = s.Phase == hold.Waiting
	return &out
}

// holdsOf returns each of a machine's holds, as if it were the only one.
func holdsOf(s hold.State) (all []api.AgentHold) {
	for _, h := range s.Holds {
		out := holdRequestOf(h.Request)
		out.Until = record.OptionalTime(h.Expiry())
		out.Deadline = record.OptionalTime(h.Turn.Deadline)
		out.Waits = h.Waits()
		all = append(all, out)
	}
	return all
}

func holdRequestOf(r *record.HoldRequest) api.AgentHold {
	out := api.AgentHold{Reason: r.Reason, By: r.By, At: millis(r.At), Area: r.Area}
	switch r.Kind {
	case hold.Freeze:
		out.State = api.AgentFrozen
	case hold.Decommission:
		out.State = api.AgentDecommissioned
	default:
		out.State = api.AgentDraining
	}
	return out
}

// isHeldWith reports whether a request for an area holds a machine.
func isHeldWith(s hold.State, area string) bool {
	return slices.ContainsFunc(s.Holds, func(h hold.Hold) bool { return h.Request.Area == area })
}

// withoutHeld returns the hosts that are active after an activation, and a warning for each of the others.
func withoutHeld(v *engine.View, hosts []string) (active, warnings []string) {
	active = slices.DeleteFunc(slices.Clone(hosts), func(host string) bool {
		s := v.Hold(host)
		if s.Phase != hold.Active {
			warnings = append(warnings, describeRemainingHold(host, s))
		}
		return s.Phase != hold.Active
	})
	return active, warnings
}

// drainWarnings names the machines whose drains a freeze has not stopped.
func drainWarnings(v *engine.View, hosts []string) (warnings []string) {
	for _, host := range hosts {
		if s := v.Hold(host); s.Kind() > hold.Freeze {
			warnings = append(warnings, host+" is still "+describeLead(s))
		}
	}
	return warnings
}

// replacementWarnings names the freezes and drains that a request has ended.
func replacementWarnings(before, after *engine.View, hosts []string) (warnings []string) {
	for _, host := range hosts {
		now := after.Hold(host)
		for _, each := range before.Hold(host).Holds {
			if each.IsUsers() && !now.Has(each.Request.Kind) {
				warnings = append(warnings, host+" is no longer "+hold.Describe(each.Request))
			}
		}
	}
	return warnings
}

func describeRemainingHold(host string, s hold.State) string {
	remedy := "run `perigee agent activate " + host + "`"
	if s.Kind() == hold.Maintenance {
		remedy = "take it out of Mesos's maintenance schedule"
	}
	return fmt.Sprintf("%s is still %s; to end that too, %s", host, describeLead(s), remedy)
}

func describeLead(s hold.State) string {
	if s.Phase == hold.Waiting {
		return "to be " + hold.Describe(s.Lead)
	}
	return hold.Describe(s.Lead)
}
