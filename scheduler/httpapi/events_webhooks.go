package httpapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// webhookHandlers handles operations on webhooks.
type webhookHandlers struct{ *handlerDeps }

type listWebhooksInput struct {
	ReadParams
	Paging
	Team  string `query:"team" maxLength:"63" doc:"Team that owns the webhooks; * for those of all teams"`
	State string `query:"state" enum:"active,failing,disabled" doc:"State of the webhooks"`
	URL   string `query:"url" maxLength:"2048" doc:"Part of the URL"`
}

func (s webhookHandlers) listWebhooks(
	ctx context.Context, v *engine.View, in *listWebhooksInput,
) (*opResponse[api.Page[api.Webhook]], error) {
	c := callerOf(ctx)
	return page(in.Paging, func(from string, yield func(string, *record.Webhook) bool) {
		v.Webhooks(from, func(r *record.Webhook) bool { return yield(r.Id, r) })
	}, func(r *record.Webhook) (out api.Webhook, ok bool) {
		if (in.Team == "" || in.Team == r.Team) && strings.Contains(api.ShownURL(r.Format, r.Url), in.URL) &&
			c.mayOperate(r.Team, r.Job) {
			out = webhookOf(v, r)
			ok = in.State == "" || in.State == out.State
		}
		return out, ok
	})
}

type webhookInput struct {
	WebhookPath
	ReadParams
}

func (s webhookHandlers) getWebhook(
	ctx context.Context, v *engine.View, in *webhookInput,
) (*opResponse[api.Webhook], error) {
	r, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	out := reply(webhookOf(v, r))
	out.Body.Actions = s.newActionFinder(ctx, v).ofWebhook(r)
	out.ETag = etag(r.Revision)
	return out, nil
}

// webhookOf returns the API's form of a webhook, without its secrets.
func webhookOf(v *engine.View, r *record.Webhook) api.Webhook {
	w := api.Webhook{ID: r.Id, Revision: r.Revision, Team: r.Team, Job: r.Job, Types: r.Types,
		URL: api.ShownURL(r.Format, r.Url), Format: r.Format, Description: r.Description,
		State: api.WebhookActive, Secrets: []api.WebhookSecret{}, DeadLettersDropped: r.DeadLettersDropped,
		CreatedAt: millis(r.CreatedAt), CreatedBy: r.CreatedBy, UpdatedAt: millis(r.UpdatedAt), UpdatedBy: r.UpdatedBy}
	now := time.Now().UnixMilli()
	for _, secret := range r.Secrets {
		if secret.ExpiresAt == 0 || secret.ExpiresAt > now {
			w.Secrets = append(w.Secrets, api.WebhookSecret{
				CreatedAt: millis(secret.CreatedAt), ExpiresAt: record.OptionalTime(secret.ExpiresAt),
			})
		}
	}
	v.DeadLetters(r.Id, "", func(*record.DeadLetter) bool { w.DeadLetters++; return true })
	switch c := v.WebhookCursor(r.Id); {
	case r.Disabled:
		w.State, w.Reason, w.Since = api.WebhookDisabled, r.DisabledReason, record.OptionalTime(r.DisabledAt)
	case c.GetFailingSince() != 0:
		w.State, w.Reason, w.Since, w.RetryAt = api.WebhookFailing, c.LastError, record.OptionalTime(c.FailingSince),
			record.OptionalTime(c.RetryAt)
	}
	return w
}

// writeWebhook executes a write of a webhook. If secret is set, the write creates a secret, which the
// response contains. A repeated request returns the same secret, unless another write has happened since.
func (s webhookHandlers) writeWebhook(
	ctx context.Context, op core.Op, secret bool,
) (*opResponse[api.WrittenWebhook], error) {
	result, v, err := s.execute(ctx, op)
	if err != nil {
		return nil, err
	}
	out := replyToWrite(result, result.Created, api.WrittenWebhook{
		// If it is gone by now.
		Webhook: api.Webhook{ID: result.Webhook, Revision: result.Revision, Secrets: []api.WebhookSecret{}},
		Changed: result.Changed, Created: result.Created, Warnings: result.Warnings,
	})
	if r := v.Webhook(result.Webhook); r != nil {
		out.Body.Webhook = webhookOf(v, r)
		if secret && len(r.Secrets) > 0 && r.Revision == result.Revision {
			out.Body.Secret = r.Secrets[0].Key
		}
	}
	return out, nil
}

// webhookBody is embedded in the input of operations that take a webhook.
type webhookBody struct{}

// read implements bodyReader. It only decodes, because validation depends on the webhook being changed.
func (webhookBody) read(ctx context.Context, body []byte) (*api.WebhookRequest, error) {
	tree, err := parseBody(ctx, body)
	if err != nil {
		return nil, err
	}
	var (
		r   bodyValidator
		req api.WebhookRequest
	)
	r.add("", strict.Fill(tree, &req, "json"))
	return &req, r.err()
}

func (s webhookHandlers) checkWebhook(r *bodyValidator, req *api.WebhookRequest) error {
	if len(r.errs) == 0 {
		r.addInvalid(req.Validate())
	}
	if len(r.errs) == 0 && s.Webhooks != nil {
		if err := s.Webhooks.CheckTarget(req.Format, req.URL); err != nil {
			r.addField("url", api.ProblemField{Message: err.Error(), Value: api.ShownURL(req.Format, req.URL)})
		}
	}
	return r.err()
}

// newSecret returns the text of a new secret.
func newSecret() string {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return api.WebhookSecretOf(key)
}

