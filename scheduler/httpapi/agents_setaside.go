package httpapi

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/dedication"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// dedicationsOf returns the dedications of an agent by the records, which a standby has too.
func dedicationsOf(v *engine.View, a *placement.Status) dedication.Set {
	return dedication.Of(v.Dedication, a.Host, a.Attributes.All)
}

// visibleDedication returns the API's form of a dedication, with the patterns that c may see.
func (c *caller) visibleDedication(d *record.Dedication) api.Dedication {
	out := api.Dedication{
		Agents: d.Selector, Jobs: []string{}, Reason: d.Reason, By: d.By, At: record.OptionalTime(d.At),
	}
	for _, pattern := range d.Jobs {
		if c.seesPattern(pattern) {
			out.Jobs = append(out.Jobs, pattern)
		}
	}
	return out
}

// addSetAside adds the dedications of an agent, its intruders and its further roles, as far as c may see them.
func (c *caller) addSetAside(out *api.Agent, v *engine.View, a *placement.Status) {
	for _, d := range dedicationsOf(v, a) {
		out.Dedications = append(out.Dedications, c.visibleDedication(d))
	}
	for _, id := range a.Intruders {
		t := v.Task(id)
		if t == nil || t.State.Terminal() || !c.sees(t.Job) {
			continue
		}
		intruder := api.Intruder{Task: t.Id, Job: t.Job, Run: t.Run, Leaves: describeDeparture(v, t)}
		if t.Run == "" {
			intruder.Instance = new(int(t.Instance))
		}
		out.Intruders = append(out.Intruders, intruder)
	}
	for _, r := range a.Roles {
		if r.Role != "" {
			out.Roles = append(out.Roles, api.RoleReservation{Role: r.Role, Resources: resources(r.Reserved())})
		}
	}
}

// describeDeparture says how an intruder leaves its agent.
func describeDeparture(v *engine.View, t *record.Task) string {
	switch {
	case volumeUsedBy(v, t) != nil:
		return "stays with its volume, and may restart here"
	case t.StopAt != 0:
		return "is stopping"
	case t.Run != "":
		return "runs until it ends"
	case t.Pin != "":
		return "stops at its next restart or deploy, since its job is per-agent"
	case t.Replace:
		return "is being replaced"
	}
	return "moves with `perigee rebalance`, or with a drain"
}
