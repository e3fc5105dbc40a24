package sim

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// holdChecks is the oracle of holds. It follows users' requests as they become durable, by the rules of the manual, and
// reads neither the records of holds nor package hold. It forgets a request as soon as that may have ended, so each one
// that it has must be in effect.
type holdChecks struct {
	byHost map[string][]requestedHold
	// mayRetire has the hosts that were ever decommissioned. A change of their agents may end their holds.
	mayRetire map[string]bool
	// clocksDiffer is set once a scheduler's clock has been wrong. Time limits may have moved since.
	clocksDiffer bool

	drained []string // hosts that this entry releases
}

// requestedHold is a request as it applies to one host.
type requestedHold struct {
	core.HoldAgents
	name string // of the request
	area string // "" if it names the host
}

func newHoldChecks() holdChecks {
	return holdChecks{byHost: map[string][]requestedHold{}, mayRetire: map[string]bool{}}
}

func (r requestedHold) isDrain() bool { return r.Drain && !r.Decommission }

// observeClocks notes whether a scheduler's clock is wrong.
func (c *checks) observeClocks() {
	isWrong := func(s *schedulerProcess) bool { return s.skew != 0 || s.lag != 0 }
	c.holds.clocksDiffer = c.holds.clocksDiffer || slices.ContainsFunc(c.w.schedulers, isWrong)
}

// checkHolds passes a durable event to the oracle.
func (c *checks) checkHolds(e *record.Event) {
	switch e.Type {
	case "audit.write":
		c.observeHoldRequest(e)
	case "agent.joined", "agent.lost":
		if c.holds.mayRetire[e.Host] {
			c.holds.forget(e.Host, func(requestedHold) bool { return true })
		}
	case "task.launching":
		c.checkNotHeld(e)
	}
}

// checkNotHeld checks that a machine with a live request gets no task, except those that can run nowhere else.
func (c *checks) checkNotHeld(launch *record.Event) {
	t := c.w.journal.task(launch.Task)
	if t == nil || t.Pin != "" {
		return
	}
	if d := c.w.journal.deploy(t.Job, t.Deploy); d == nil || c.specOf(d).IsStateful() {
		return
	}
	for _, r := range c.holds.byHost[launch.Host] {
		mayWait := r.Batch > 0
		if !mayWait && c.holds.isLive(r, launch.At) {
			c.fail("a held machine gets no task: %s is launched on %s despite %s, %+v",
				t.Id, launch.Host, r.name, r.HoldAgents)
		}
	}
}

// isLive reports whether a request has certainly not expired at a time.
func (h *holdChecks) isLive(r requestedHold, at int64) bool {
	return r.Until == 0 || !h.clocksDiffer && at < r.Until
}

func (h *holdChecks) forget(host string, mayHaveEnded func(requestedHold) bool) {
	h.byHost[host] = slices.DeleteFunc(h.byHost[host], mayHaveEnded)
}

// hasDrain reports whether a machine certainly has a drain. The leader may not know that it is in an area.
func (h *holdChecks) hasDrain(host string, at int64) bool {
	return slices.ContainsFunc(h.byHost[host], func(r requestedHold) bool {
		return r.isDrain() && r.area == "" && h.isLive(r, at)
	})
}

// hasFreeze is like hasDrain.
func (h *holdChecks) hasFreeze(host string, at int64) bool {
	return slices.ContainsFunc(h.byHost[host], func(r requestedHold) bool {
		return !r.Drain && !r.Decommission && r.area == "" && h.isLive(r, at)
	})
}

func (c *checks) observeHoldRequest(audit *record.Event) {
	r := c.w.users.byName[audit.Actor]
	if r == nil {
		return
	}
	switch op := r.Op.(type) {
	case core.HoldAgents:
		c.holds.forgetReplaced(op, audit.At)
		c.addHolds(op, r.name)
	case core.ReleaseAgents:
		for _, host := range op.Hosts {
			endsOnlyDrains := c.holds.hasDrain(host, audit.At)
			endsNoDecommission := c.holds.hasFreeze(host, audit.At)
			c.holds.forget(host, func(r requestedHold) bool {
				isSpared := endsOnlyDrains || r.Decommission && endsNoDecommission
				return r.isDrain() || !isSpared
			})
		}
		for host := range c.holds.byHost {
			c.holds.forget(host, func(r requestedHold) bool { return slices.Contains(op.Areas, r.area) })
		}
	}
}

// forgetReplaced forgets the holds that a freeze or a drain by name may replace.
func (h *holdChecks) forgetReplaced(op core.HoldAgents, at int64) {
	if op.Decommission || op.Selection != core.SelectedByName {
		return
	}
	hasDrain := func(host string) bool { return h.hasDrain(host, at) }
	if op.Drain && (len(op.Areas) > 0 || slices.ContainsFunc(op.Hosts, hasDrain)) {
		return
	}
	for _, host := range op.Hosts {
		h.forget(host, func(r requestedHold) bool {
			outlasts := op.Until != 0 && r.Until == 0
			return !r.Decommission && r.isDrain() != op.Drain && !outlasts
		})
	}
}

func (c *checks) addHolds(op core.HoldAgents, name string) {
	add := func(host, area string) {
		if len(c.holds.byHost[host]) > 0 {
			c.w.cover("holds overlap")
		}
		c.holds.mayRetire[host] = c.holds.mayRetire[host] || op.Decommission
		mayBeUnknown := op.Decommission && area != "" // to the leader, and it does not apply to newcomers
		if !mayBeUnknown {
			c.holds.byHost[host] = append(c.holds.byHost[host], requestedHold{op, name, area})
		}
	}
	for _, host := range op.Hosts {
		add(host, "")
	}
	for _, area := range op.Areas {
		for _, a := range c.w.agents {
			if slices.Contains(a.areas(), area) {
				add(a.host, area)
			}
		}
	}
}

// heldMachineWritten records a newly drained machine for checkDrained.
func (c *checks) heldMachineWritten(before, after *record.HeldMachine) {
	c.w.cover("agent held by a user")
	if after.DrainedAt == 0 || before.GetDrainedAt() == after.DrainedAt {
		return
	}
	c.w.cover("machine drained")
	c.holds.drained = append(c.holds.drained, after.Host)
}

// checkDrained checks that the machines that this entry releases have no tasks.
func (c *checks) checkDrained() {
	for _, host := range c.holds.drained {
		for _, t := range c.w.journal.liveTasks() {
			if t.Host == host && !c.w.journal.hasEndedInQuarantine(t) {
				c.fail("a drained machine has no tasks: %s may be switched off, and has %s", host, describe(t))
			}
		}
	}
	c.holds.drained = nil
}
