package core

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// CreateWebhook creates a webhook. The record is valid; its id, revision and times are
// ignored.
type CreateWebhook struct{ Webhook *record.Webhook }

func (CreateWebhook) cost() int                    { return 1 }
func (CreateWebhook) subject(rq *requests) subject { return rq.webhookSubject("") }

func (op CreateWebhook) apply(rq *requests) (Result, *Error) {
	return rq.webhooks.create(op, rq.actor)
}

// UpdateWebhook changes which events a webhook delivers, and where.
type UpdateWebhook struct {
	ID      string
	IfMatch *uint64
	Job     string
	Types   []string
	URL     string
	// Description is for people.
	Description string
}

func (UpdateWebhook) cost() int                       { return 1 }
func (op UpdateWebhook) subject(rq *requests) subject { return rq.webhookSubject(op.ID) }

func (op UpdateWebhook) apply(rq *requests) (Result, *Error) {
	return rq.withWebhook(op.ID, op.IfMatch, func(w *webhook) (Result, *Error) {
		return rq.webhooks.update(w, op, rq.actor)
	})
}

// RotateSecret adds a secret to sign deliveries with. Earlier ones stay valid for at most
// Keep (ms).
type RotateSecret struct {
	ID      string
	IfMatch *uint64
	Secret  string
	Keep    int64
}

func (RotateSecret) cost() int                       { return 1 }
func (op RotateSecret) subject(rq *requests) subject { return rq.webhookSubject(op.ID) }

func (op RotateSecret) apply(rq *requests) (Result, *Error) {
	return rq.withWebhook(op.ID, op.IfMatch, func(w *webhook) (Result, *Error) {
		return rq.webhooks.rotate(w, op, rq.actor)
	})
}

// EnableWebhook enables a disabled webhook. It continues where it stopped, or after From.
type EnableWebhook struct {
	ID      string
	IfMatch *uint64
	From    *record.Position
}

func (EnableWebhook) cost() int                       { return 1 }
func (op EnableWebhook) subject(rq *requests) subject { return rq.webhookSubject(op.ID) }

func (op EnableWebhook) apply(rq *requests) (Result, *Error) {
	return rq.withWebhook(op.ID, op.IfMatch, func(w *webhook) (Result, *Error) {
		return rq.webhooks.enable(w, op, rq.actor)
	})
}

// DisableWebhook stops the deliveries of a webhook.
type DisableWebhook struct {
	ID      string
	IfMatch *uint64
	Reason  string
}

func (DisableWebhook) cost() int                       { return 1 }
func (op DisableWebhook) subject(rq *requests) subject { return rq.webhookSubject(op.ID) }

func (op DisableWebhook) apply(rq *requests) (Result, *Error) {
	return rq.withWebhook(op.ID, op.IfMatch, func(w *webhook) (Result, *Error) {
		return rq.webhooks.disable(w, op.Reason, rq.actor), nil
	})
}

// RemoveWebhook removes a webhook.
type RemoveWebhook struct {
	ID      string
	IfMatch *uint64
}

func (RemoveWebhook) cost() int                       { return 1 }
func (op RemoveWebhook) subject(rq *requests) subject { return rq.webhookSubject(op.ID) }

func (op RemoveWebhook) apply(rq *requests) (Result, *Error) {
	return rq.withWebhook(op.ID, op.IfMatch, func(w *webhook) (Result, *Error) {
		return rq.webhooks.remove(w, rq.actor)
	})
}

// maxWebhookSecrets is how many secrets of a webhook are valid at a time.
const maxWebhookSecrets = 3

func (rq *requests) webhookSubject(id string) subject {
	return subject{object: id, fields: rq.webhookFields, team: func(id string) string {
		if w := rq.webhooks.byID[id]; w != nil {
			return w.rec.Team
		}
		return ""
	}}
}

// withWebhook calls fn if the webhook exists and still has the expected revision.
func (rq *requests) withWebhook(id string, ifMatch *uint64, fn func(*webhook) (Result, *Error)) (Result, *Error) {
	w := rq.webhooks.byID[id]
	if w == nil {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("there is no webhook %s", id)}
	}
	if ifMatch != nil && *ifMatch != w.rec.Revision {
		return Result{}, &Error{
			Kind: Stale,
			Detail: fmt.Sprintf("webhook %s has changed in the meantime: its revision is %d, not %d",
				id, w.rec.Revision, *ifMatch),
		}
	}
	return fn(w)
}

