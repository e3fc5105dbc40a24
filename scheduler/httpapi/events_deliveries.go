package httpapi

import (
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// testWebhook sends a test event immediately and returns the outcome.
func (s webhookHandlers) testWebhook(ctx context.Context, in *WebhookPath) (*opResponse[api.WebhookTest], error) {
	v, err := s.view(ctx, ReadParams{})
	if err != nil {
		return nil, err
	}
	r, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	if s.Webhooks == nil {
		return nil, errNoDeliveries()
	}
	return reply(s.Webhooks.Test(ctx, r, writeRequestOf(ctx).actor)), nil
}

func errNoDeliveries() *problem {
	return newProblem(http.StatusServiceUnavailable, "this scheduler does not deliver events yet").
		withKind("unavailable").retryAfter(1)
}

// getDeliveries returns the state of deliveries, which only the leader has.
func (s webhookHandlers) getDeliveries(
	ctx context.Context, v *engine.View, in *webhookInput,
) (*opResponse[api.WebhookDeliveries], error) {
	r, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	if s.Webhooks == nil {
		return nil, errNoDeliveries()
	}
	d, known := s.Webhooks.Deliveries(ctx, r.Id)
	if !known {
		return nil, errNoDeliveries()
	}
	return reply(d), nil
}

type deadLettersInput struct {
	WebhookPath
	ReadParams
	Paging
}

func (s webhookHandlers) listDeadLetters(
	ctx context.Context, v *engine.View, in *deadLettersInput,
) (*opResponse[api.Page[api.DeadLetter]], error) {
	r, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	return page(in.Paging, func(from string, yield func(string, *record.DeadLetter) bool) {
		v.DeadLetters(r.Id, from, func(d *record.DeadLetter) bool {
			return yield(record.DeadLetterKey(d.Webhook, d.At), d)
		})
	}, func(d *record.DeadLetter) (api.DeadLetter, bool) { return deadLetter(d), true })
}

func deadLetter(d *record.DeadLetter) api.DeadLetter {
	return api.DeadLetter{Event: engine.IDAt(d.At).String(), Type: api.EventPrefix + d.Type, Job: d.Job,
		Time:     millis(d.EventAt),
		Attempts: int(d.Attempts), FirstAt: millis(d.FirstAt), LastAt: millis(d.LastAt), Error: d.Error,
		Redelivering: record.OptionalTime(d.RedeliverAt)}
}

func (s webhookHandlers) redeliver(
	ctx context.Context, in *WebhookPath, body *api.DeadLettersRequest,
) (*opResponse[api.WrittenDeadLetters], error) {
	events, err := parseEventIDs(body)
	if err != nil {
		return nil, err
	}
	return s.writeDeadLetters(ctx, core.Redeliver{ID: in.Webhook, Events: events})
}

func (s webhookHandlers) dropDeadLetters(
	ctx context.Context, in *WebhookPath, body *api.DeadLettersRequest,
) (*opResponse[api.WrittenDeadLetters], error) {
	events, err := parseEventIDs(body)
	if err != nil {
		return nil, err
	}
	return s.writeDeadLetters(ctx, core.DropDeadLetters{ID: in.Webhook, Events: events})
}

func (s webhookHandlers) writeDeadLetters(
	ctx context.Context, op core.Op,
) (*opResponse[api.WrittenDeadLetters], error) {
	result, _, err := s.execute(ctx, op)
	if err != nil {
		return nil, err
	}
	result.Revision = 0 // the webhook's revision does not change
	return replyToWrite(result, false, api.WrittenDeadLetters{
		Webhook: result.Webhook, Changed: result.Changed, Count: result.Count,
	}), nil
}

// parseEventIDs returns the positions of the dead letters that a request names; nil means all.
func parseEventIDs(req *api.DeadLettersRequest) ([]*record.Position, error) {
	if req.Events == nil {
		return nil, nil
	}
	var r bodyValidator
	if n := len(req.Events); n == 0 || n > api.MaxEventsNamed {
		return nil, invalidInput("body.events", n, "has %d events: name 1 to %d, or leave it out for all",
			n, api.MaxEventsNamed)
	}
	positions := make([]*record.Position, 0, len(req.Events))
	for i, text := range req.Events {
		id, err := engine.ParseEventID(text)
		if err != nil {
			r.addField(strict.Index("events", i), api.ProblemField{
				Message: "is not the ID of an event: take it from the list of dead letters",
				Value:   strict.Shorten(text),
			})
			continue
		}
		positions = append(positions, id.Position())
	}
	return positions, r.err()
}
