package sim

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// cutOffMaster takes all agents from the master, which return within a minute of each other. Sometimes the cause is a
// power cut.
func (w *world) cutOffMaster() {
	downFor, isPowerCut := w.randDuration(13*time.Minute), w.chance(3)
	for _, a := range w.agents {
		w.stopFor(a, downFor+w.randDuration(time.Minute))
		if isPowerCut {
			a.reboot()
		}
	}
}

// checkUnreachable checks what becomes of the unreachable tasks of services.
func (c *checks) checkUnreachable(before, after *record.Task) {
	if after.IsUnconfirmedEndpoint() {
		c.w.cover("unconfirmed endpoint")
		if after.ReadyAt == 0 || after.Ready {
			c.fail("an unconfirmed endpoint has served, and does not count as ready: %s is %s", after.Id, describe(after))
		}
	}
	if before.IsPresumedLost() && holdsPlace(after) {
		c.w.cover("task returns before its replacement")
		c.tasks.replaceRequested[after.Id] = true
	}
	if !after.IsPresumedLost() {
		return
	}
	// A task keeps its pin if a deploy with per_agent is superseded by one without.
	isPerAgent := after.Pin != "" && c.spec(c.w.journal.job(after.Job)).PerAgent
	if after.Run != "" || isPerAgent || c.staysUnreachable(after) {
		c.fail("only an ordinary instance may return beside its replacement: %s is presumed lost", after.Id)
	}
}

// checkAddressIsFree checks that no requests for an unreachable task go to one that is being launched.
func (c *checks) checkAddressIsFree(launched *record.Task) {
	if len(launched.Ports) == 0 || c.w.scale > 1 {
		return
	}
	isReused := func(port uint32) bool { return slices.Contains(launched.Ports, port) }
	for _, t := range c.w.journal.taskRecords {
		if t.IsUnconfirmedEndpoint() && t.Host == launched.Host && slices.ContainsFunc(t.Ports, isReused) {
			c.fail("a reused address is no endpoint: %s gets that of %s", launched.Id, t.Id)
		}
	}
}
