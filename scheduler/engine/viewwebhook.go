package engine

import "github.com/perigee-sched/perigee/scheduler/record"

// Webhook returns a webhook, or nil if there is none.
func (v *View) Webhook(id string) *record.Webhook {
	w, _ := v.records.Get(record.WebhookKey(id)).(*record.Webhook)
	return w
}

// Webhooks yields the webhooks with ids from the given one on, by id, which means by age.
func (v *View) Webhooks(from string, yield func(*record.Webhook) bool) {
	ascendKind(v.records, record.WebhookKey(from), yield)
}

// WebhookCursor returns the saved position of a webhook, or nil if there is none yet.
func (v *View) WebhookCursor(id string) *record.WebhookCursor {
	c, _ := v.records.Get(record.WebhookCursorKey(id)).(*record.WebhookCursor)
	return c
}

// WebhookTail returns the saved position of all webhooks that keep up, or nil if there is none yet.
func (v *View) WebhookTail() *record.WebhookTail {
	t, _ := v.records.Get(record.KeyWebhookTail).(*record.WebhookTail)
	return t
}

// Firehose returns the saved position of the firehose, or nil if there is none yet.
func (v *View) Firehose() *record.WebhookCursor {
	c, _ := v.records.Get(record.KeyFirehose).(*record.WebhookCursor)
	return c
}

// DeadLetters yields the events that a webhook could not deliver, in event order, from a key on; "" is
// the first.
func (v *View) DeadLetters(webhook, from string, yield func(*record.DeadLetter) bool) {
	prefix := record.PrefixDeadLetter + webhook + "/"
	ascend(v.records, prefix, max(prefix, from), yield)
}
