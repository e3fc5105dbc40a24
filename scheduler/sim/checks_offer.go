package sim

import (
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// offerChecks check that schedulers do not hoard offers.
type offerChecks struct {
	held     map[string]time.Time // by id: when an outstanding offer arrived
	calmFrom time.Time            // when the last fault ended
}

func newOfferChecks() offerChecks { return offerChecks{held: map[string]time.Time{}} }

// observeEvent records an event from Mesos as it arrives at a scheduler.
func (c *checks) observeEvent(s *schedulerProcess, e core.Input) {
	switch e := e.(type) {
	case core.Offers:
		for _, o := range e.Offers {
			c.offers.held[o.ID] = c.w.now
			c.w.trace("offer of %s to %s: %v", o.Host, mesosName(o.Role), o.Free)
		}
	case core.Rescinded:
		delete(c.offers.held, e.Offer)
		c.w.cover("offer rescinded")
		if s.hasPendingAccept(e.Offer) {
			c.w.cover("offer rescinded with its ACCEPT under way")
			c.w.trace("offer %s is rescinded, and scheduler %d is about to use it", e.Offer, s.number)
		}
	case core.Update:
		c.tasks.updates[string(e.UUID)] = e.State
		if len(e.UUID) > 0 {
			c.tasks.lastUpdate[e.Task] = string(e.UUID)
		}
		c.w.trace("update %s %s %s %s", e.Task, e.State, e.Reason, e.Message)
		c.checkNotRejectedForRole(e)
		if e.Reason == "INVALID_OFFERS" {
			c.w.cover("launch dropped, its offer is gone")
		}
	}
}

// observeCall records a call that accepts, declines or suppresses offers.
func (c *checks) observeCall(call core.Call) {
	switch call := call.(type) {
	case core.Accept:
		c.releaseOffers(call.Offers)
	case core.Decline:
		c.w.cover("offers declined")
		c.releaseOffers(call.Offers)
	case core.Suppress:
		c.w.cover("offers suppressed")
	}
}

func (c *checks) releaseOffers(offers []string) {
	for _, id := range offers {
		delete(c.offers.held, id)
	}
}

// maxHold is how long an offer may be held: 30 s, 2 s more if demand ends by then, and 1 s for transport.
const maxHold = 33 * time.Second

// checkOffersNotHoarded checks that no offer is held for too long. It only does so after all faults have ended, since
// time passes without the scheduler before that.
func (c *checks) checkOffersNotHoarded() {
	if s := c.w.leader(); !c.w.calm || s == nil || s.behind > 0 {
		c.offers.calmFrom = time.Time{}
		return
	}
	if c.offers.calmFrom.IsZero() {
		c.offers.calmFrom = c.w.now
	}
	for id, since := range c.offers.held {
		if held := c.w.now.Sub(since); since.After(c.offers.calmFrom) && held > maxHold {
			c.fail("never hoards: offer %s is held for %v", id, held)
		}
	}
}