func (h *webhooks) edit(w *webhook) *record.Webhook {
	return change(&h.ledger, &w.entry, proto.CloneOf, func(w *record.Webhook) string { return record.WebhookKey(w.Id) })
}

// bumpRevision increments the revision of a webhook and emits an event. It also drops expired
// secrets.
func (h *webhooks) bumpRevision(w *webhook, e *record.Event) Result {
	rec := h.edit(w)
	rec.Revision++
	rec.UpdatedAt, rec.UpdatedBy = h.now, e.Actor
	rec.Secrets = slices.DeleteFunc(rec.Secrets, func(s *record.WebhookSecret) bool {
		return s.ExpiresAt != 0 && s.ExpiresAt <= h.wall()
	})
	h.emitWebhook(w, e)
	return Result{Webhook: rec.Id, Revision: rec.Revision, Changed: true}
}

func (h *webhooks) emitWebhook(w *webhook, e *record.Event) {
	e.Object, e.About = w.rec.Id, []string{w.rec.Team, w.rec.Job}
	h.emit(e)
}

func unchangedWebhook(w *webhook) Result {
	return Result{Webhook: w.rec.Id, Revision: w.rec.Revision}
}

func (h *webhooks) create(op CreateWebhook, actor string) (Result, *Error) {
	team := op.Webhook.Team
	inTeam := 0
	for _, w := range h.byID {
		if w.rec.Team == team {
			inTeam++
		}
	}
	switch {
	case inTeam >= h.maxPerTeam:
		return Result{}, conflict("team %s already has %d webhooks, which is the limit (webhooks.per_team in the "+
			"scheduler's configuration): remove an unused one", team, inTeam)
	case len(h.byID) >= h.maxTotal:
		return Result{}, conflict("there are already %d webhooks, which is the limit (webhooks.most in the "+
			"scheduler's configuration): remove an unused one", len(h.byID))
	}
	rec := proto.CloneOf(op.Webhook)
	rec.Id = h.newID()
	rec.CreatedAt, rec.CreatedBy = h.now, actor
	for _, s := range rec.Secrets {
		s.CreatedAt = h.now
	}
	warnings := h.duplicateWarning(rec)
	w := &webhook{entry: entryOf(rec)}
	h.byID[rec.Id] = w
	result := h.bumpRevision(w, &record.Event{Type: "webhook.created", Actor: actor})
	result.Created, result.Warnings = true, warnings
	return result, nil
}

// duplicateWarning warns about another webhook with the same events and URL.
func (h *webhooks) duplicateWarning(rec *record.Webhook) []string {
	var same []string
	for id, w := range h.byID {
		if o := w.rec; o.Team == rec.Team && o.Job == rec.Job && o.Url == rec.Url && slices.Equal(o.Types, rec.Types) {
			same = append(same, id)
		}
	}
	if len(same) == 0 {
		return nil
	}
	return []string{
		fmt.Sprintf("webhook %s sends the same events to the same URL: they will arrive twice", slices.Min(same)),
	}
}

func (h *webhooks) update(w *webhook, op UpdateWebhook, actor string) (Result, *Error) {
	if o := w.rec; o.Job == op.Job && slices.Equal(o.Types, op.Types) && o.Url == op.URL &&
		o.Description == op.Description {
		return unchangedWebhook(w), nil
	}
	rec := h.edit(w)
	rec.Job, rec.Types, rec.Url, rec.Description = op.Job, op.Types, op.URL, op.Description
	return h.bumpRevision(w, &record.Event{Type: "webhook.updated", Actor: actor}), nil
}

func (h *webhooks) rotate(w *webhook, op RotateSecret, actor string) (Result, *Error) {
	if err := allow.RotateSecret(w.rec); err != nil {
		return Result{}, conflictOf(err)
	}
	rec := h.edit(w)
	for _, s := range rec.Secrets {
		if until := h.wall() + op.Keep; s.ExpiresAt == 0 || s.ExpiresAt > until {
			s.ExpiresAt = until
		}
	}
	rec.Secrets = append([]*record.WebhookSecret{{Key: op.Secret, CreatedAt: h.now}}, rec.Secrets...)
	rec.Secrets = rec.Secrets[:min(len(rec.Secrets), maxWebhookSecrets)]
	return h.bumpRevision(w, &record.Event{Type: "webhook.secret_rotated", Actor: actor}), nil
}