func (s webhookHandlers) createWebhook(
	ctx context.Context, _ *webhookBody, req *api.WebhookRequest,
) (*opResponse[api.WrittenWebhook], error) {
	req.Normalize()
	if err := s.checkWebhook(new(bodyValidator), req); err != nil {
		return nil, err
	}
	if c := callerOf(ctx); !c.mayOperate(req.Team, req.Job) {
		return nil, c.forbidden("this requires %s", webhookGrant(req.Team, req.Job))
	}
	var secrets []*record.WebhookSecret
	if req.Format == "" { // receivers of other formats do not verify signatures
		secrets = []*record.WebhookSecret{{Key: cmp.Or(req.Secret, newSecret())}}
	}
	v, err := s.view(ctx, ReadParams{})
	if err != nil {
		return nil, err
	}
	return s.writeWebhook(ctx, core.CreateWebhook{Webhook: &record.Webhook{
		Team: req.Team, Job: req.Job, Types: req.Types, Url: req.URL, Format: req.Format, Description: req.Description,
		Secrets: secrets, From: positionAfter(v),
	}}, true)
}

// positionAfter returns a position after all events of a view.
func positionAfter(v *engine.View) *record.Position {
	return engine.EventID{Incarnation: v.Cluster().GetIncarnation(), Index: v.Index + 1}.Before().Position()
}

// WebhookChange holds the parameters of changes to a webhook.
type WebhookChange struct {
	WebhookPath
	Match
}

type updateWebhookInput struct {
	WebhookChange
	webhookBody
}

func (s webhookHandlers) updateWebhook(
	ctx context.Context, in *updateWebhookInput, req *api.WebhookRequest,
) (*opResponse[api.WrittenWebhook], error) {
	v, err := s.view(ctx, ReadParams{})
	if err != nil {
		return nil, err
	}
	existing, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	var r bodyValidator
	if req.Team == "" {
		req.Team = existing.Team
	}
	req.Format = cmp.Or(req.Format, existing.Format)
	if req.URL == api.ShownURL(existing.Format, existing.Url) {
		req.URL = existing.Url
	}
	req.Normalize()
	if req.Format != existing.Format {
		r.addField("format", api.ProblemField{Value: req.Format, Message: "cannot be changed: make another webhook"})
	}
	if req.Team != existing.Team {
		r.addField("team", api.ProblemField{
			Value: req.Team, Message: "cannot be changed: this webhook is of team " + existing.Team + "; make another",
		})
	}
	if req.Secret != "" {
		r.addField("secret", api.ProblemField{Message: "can only be rotated: POST …/rotate-secret"})
	}
	if err := s.checkWebhook(&r, req); err != nil {
		return nil, err
	}
	if c := callerOf(ctx); !c.mayOperate(existing.Team, req.Job) {
		return nil, c.forbidden("this requires %s", webhookGrant(existing.Team, req.Job))
	}
	return s.writeWebhook(ctx, core.UpdateWebhook{ID: in.Webhook, IfMatch: in.revision,
		Job: req.Job, Types: req.Types, URL: req.URL, Description: req.Description}, false)
}

func (s webhookHandlers) removeWebhook(
	ctx context.Context, in *WebhookChange,
) (*opResponse[api.WrittenWebhook], error) {
	v := s.Scheduler.View()
	existing := v.Webhook(in.Webhook)
	out, err := s.writeWebhook(ctx, core.RemoveWebhook{ID: in.Webhook, IfMatch: in.revision}, false)
	if err == nil && existing != nil { // return the webhook as it was before its removal
		revision := out.Body.Revision
		out.Body.Webhook = webhookOf(v, existing)
		out.Body.Revision = revision
	}
	return out, err
}

func (s webhookHandlers) rotateSecret(
	ctx context.Context, in *WebhookChange, req *api.RotateSecretRequest,
) (*opResponse[api.WrittenWebhook], error) {
	overlap := api.DefaultSecretKeep
	if req.Keep != nil {
		overlap = *req.Keep
	}
	if overlap < 0 || overlap > api.MaxSecretKeep {
		return nil, invalidInput("body.keep", overlap.String(), "is %s: it must be from 0s to %s",
			overlap, api.MaxSecretKeep)
	}
	if req.Secret == "" {
		req.Secret = newSecret()
	}
	if _, err := api.WebhookKey(req.Secret); err != nil {
		return nil, invalidInput("body.secret", nil, "%v", err)
	}
	return s.writeWebhook(ctx, core.RotateSecret{
		ID: in.Webhook, IfMatch: in.revision, Secret: req.Secret, Keep: overlap.Millis(),
	}, true)
}

func (s webhookHandlers) enableWebhook(
	ctx context.Context, in *WebhookChange, req *api.EnableWebhookRequest,
) (*opResponse[api.WrittenWebhook], error) {
	op := core.EnableWebhook{ID: in.Webhook, IfMatch: in.revision}
	if skipsEvents := req.Replay != nil && !*req.Replay; skipsEvents {
		v, err := s.view(ctx, ReadParams{})
		if err != nil {
			return nil, err
		}
		op.From = positionAfter(v)
	}
	return s.writeWebhook(ctx, op, false)
}

func (s webhookHandlers) disableWebhook(
	ctx context.Context, in *WebhookChange, body *api.SteerRequest,
) (*opResponse[api.WrittenWebhook], error) {
	reason := cmp.Or(body.Reason, "by "+writeRequestOf(ctx).actor)
	return s.writeWebhook(ctx, core.DisableWebhook{ID: in.Webhook, IfMatch: in.revision, Reason: reason}, false)
}
