package webhook

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// saveInterval is the shortest interval between two saves. saveDelay is the delay from a change to its
	// save if the last save was longer ago, so that later changes are saved along with it. Both are in
	// ms.
	saveInterval = 1_000
	saveDelay    = 100
	// tailSaveInterval is how often to save the tail's position if nothing was delivered, and countsSaveInterval how
	// often to save the counts of a webhook whose cursor is otherwise unchanged. Both are in ms.
	tailSaveInterval   = 10_000
	countsSaveInterval = 60_000
)

// saver tracks which state of a subscription is saved.
type saver struct {
	dirty       bool                  // unsaved changes other than counts
	countsDirty bool                  // unsaved counts
	saved       *record.WebhookCursor // nil if unknown
	saving      *record.WebhookCursor // being saved; nil if none is
	savedAt     int64
	unsaved     core.DeliveryProgress // results of deliveries to be saved
	submitted   core.DeliveryProgress // results being saved
}

func (v *saver) markDirty() { v.dirty = true }

// invalidate forces a full save, because the saved state may be stale.
func (v *saver) invalidate() {
	v.saved, v.dirty = nil, true
	v.unsaved.Disable = ""
}

func hasResults(d *core.DeliveryProgress) bool {
	return len(d.Dead)+len(d.Redelivered)+len(d.Failed) > 0 || d.Disable != ""
}

// beginSave returns the state of a subscription to save now, or false if there is none.
func (s *subscription) beginSave(now int64) (core.DeliveryProgress, bool) {
	v := &s.saver
	v.dirty = false
	cursor := s.cursor()
	if v.saved != nil && sameCursor(v.saved, cursor) {
		v.countsDirty = !sameCounts(v.saved, cursor)
		if !v.countsDirty || now-v.savedAt < countsSaveInterval {
			cursor = nil
		}
	}
	if cursor == nil && !hasResults(&v.unsaved) {
		return core.DeliveryProgress{}, false
	}
	v.saving, v.submitted, v.unsaved = cursor, v.unsaved, core.DeliveryProgress{}
	d := v.submitted
	d.ID, d.Revision, d.Cursor = s.hook.Id, s.hook.Revision, cursor
	return d, true
}

// endSave records whether the state that beginSave returned was saved.
func (s *subscription) endSave(saved bool, now int64) {
	v := &s.saver
	if !saved {
		v.unsaved = mergeResults(v.submitted, v.unsaved)
		v.saved, v.dirty = nil, true
	} else if v.saving != nil {
		v.saved, v.savedAt, v.countsDirty = v.saving, now, false
	}
	if saved {
		for _, p := range v.submitted.Redelivered {
			delete(s.redeliveries, engine.IDAt(p))
		}
		for _, d := range v.submitted.Failed {
			delete(s.redeliveries, engine.IDAt(d.At))
		}
	}
	v.saving, v.submitted = nil, core.DeliveryProgress{}
}

func mergeResults(a, b core.DeliveryProgress) core.DeliveryProgress {
	return core.DeliveryProgress{Dead: append(a.Dead, b.Dead...), Redelivered: append(a.Redelivered, b.Redelivered...),
		Failed: append(a.Failed, b.Failed...), Disable: cmp.Or(b.Disable, a.Disable)}
}

// cursor returns the position of a subscription. It omits untried events at the end, which the next
// leader reads again. So the cursor of a dead or slow consumer is as small as that of one that keeps up.
func (s *subscription) cursor() *record.WebhookCursor {
	clock, lineage := &s.policy.clock, s.policy.lineage
	c := &record.WebhookCursor{
		Id: s.hook.Id, AtTail: s.atTail && len(s.reader.pending) == 0, FailingSince: clock.toWall(s.failingSince),
		Failures: s.failures, LastError: s.err, Probes: s.probes,
		Delivered: s.counts.delivered, Failed: s.counts.failed, Dropped: s.counts.dropped, Gaps: s.counts.gaps,
		DeliveredAt: s.counts.deliveredAt,
	}
	through := s.through
	var first *entry // the first untouched one
	for _, q := range s.lanes {
		for i, e := range q.entries {
			switch {
			case e.dead != nil:
			case !s.isUntouched(e):
				p := &record.PendingDelivery{
					At: e.id.Position(), Attempts: e.attempts, FirstAt: clock.toWall(e.firstAttemptAt),
				}
				if i == 0 {
					p.RetryAt = clock.toWall(q.retryAt)
				}
				c.Pending = append(c.Pending, p)
			case first == nil || lineage.Compare(e.id, first.id) < 0:
				first = e
			}
		}
	}
	for _, p := range s.reader.pending {
		c.Pending = append(c.Pending, &record.PendingDelivery{
			At:       p.id.Position(),
			Attempts: p.attempts,
			FirstAt:  clock.toWall(p.firstAttemptAt),
			RetryAt:  clock.toWall(p.retryAt),
		})
	}
	slices.SortFunc(c.Pending, func(a, b *record.PendingDelivery) int {
		return lineage.Compare(engine.IDAt(a.At), engine.IDAt(b.At))
	})
	switch {
	case first != nil:
		c.AtTail, through = false, first.id.Before()
	case c.AtTail:
		through = engine.EventID{Incarnation: s.policy.lineage.Current}
	}
	c.Through = through.Position()
	for _, p := range c.Pending {
		if p.At.Incarnation == through.Incarnation {
			p.At.Incarnation = "" // to save space
		}
	}
	if s.retryAt > 0 && s.retryAt < farFuture {
		c.RetryAt = clock.toWall(s.retryAt)
	} else if s.failingSince > 0 && len(s.waiting) > 0 {
		c.RetryAt = clock.toWall(s.waiting[0].retryAt)
	}
	return c
}

