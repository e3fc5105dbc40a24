package webhook

import (
	"container/heap"
	"context"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// addSubscription creates the subscription for a webhook, resuming from its saved cursor.
func (dp *dispatcher) addSubscription(v *engine.View, w *record.Webhook) {
	s := newSubscription(&dp.policy, w)
	s.loop.heapIndex = -1
	s.loop.ctx, s.loop.cancel = context.WithCancel(dp.ctx)
	c := v.WebhookCursor(w.Id)
	through := engine.IDAt(w.From)
	switch {
	case c.GetAtTail():
		through = engine.IDAt(v.WebhookTail().GetThrough())
	case c != nil:
		through = engine.IDAt(c.Through)
	}
	s.awaitsStart = c == nil
	if !dp.policy.lineage.Has(through.Incarnation) { // there is no position to resume from
		through, s.awaitsStart = engine.EventID{Incarnation: dp.policy.lineage.Current}, false
	}
	if c != nil {
		s.restore(c, through)
		s.clampToNow(dp.nowMillis())
	}
	s.through = through
	s.atTail = len(s.reader.pending) == 0 && through == dp.pos && !s.awaitsStart
	if !s.atTail {
		s.reader.source = fromLog
		if c.GetAtTail() { // the saved tail moves on without it
			s.saver.markDirty()
		}
	}
	dp.subs[w.Id] = s
	dp.syncRedeliveries(v, s)
	dp.schedule(s)
}

// syncRedeliveries queues the dead letters that were marked for redelivery, and drops any whose mark was removed.
func (dp *dispatcher) syncRedeliveries(v *engine.View, s *subscription) {
	s.dead = len(s.saver.unsaved.Dead) + len(s.saver.submitted.Dead)
	wanted := map[engine.EventID]bool{}
	v.DeadLetters(s.hook.Id, "", func(d *record.DeadLetter) bool {
		s.dead++
		if id := engine.IDAt(d.At); d.RedeliverAt != 0 {
			wanted[id] = true
			if s.redeliveries[id] == nil {
				s.redeliveries[id] = d
				s.reader.marked = append(s.reader.marked, d)
			}
		}
		return true
	})
	for id := range s.redeliveries {
		if !wanted[id] {
			s.cancelRedelivery(id)
		}
	}
}

// schedule makes the loop process a subscription before it waits again.
func (dp *dispatcher) schedule(s *subscription) {
	if !s.loop.queued && !s.loop.removed {
		s.loop.queued = true
		dp.runQueue = append(dp.runQueue, s)
		if dp.statsAt == 0 {
			dp.statsAt = dp.nowMillis() + statsInterval
		}
	}
}

// reload updates the subscriptions from the current webhooks.
func (dp *dispatcher) reload() {
	v := dp.Engine.View()
	seen := map[string]bool{}
	v.Webhooks("", func(w *record.Webhook) bool {
		if w.Disabled {
			return true
		}
		seen[w.Id] = true
		switch s := dp.subs[w.Id]; {
		case s == nil:
			dp.addSubscription(v, w)
		case s.hook.Revision != w.Revision:
			s.setHook(w)
			fallthrough
		default:
			dp.syncRedeliveries(v, s)
			dp.schedule(s)
		}
		return true
	})
	for id, s := range dp.subs {
		if !seen[id] {
			dp.removeSubscription(s)
		}
	}
	dp.index = newIndex(dp.subs)
}

// removeSubscription ends the deliveries of a webhook.
func (dp *dispatcher) removeSubscription(s *subscription) {
	s.loop.removed = true
	s.loop.cancel()
	if s.loop.heapIndex >= 0 {
		heap.Remove(&dp.wakes, s.loop.heapIndex)
	}
	dp.policy.heldBytes -= s.bytes
	delete(dp.subs, s.hook.Id)
}
