package ui

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/internal/english"
)

func (s *Server) addAdminActions() {
	s.addActions("/ui/webhooks", notifyAction())
	s.addActions(webhookRoute,
		&action{name: "test", operation: "test-webhook", label: "Send a test event",
			explain: "Sends one event to the consumer, and shows its response.",
			do: func(v *visit, _ url.Values) (string, string, error) {
				t, err := v.TestWebhook(v.ctx(), v.arg("webhook"))
				if err != nil {
					return "", "", err
				}
				if !t.Delivered {
					return fmt.Sprintf("The consumer did not accept the event: %s %s", t.Error, t.Body), "", nil
				}
				return fmt.Sprintf("The consumer responded with %d after %s.", t.Status, t.Took), "", nil
			}},
		&action{name: "redeliver", operation: "redeliver-dead-letters", label: "Redeliver dead letters",
			explain: "Resends all events that could not be delivered.",
			do: func(v *visit, _ url.Values) (string, string, error) {
				w, err := v.Redeliver(v.ctx(), v.arg("webhook"), nil, writeOptions())
				if err != nil {
					return "", "", err
				}
				return english.Plural(w.Count, "event is", "events are") + " being redelivered.", "", nil
			}},
		&action{name: "disable", operation: "disable-webhook", label: "Disable", danger: true,
			explain: "Delivers nothing until somebody enables the webhook.",
			fields:  func(*visit) ([]field, error) { return []field{reasonField()}, nil },
			do: func(v *visit, form url.Values) (string, string, error) {
				_, err := v.DisableWebhook(v.ctx(), v.arg("webhook"), form.Get("reason"), writeOptions())
				return "The webhook is disabled.", "", err
			}},
		&action{name: "enable", operation: "enable-webhook", label: "Enable", explain: "Delivers events again.",
			fields: func(*visit) ([]field, error) {
				return []field{{Name: "replay", Label: "Also those since it was disabled", Type: "checkbox"}}, nil
			},
			do: func(v *visit, form url.Values) (string, string, error) {
				_, err := v.EnableWebhook(v.ctx(), v.arg("webhook"), form.Get("replay") != "", writeOptions())
				return "The webhook is enabled.", "", err
			}},
		&action{name: "remove", operation: "remove-webhook", label: "Remove", danger: true,
			explain: "Delivers nothing from now on, and deletes the dead letters.",
			do: func(v *visit, _ url.Values) (string, string, error) {
				_, err := v.RemoveWebhook(v.ctx(), v.arg("webhook"), writeOptions())
				return "The webhook is removed.", "/ui/webhooks", err
			}},
	)
	s.addActions("/ui/tokens", &action{name: "create", operation: "create-token", label: "Create a token",
		explain: "The token is shown once, on the next page.",
		fields: func(*visit) ([]field, error) {
			return []field{{Name: "description", Label: "What it is for", Required: true},
				{Name: "team", Label: "Team", Required: true, Help: "* is all teams."},
				{Name: "role", Label: "Role", Type: "select", Options: access.Roles, Value: "deployer"},
				{Name: "stages", Label: "Stages", Help: "Names separated by spaces; empty for all."}}, nil
		},
		do: func(v *visit, form url.Values) (string, string, error) {
			t, err := v.CreateToken(v.ctx(), api.TokenRequest{Team: form.Get("team"), Role: form.Get("role"),
				Description: form.Get("description"), Stages: strings.Fields(form.Get("stages"))}, writeOptions())
			if err != nil {
				return "", "", err
			}
			return "Copy the token now, it is not shown again: " + t.Text, "", nil
		}})
	s.addActions("/ui/tokens/{token}", &action{name: "revoke", operation: "revoke-token", label: "Revoke", danger: true,
		explain: "Requests with this token are rejected from now on.",
		do: func(v *visit, _ url.Values) (string, string, error) {
			_, err := v.RevokeToken(v.ctx(), v.arg("token"), writeOptions())
			return "The token is revoked.", "/ui/tokens", err
		}})
}
