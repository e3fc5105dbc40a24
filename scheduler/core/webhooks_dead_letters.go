package core

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// SaveDeliveries saves the positions of webhooks, or of the firehose, in one step. It comes from the scheduler
// itself, not from a user.
type SaveDeliveries struct {
	// Tail is the position of all webhooks at the tail, nil if unchanged. It is ignored if any of Webhooks has a stale
	// revision.
	Tail     *record.WebhookTail
	Webhooks []DeliveryProgress
	// Firehose is the position of the firehose, nil if unchanged.
	Firehose *record.WebhookCursor
}

func (SaveDeliveries) cost() int                 { return 1 }
func (SaveDeliveries) subject(*requests) subject { return subject{} }

func (op SaveDeliveries) apply(rq *requests) (Result, *Error) { return rq.webhooks.saveDeliveries(op) }

// DeliveryProgress is the delivery state of one webhook. If Revision is stale, it is ignored and listed in
// Result.Skipped.
type DeliveryProgress struct {
	ID       string
	Revision uint64
	Cursor   *record.WebhookCursor // nil if unchanged
	// Dead has the events that could not be delivered.
	Dead []*record.DeadLetter
	// Redelivered has the dead letters that have now been delivered, and Failed the updated records of those whose
	// redelivery failed. Failed keeps the old RedeliverAt: if a user has requested another attempt in the meantime, it
	// differs, and the dead letter stays unchanged.
	Redelivered []*record.Position
	Failed      []*record.DeadLetter
	// Disable is the reason for disabling the webhook, "" to keep it enabled.
	Disable string
}

// Redeliver retries the delivery of some or all dead letters.
type Redeliver struct {
	ID     string
	Events []*record.Position // nil: all
}

func (Redeliver) cost() int                       { return 1 }
func (op Redeliver) subject(rq *requests) subject { return rq.webhookSubject(op.ID) }

func (op Redeliver) apply(rq *requests) (Result, *Error) {
	return rq.withWebhook(op.ID, nil, func(w *webhook) (Result, *Error) {
		result, err := rq.webhooks.redeliver(w, op, rq.actor)
		rq.note("to_redeliver", result.Count)
		return result, err
	})
}

// DropDeadLetters deletes the dead letters of some events, or all.
type DropDeadLetters struct {
	ID     string
	Events []*record.Position // nil: all
}

func (DropDeadLetters) cost() int                       { return 1 }
func (op DropDeadLetters) subject(rq *requests) subject { return rq.webhookSubject(op.ID) }

func (op DropDeadLetters) apply(rq *requests) (Result, *Error) {
	return rq.withWebhook(op.ID, nil, func(w *webhook) (Result, *Error) {
		return rq.webhooks.dropDeadLetters(w, op, rq.actor)
	})
}

// Limits on the dead letters of one webhook, and in total. Beyond them, the oldest are dropped.
const (
	maxDeadLettersPerWebhook = 1_000
	maxDeadLetters           = 10_000
)

func (h *webhooks) saveDeliveries(op SaveDeliveries) (Result, *Error) {
	var result Result
	if op.Firehose != nil {
		h.put(record.KeyFirehose, op.Firehose)
	}
	if op.Tail != nil && !h.anyStale(op.Webhooks) {
		h.tail = op.Tail
		h.put(record.KeyWebhookTail, op.Tail)
	}
	for i := range op.Webhooks {
		d := &op.Webhooks[i]
		w := h.byID[d.ID]
		if w == nil || w.rec.Revision != d.Revision {
			result.Skipped = append(result.Skipped, d.ID)
			continue
		}
		if d.Cursor != nil {
			h.putCursor(w, d.Cursor)
		}
		for _, p := range d.Redelivered {
			h.dropDeadLetter(w, w.findDead(p))
		}
		for _, failed := range d.Failed {
			h.recordFailedRedelivery(w, failed)
		}
		for _, dead := range d.Dead {
			h.addDeadLetter(w, dead)
		}
		if d.Disable != "" {
			h.disable(w, d.Disable, "perigee")
		}
	}
	return result, nil
}

// anyStale reports whether any of the given webhooks has a newer revision. Such a webhook may have left the tail, and
// since its position is not saved, the tail must not move either.
func (h *webhooks) anyStale(updates []DeliveryProgress) bool {
	return slices.ContainsFunc(updates, func(d DeliveryProgress) bool {
		w := h.byID[d.ID]
		return w != nil && w.rec.Revision != d.Revision
	})
}