func (h *webhooks) enable(w *webhook, op EnableWebhook, actor string) (Result, *Error) {
	if allow.EnableWebhook(w.rec) != nil {
		return unchangedWebhook(w), nil
	}
	rec := h.edit(w)
	rec.Disabled, rec.DisabledReason, rec.DisabledAt = false, "", 0
	if op.From != nil {
		rec.From = op.From
		h.putCursor(w, nil)
	}
	return h.bumpRevision(w, &record.Event{Type: "webhook.enabled", Actor: actor}), nil
}

func (h *webhooks) disable(w *webhook, reason, actor string) Result {
	if allow.DisableWebhook(w.rec) != nil {
		return unchangedWebhook(w)
	}
	rec := h.edit(w)
	rec.Disabled, rec.DisabledReason, rec.DisabledAt = true, reason, h.now
	if w.cursor.GetAtTail() && h.tail != nil { // it no longer moves with the tail
		stopped := proto.CloneOf(w.cursor)
		stopped.AtTail, stopped.Through = false, h.tail.Through
		h.putCursor(w, stopped)
	}
	return h.bumpRevision(w, &record.Event{Type: "webhook.disabled", Actor: actor, Reason: reason})
}

func (h *webhooks) remove(w *webhook, actor string) (Result, *Error) {
	result := h.bumpRevision(w, &record.Event{Type: "webhook.removed", Actor: actor})
	w.gone = true
	delete(h.byID, w.rec.Id)
	h.putCursor(w, nil)
	for _, d := range w.dead {
		h.delete(deadLetterKey(d))
	}
	h.dead -= len(w.dead)
	return result, nil
}

// putCursor saves the position of a webhook; nil makes it start anew.
func (h *webhooks) putCursor(w *webhook, cursor *record.WebhookCursor) {
	if cursor == nil && w.cursor == nil {
		return
	}
	w.cursor = cursor
	h.write(record.WebhookCursorKey(w.rec.Id), func() Record {
		if cursor == nil {
			return nil
		}
		return cursor
	})
}

// load adds a record from the journal.
func (h *webhooks) load(r Record) {
	switch r := r.(type) {
	case *record.Webhook:
		h.byID[r.Id] = &webhook{entry: entryOf(r)}
	case *record.WebhookTail:
		h.tail = r
	case *record.WebhookCursor:
		if r.Id != record.KeyFirehose { // which no decision depends on
			h.cursors = append(h.cursors, r)
		}
	case *record.DeadLetter:
		h.letters = append(h.letters, r)
	}
}

// link connects the loaded records, and deletes the leftovers of removed webhooks.
func (h *webhooks) link() {
	for _, cursor := range h.cursors {
		if w := h.byID[cursor.Id]; w != nil {
			w.cursor = cursor
		} else {
			h.delete(record.WebhookCursorKey(cursor.Id))
		}
	}
	slices.SortFunc(h.letters, func(a, b *record.DeadLetter) int {
		return cmp.Or(cmp.Compare(a.LastAt, b.LastAt), cmp.Compare(deadLetterKey(a), deadLetterKey(b)))
	})
	for _, d := range h.letters {
		if w := h.byID[d.Webhook]; w != nil {
			w.dead = append(w.dead, d)
			h.dead++
		} else {
			h.delete(deadLetterKey(d))
		}
	}
	h.cursors, h.letters = nil, nil
}

func positionName(p *record.Position) string {
	return fmt.Sprintf("%s-%d-%d", p.GetIncarnation(), p.GetIndex(), p.GetOrdinal())
}

// noDeadLetter returns the error for an event that is not a dead letter of the webhook.
func noDeadLetter(w *webhook, p *record.Position) *Error {
	return &Error{Kind: NotFound, Detail: fmt.Sprintf("webhook %s has no dead letter %s", w.rec.Id, positionName(p)),
		Fields: []api.ProblemField{{Location: "events", Value: positionName(p), Message: "is not a dead letter"}}}
}

func deadLetterKey(d *record.DeadLetter) string { return record.DeadLetterKey(d.Webhook, d.At) }
