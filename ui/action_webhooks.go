package ui

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

func (s *Server) addWebhookActions() {
	s.addActions("/ui/webhooks", notifyAction())
	s.addActions(webhookRoute,
		&action{name: "test", operation: "test-webhook", label: "Send a test event", basis: webhookBasis,
			explain: "Sends one event to the consumer, and shows its response.", do: testWebhook},
		&action{name: "redeliver", operation: "redeliver-dead-letters", label: "Redeliver dead letters",
			explain: "Resends all events that could not be delivered.", basis: webhookBasis,
			do: func(v *visit, in submission) (result, error) {
				w, err := v.Redeliver(v.ctx(), v.arg("webhook"), nil, in.options())
				if err != nil {
					return result{}, err
				}
				return result{text: "Queued " + english.Count(w.Count, "event") + " for delivery."}, nil
			}},
		&action{name: "disable", operation: "disable-webhook", label: "Disable", danger: true, basis: webhookBasis,
			explain: "Delivers nothing until somebody enables the webhook.", fields: staticFields(reasonField()),
			do: func(v *visit, in submission) (result, error) {
				_, err := v.DisableWebhook(v.ctx(), v.arg("webhook"), in.Get("reason"), in.options())
				return result{text: "Disabled the webhook."}, err
			}},
		&action{name: "enable", operation: "enable-webhook", label: "Enable", basis: webhookBasis,
			explain: "Delivers events again.",
			fields: staticFields(field{Name: "replay", Label: "Start where it stopped", Type: "checkbox", Value: "yes",
				Help: "Otherwise it skips the events that were waiting, and those since it was disabled."}),
			do: func(v *visit, in submission) (result, error) {
				_, err := v.EnableWebhook(v.ctx(), v.arg("webhook"), isChecked(in.Values, "replay"), in.options())
				return result{text: "Enabled the webhook."}, err
			}},
		&action{name: "remove", operation: "remove-webhook", label: "Remove", danger: true, basis: webhookBasis,
			explain: "Delivers nothing from now on, and deletes the dead letters.",
			do: func(v *visit, in submission) (result, error) {
				_, err := v.RemoveWebhook(v.ctx(), v.arg("webhook"), in.options())
				return result{text: "Removed the webhook.", next: "/ui/webhooks"}, err
			}},
	)
}

func webhookBasis(v *visit, _ url.Values) (subject, error) {
	w, err := v.Webhook(v.ctx(), v.arg("webhook"))
	if err != nil {
		return subject{}, err
	}
	const maxTypesNamed = 6
	return subject{Name: "the webhook to " + w.URL, version: fmt.Sprint(w.Revision), Facts: []fact{
		{"Description", w.Description},
		{"Team", w.Team},
		{"Jobs", cmp.Or(w.Job, "all")},
		{"Events", cmp.Or(english.List(w.Types, maxTypesNamed), "all")},
		{"Disabled", factIf(w.State == api.WebhookDisabled, cmp.Or(w.Reason, "yes"))},
	}}, nil
}

func testWebhook(v *visit, _ submission) (result, error) {
	t, err := v.TestWebhook(v.ctx(), v.arg("webhook"))
	if err != nil {
		return result{}, err
	}
	if !t.Delivered {
		return result{}, errors.New("the test failed: " + t.Error)
	}
	return result{text: fmt.Sprintf("The consumer responded with %d after %s.", t.Status, t.Took)}, nil
}
