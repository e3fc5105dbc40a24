package webhook

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// withDispatcher runs fn in the dispatcher's loop and waits for it. It returns false if this scheduler is not
// delivering.
func (r *Runner) withDispatcher(ctx context.Context, fn func(*dispatcher)) bool {
	dp := r.currentDispatcher()
	if dp == nil {
		return false
	}
	done := make(chan struct{})
	select {
	case dp.calls <- func() { fn(dp); close(done) }:
		<-done
		return true
	case <-dp.done:
	case <-ctx.Done():
	}
	return false
}

// Deliveries returns the state of a webhook's deliveries, or false if this scheduler does not deliver.
func (r *Runner) Deliveries(ctx context.Context, id string) (api.WebhookDeliveries, bool) {
	var d api.WebhookDeliveries
	ok := r.withDispatcher(ctx, func(dp *dispatcher) {
		if s := dp.subs[id]; s != nil {
			d = dp.liveState(s)
		} else {
			d = dp.savedState(id)
		}
	})
	return d, ok
}

// savedState returns the state of a webhook without a subscription: it is disabled, or so new that the dispatcher has
// yet to see it.
func (dp *dispatcher) savedState(id string) api.WebhookDeliveries {
	v := dp.Engine.View()
	w, c := v.Webhook(id), v.WebhookCursor(id)
	d := api.WebhookDeliveries{
		Webhook:      id,
		State:        api.WebhookDisabled,
		Newest:       dp.pos.String(),
		Waiting:      len(c.GetPending()),
		Delivered:    c.GetDelivered(),
		Failed:       c.GetFailed(),
		Untold:       c.GetDropped(),
		Gaps:         convertGaps(c.GetGaps()),
		Attempts:     []api.WebhookAttempt{},
		FailingSince: record.OptionalTime(c.GetFailingSince()),
		DeliveredAt:  record.OptionalTime(c.GetDeliveredAt()),
	}
	if w != nil && !w.Disabled {
		d.State = api.WebhookActive
	}
	if through := cmp.Or(c.GetThrough(), w.GetFrom()); through != nil {
		d.Through = engine.IDAt(through).String()
	}
	return d
}

// liveState returns the delivery state of an active subscription.
func (dp *dispatcher) liveState(s *subscription) api.WebhookDeliveries {
	now, clock := dp.nowMillis(), &dp.policy.clock
	d := api.WebhookDeliveries{
		Webhook:      s.hook.Id,
		State:        api.WebhookActive,
		Through:      s.through.String(),
		Newest:       dp.pos.String(),
		Reading:      s.reader.source,
		NotRead:      s.reader.problem,
		Waiting:      s.entries + len(s.reader.pending),
		UnderWay:     s.inFlight,
		Delivered:    s.counts.delivered,
		Failed:       s.counts.failed,
		Untold:       s.counts.dropped,
		Gaps:         convertGaps(s.counts.gaps),
		Attempts:     []api.WebhookAttempt{},
		FailingSince: record.OptionalTime(clock.toWall(s.failingSince)),
		DeliveredAt:  record.OptionalTime(s.counts.deliveredAt),
	}
	if s.atTail {
		d.Through = dp.pos.String()
	}
	if s.failingSince != 0 {
		d.State = api.WebhookFailing
	}
	if s.retryAt > now && s.retryAt < farFuture {
		d.RetryAt = record.OptionalTime(clock.toWall(s.retryAt))
	}
	oldest := int64(0)
	held := func(q *queue) api.HeldJob {
		h := api.HeldJob{
			Job:      q.job,
			Event:    q.head().id.String(),
			Waiting:  len(q.entries),
			Attempts: int(q.head().attempts),
			Error:    q.err,
			Since:    time.UnixMilli(clock.toWall(q.failingSince)).UTC(),
			RetryAt:  time.UnixMilli(clock.toWall(max(q.retryAt, now))).UTC(),
		}
		if d.RetryAt != nil && d.RetryAt.After(h.RetryAt) {
			h.RetryAt = *d.RetryAt
		}
		return h
	}
	for _, q := range s.lanes {
		if len(q.entries) > 0 {
			oldest = earlier(oldest, q.head().event.At)
		}
		if q.failures > 0 && len(q.entries) > 0 {
			d.Held = append(d.Held, held(q))
		}
	}
	slices.SortFunc(d.Held, func(a, b api.HeldJob) int {
		return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.Event, b.Event))
	})
	d.Held = d.Held[:min(len(d.Held), maxHeldShown)]
	d.Oldest = record.OptionalTime(oldest)
	for _, a := range s.recent {
		d.Attempts = append(d.Attempts, api.WebhookAttempt{
			At:        time.UnixMilli(clock.toWall(a.at)).UTC(),
			Event:     a.event.String(),
			Type:      api.EventPrefix + a.typ,
			Job:       a.job,
			Attempt:   int(a.number),
			Delivered: a.outcome.delivered,
			Status:    a.outcome.status,
			Error:     a.outcome.err,
			Took:      api.Duration(a.outcome.took.Round(time.Microsecond)),
		})
	}
	return d
}

// maxHeldShown limits the list of jobs that are blocked by a failed event.
const maxHeldShown = 100

func convertGaps(list []*record.WebhookGap) []api.WebhookGap {
	var out []api.WebhookGap
	for _, g := range list {
		out = append(out, api.WebhookGap{
			After:   engine.IDAt(g.After).String(),
			Through: engine.IDAt(g.Through).String(),
			At:      time.UnixMilli(g.At).UTC(),
		})
	}
	return out
}

// testType is the type of test events.
const testType = "webhook.test"

// Test sends a test event, even to a disabled webhook, and returns the outcome. On success, the consumer counts as
// available again and waiting events are retried immediately.
func (r *Runner) Test(ctx context.Context, w *record.Webhook, actor string) api.WebhookTest {
	id := "test-" + strings.ToLower(rand.Text()[:12])
	select {
	case r.tests <- struct{}{}:
		defer func() { <-r.tests }()
	default:
		return api.WebhookTest{Event: id, Error: fmt.Sprintf("%d tests are in progress: try again", maxTests)}
	}
	event := &record.Event{
		Type:    testType,
		At:      time.Now().UnixMilli(),
		Object:  w.Id,
		Actor:   actor,
		Message: "Test notification from Perigee",
	}
	o := r.send(ctx, w, []payload{{id: id, to: api.Recipients(w.Url), events: []*record.Event{event}}})
	if o.delivered {
		r.withDispatcher(ctx, func(dp *dispatcher) {
			if s := dp.subs[w.Id]; s != nil {
				s.markHealthy()
				s.retryNow()
				s.saver.markDirty()
				dp.schedule(s)
			}
		})
	}
	return api.WebhookTest{
		Event:     id,
		Delivered: o.delivered,
		Status:    o.status,
		Body:      o.body,
		Error:     o.err,
		Took:      api.Duration(o.took.Round(time.Microsecond)),
	}
}