func (w *webhook) findDead(p *record.Position) int {
	return slices.IndexFunc(w.dead, func(d *record.DeadLetter) bool {
		return d.At.Index == p.Index && d.At.Ordinal == p.Ordinal && d.At.Incarnation == p.Incarnation
	})
}

// addDeadLetter adds a dead letter, and drops the oldest beyond the limits.
func (h *webhooks) addDeadLetter(w *webhook, d *record.DeadLetter) {
	if w.findDead(d.At) >= 0 {
		return // already known
	}
	w.dead = append(w.dead, d)
	h.dead++
	h.put(deadLetterKey(d), d)
	for len(w.dead) > maxDeadLettersPerWebhook {
		h.dropOldest(w)
	}
	for h.dead > maxDeadLetters {
		h.dropOldest(h.withOldestDead())
	}
}

func (h *webhooks) dropOldest(w *webhook) {
	h.dropDeadLetter(w, 0)
	h.edit(w).DeadLettersDropped++
}

// withOldestDead returns the webhook with the oldest dead letter of all.
func (h *webhooks) withOldestDead() *webhook {
	var found *webhook
	for _, id := range slices.Sorted(maps.Keys(h.byID)) {
		w := h.byID[id]
		if len(w.dead) > 0 && (found == nil || cmp.Compare(w.dead[0].LastAt, found.dead[0].LastAt) < 0) {
			found = w
		}
	}
	return found
}

// dropDeadLetter deletes a dead letter. i is -1 if it is already gone.
func (h *webhooks) dropDeadLetter(w *webhook, i int) {
	if i < 0 {
		return
	}
	h.delete(deadLetterKey(w.dead[i]))
	w.dead = slices.Delete(w.dead, i, i+1)
	h.dead--
}

// recordFailedRedelivery replaces a dead letter after a failed redelivery, unless another one was requested since.
func (h *webhooks) recordFailedRedelivery(w *webhook, failed *record.DeadLetter) {
	i := w.findDead(failed.At)
	if i < 0 || w.dead[i].RedeliverAt != failed.RedeliverAt {
		return
	}
	d := proto.CloneOf(failed)
	d.RedeliverAt = 0
	w.dead = append(slices.Delete(w.dead, i, i+1), d) // it is the newest now
	h.put(deadLetterKey(d), d)
}

// selectDeadLetters returns the indexes of the dead letters for some events, or of all if events is
// nil.
func (w *webhook) selectDeadLetters(events []*record.Position) ([]int, *Error) {
	all := make([]int, 0, len(w.dead))
	if events == nil {
		for i := range w.dead {
			all = append(all, i)
		}
		return all, nil
	}
	for _, p := range events {
		i := w.findDead(p)
		if i < 0 {
			return nil, noDeadLetter(w, p)
		}
		all = append(all, i)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

func (h *webhooks) redeliver(w *webhook, op Redeliver, actor string) (Result, *Error) {
	if err := allow.Redeliver(w.rec); err != nil {
		return Result{}, conflictOf(err)
	}
	indexes, err := w.selectDeadLetters(op.Events)
	if err != nil {
		return Result{}, err
	}
	result := unchangedWebhook(w)
	for _, i := range indexes {
		if allow.RedeliverLetter(w.dead[i]) != nil {
			continue
		}
		d := proto.CloneOf(w.dead[i])
		d.RedeliverAt = h.now
		w.dead[i] = d
		h.put(deadLetterKey(d), d)
		result.Count++
	}
	result.Changed = result.Count > 0
	if result.Changed {
		h.emitWebhook(w, &record.Event{
			Type: "webhook.redelivery_requested", Actor: actor, Message: english.Count(result.Count, "dead letter"),
		})
	}
	return result, nil
}

func (h *webhooks) dropDeadLetters(w *webhook, op DropDeadLetters, actor string) (Result, *Error) {
	indexes, err := w.selectDeadLetters(op.Events)
	if err != nil {
		return Result{}, err
	}
	for _, i := range slices.Backward(indexes) {
		h.dropDeadLetter(w, i)
	}
	result := unchangedWebhook(w)
	result.Count, result.Changed = len(indexes), len(indexes) > 0
	if result.Changed {
		h.emitWebhook(w, &record.Event{
			Type: "webhook.dead_letters_dropped", Actor: actor, Message: english.Count(result.Count, "dead letter"),
		})
	}
	return result, nil
}