// sameCursor reports whether two cursors differ at most in their counts.
func sameCursor(a, b *record.WebhookCursor) bool {
	return a.AtTail == b.AtTail && a.FailingSince == b.FailingSince && a.Failures == b.Failures &&
		a.RetryAt == b.RetryAt &&
		a.LastError == b.LastError && a.Probes == b.Probes && len(a.Gaps) == len(b.Gaps) && a.Dropped == b.Dropped &&
		proto.Equal(a.Through, b.Through) &&
		slices.EqualFunc(a.Pending, b.Pending, func(p, q *record.PendingDelivery) bool { return proto.Equal(p, q) })
}

func sameCounts(a, b *record.WebhookCursor) bool {
	return a.Delivered == b.Delivered && a.Failed == b.Failed
}

// restore loads the state that an earlier leader saved, with the position through.
func (s *subscription) restore(c *record.WebhookCursor, through engine.EventID) {
	s.through = through
	clock := &s.policy.clock
	s.failingSince, s.failures, s.err, s.probes = clock.fromWall(c.GetFailingSince()), c.GetFailures(),
		c.GetLastError(), c.GetProbes()
	if s.probes > 0 {
		s.retryAt = clock.fromWall(c.GetRetryAt())
	}
	s.counts = counts{delivered: c.GetDelivered(), failed: c.GetFailed(), dropped: c.GetDropped(),
		deliveredAt: c.GetDeliveredAt(),
		gaps:        slices.Clone(c.GetGaps())}
	if s.isNotifier() {
		s.sentAt = clock.fromWall(c.GetDeliveredAt())
		if s.failingSince != 0 { // its failed events are read again
			s.lanes[lane{}] = &queue{
				heapIndex:    -1,
				failures:     s.failures,
				failingSince: s.failingSince,
				retryAt:      clock.fromWall(c.GetRetryAt()),
				err:          s.err,
			}
		}
	}
	s.saver.saved, s.saver.dirty = c, false
	for _, p := range c.GetPending() {
		id := engine.IDAt(p.At)
		id.Incarnation = cmp.Or(id.Incarnation, c.GetThrough().GetIncarnation())
		s.reader.pending = append(s.reader.pending, pendingEvent{
			id: id, attempts: p.Attempts, firstAttemptAt: clock.fromWall(p.FirstAt), retryAt: clock.fromWall(p.RetryAt),
		})
		if s.policy.lineage.Compare(s.touched, id) < 0 {
			s.touched = id
		}
	}
}

// clampToNow moves failure times that lie in the future to now, preserving the retry delays after them. This happens if
// an earlier leader's clock was ahead.
func (s *subscription) clampToNow(now int64) {
	if skew := s.failingSince - now; skew > 0 {
		s.failingSince, s.retryAt = now, max(0, s.retryAt-skew)
	}
	s.sentAt = min(s.sentAt, now)
	for _, q := range s.lanes {
		if skew := q.failingSince - now; skew > 0 {
			q.failingSince, q.retryAt = now, max(0, q.retryAt-skew)
		}
	}
	for i := range s.reader.pending {
		p := &s.reader.pending[i]
		if skew := p.firstAttemptAt - now; skew > 0 {
			p.firstAttemptAt, p.retryAt = now, max(0, p.retryAt-skew)
		}
	}
}
