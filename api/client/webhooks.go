package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/perigee-sched/perigee/api"
)

// WebhookFilter selects webhooks. Empty fields match everything.
type WebhookFilter struct {
	Team   string // api.AllTeams for webhooks that get the events of all teams
	State  string
	URL    string // substring of the URL
	Limit  int
	Cursor string
}

func webhookPath(id string) string { return "/v1/webhooks/" + url.PathEscape(id) }

// Webhooks returns one page of webhooks, oldest first.
func (c *Client) Webhooks(ctx context.Context, f WebhookFilter) (*api.Page[api.Webhook], error) {
	q := listQuery(f.Limit, f.Cursor)
	setParam(q, "team", f.Team)
	setParam(q, "state", f.State)
	setParam(q, "url", f.URL)
	return get[api.Page[api.Webhook]](ctx, c, "/v1/webhooks", q)
}

// Webhook returns one webhook.
func (c *Client) Webhook(ctx context.Context, id string) (*api.Webhook, error) {
	return get[api.Webhook](ctx, c, webhookPath(id), nil)
}

// CreateWebhook creates a webhook that sends events to a URL. Only this response contains the secret.
func (c *Client) CreateWebhook(ctx context.Context, r api.WebhookRequest, o WriteOptions) (*api.WrittenWebhook, error) {
	return c.writeWebhook(ctx, http.MethodPost, "/v1/webhooks", r, o)
}

// UpdateWebhook changes the URL of a webhook and the events that it gets.
func (c *Client) UpdateWebhook(
	ctx context.Context, id string, r api.WebhookRequest, o WriteOptions,
) (*api.WrittenWebhook, error) {
	return c.writeWebhook(ctx, http.MethodPut, webhookPath(id), r, o)
}

// RemoveWebhook deletes a webhook with its dead letters.
func (c *Client) RemoveWebhook(ctx context.Context, id string, o WriteOptions) (*api.WrittenWebhook, error) {
	return c.writeWebhook(ctx, http.MethodDelete, webhookPath(id), nil, o)
}

// RotateSecret replaces the secret that signs deliveries. Only this response contains the new secret.
func (c *Client) RotateSecret(
	ctx context.Context, id string, r api.RotateSecretRequest, o WriteOptions,
) (*api.WrittenWebhook, error) {
	return c.writeWebhook(ctx, http.MethodPost, webhookPath(id)+"/rotate-secret", r, o)
}

// EnableWebhook enables a disabled webhook. It gets new events, and with replay also those since it was
// disabled.
func (c *Client) EnableWebhook(
	ctx context.Context, id string, replay bool, o WriteOptions,
) (*api.WrittenWebhook, error) {
	return c.writeWebhook(ctx, http.MethodPost, webhookPath(id)+"/enable", api.EnableWebhookRequest{Replay: &replay}, o)
}

// DisableWebhook stops the deliveries of a webhook.
func (c *Client) DisableWebhook(ctx context.Context, id, reason string, o WriteOptions) (*api.WrittenWebhook, error) {
	return c.writeWebhook(ctx, http.MethodPost, webhookPath(id)+"/disable", api.SteerRequest{Reason: reason}, o)
}

func (c *Client) writeWebhook(
	ctx context.Context, method, path string, body any, o WriteOptions,
) (*api.WrittenWebhook, error) {
	return writeTo[api.WrittenWebhook](ctx, c, method, path, body, o)
}

func writeTo[T any](ctx context.Context, c *Client, method, path string, body any, o WriteOptions) (*T, error) {
	r := request{method: method, path: path}
	var err error
	r.body, err = encode(body)
	if err != nil {
		return nil, err
	}
	return writeAs[T](ctx, c, r, o)
}

// TestWebhook sends a test event and returns the result. It does not retry.
func (c *Client) TestWebhook(ctx context.Context, id string) (*api.WebhookTest, error) {
	resp, err := c.send(ctx, request{method: http.MethodPost, path: webhookPath(id) + "/test"})
	if err != nil {
		return nil, err
	}
	out := new(api.WebhookTest)
	return out, c.decode(resp, out)
}

// Deliveries returns the progress of a webhook's deliveries.
func (c *Client) Deliveries(ctx context.Context, id string) (*api.WebhookDeliveries, error) {
	return get[api.WebhookDeliveries](ctx, c, webhookPath(id)+"/deliveries", nil)
}

// DeadLetters returns one page of the events that could not be delivered to a webhook, in the order of
// the events.
func (c *Client) DeadLetters(
	ctx context.Context, id string, limit int, cursor string,
) (*api.Page[api.DeadLetter], error) {
	return get[api.Page[api.DeadLetter]](ctx, c, webhookPath(id)+"/dead-letters", listQuery(limit, cursor))
}

// Redeliver redelivers the dead letters of the given events, or all of them if events is empty.
func (c *Client) Redeliver(
	ctx context.Context, id string, events []string, o WriteOptions,
) (*api.WrittenDeadLetters, error) {
	return writeTo[api.WrittenDeadLetters](ctx, c, http.MethodPost, webhookPath(id)+"/dead-letters/redeliver",
		api.DeadLettersRequest{Events: events}, o)
}

// DropDeadLetters deletes the dead letters of the given events, or all of them if events is empty.
func (c *Client) DropDeadLetters(
	ctx context.Context, id string, events []string, o WriteOptions,
) (*api.WrittenDeadLetters, error) {
	return writeTo[api.WrittenDeadLetters](ctx, c, http.MethodDelete, webhookPath(id)+"/dead-letters",
		api.DeadLettersRequest{Events: events}, o)
}
