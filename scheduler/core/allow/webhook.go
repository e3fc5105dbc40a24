package allow

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// EnableWebhook is the rule for enabling a webhook.
func EnableWebhook(w *record.Webhook) error { return effectIf(w.Disabled) }

// DisableWebhook is the rule for disabling a webhook.
func DisableWebhook(w *record.Webhook) error { return effectIf(!w.Disabled) }

// RotateSecret is the rule for giving a webhook a new secret.
func RotateSecret(w *record.Webhook) error {
	if w.Format != "" {
		return fmt.Errorf("webhook %s sends notifications, which are not signed", w.Id)
	}
	return nil
}

// Redeliver is the rule for redelivering any dead letters of a webhook.
func Redeliver(w *record.Webhook) error {
	if w.Disabled {
		return fmt.Errorf("webhook %s is disabled: enable it first", w.Id)
	}
	return nil
}

// RedeliverLetter is the rule for one dead letter, whose redelivery may have been requested already.
func RedeliverLetter(d *record.DeadLetter) error { return effectIf(d.RedeliverAt == 0) }
