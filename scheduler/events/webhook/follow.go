package webhook

import (
	"strings"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// batch holds new events. If the follower fell behind and skipped events, skipTo is the last skipped one.
type batch struct {
	events []engine.Published
	skipTo engine.EventID
}

// dispatch passes events to the subscriptions at the tail.
func (dp *dispatcher) dispatch(b batch) {
	if b.skipTo != (engine.EventID{}) {
		dp.skipTo(b.skipTo)
	}
	for _, p := range b.events {
		if p.ID.Compare(dp.pos) <= 0 {
			continue
		}
		if strings.HasPrefix(p.Event.Type, "webhook.") {
			dp.reload()
		}
		for _, s := range dp.index.lookup(p.Event) {
			if s.atTail {
				dp.offer(s, p)
			}
		}
		dp.pos = p.ID
	}
}

// offer passes an event to a subscription. If the subscription is full, it leaves the tail and reads the event later.
func (dp *dispatcher) offer(s *subscription, p engine.Published) {
	if s.hasCapacity() {
		s.push(&entry{id: p.ID, event: p.Event})
	} else {
		s.leaveTail(p.ID)
	}
	dp.schedule(s)
}

// followEvents sends new events from the engine to the loop.
func (dp *dispatcher) followEvents(at engine.EventID) {
	var b batch
	for dp.ctx.Err() == nil {
		f, err := dp.Engine.Follow(at.String())
		for err == nil {
			b.events, err = f.Next(dp.ctx)
			if err == nil {
				dp.sendToLoop(b)
				at, b = b.events[len(b.events)-1].ID, batch{}
			}
		}
		if dp.ctx.Err() != nil {
			return
		}
		// The engine no longer retains the events in between, so each subscription reads them itself.
		b = batch{skipTo: dp.Engine.Newest()}
		dp.Log.Warn("webhooks fell behind the event stream; reading events from history", "after", at.String(),
			"through", b.skipTo.String(), "reason", err)
		at = b.skipTo
		dp.sendToLoop(b)
		b = batch{}
		retry.Sleep(dp.ctx, followRetryDelay)
	}
}

// followRetryDelay is the delay after an error while following events.
const followRetryDelay = 100 * time.Millisecond

func (dp *dispatcher) sendToLoop(b batch) {
	select {
	case dp.events <- b:
	case <-dp.ctx.Done():
	}
}

// skipTo moves the tail to the event to. Subscriptions at the tail leave it, and read the skipped events themselves.
func (dp *dispatcher) skipTo(to engine.EventID) {
	for _, s := range dp.subs {
		if s.atTail {
			s.atTail, s.through = false, dp.pos
			s.saver.markDirty()
			dp.schedule(s)
		}
	}
	dp.pos = to
}
