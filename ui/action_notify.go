package ui

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// autoFormat is the option that infers the message format from the URL.
const autoFormat = "what the address suggests"

// notifyAction returns the action that creates a notification.
func notifyAction() *action {
	return &action{name: "notify", operation: "create-webhook", label: "Notify people",
		explain:      "Sends messages about a team's jobs: at most one in 5 minutes, and none while nothing happens.",
		needsNoBasis: "it adds a webhook, and changes none",
		fields: func(v *visit) ([]field, error) {
			all := []field{
				{
					Name:     "url",
					Label:    "To",
					Required: true,
					Help: "Email addresses with commas between them, or the URL of an incoming webhook of " +
						"Slack or Teams.",
				},
				{
					Name:    "format",
					Label:   "Form of the messages",
					Type:    "select",
					Options: []string{autoFormat, api.FormatSlack, api.FormatTeams},
					Help:    "Many other chats accept Slack's.",
				},
				{
					Name:     "team",
					Label:    "Team",
					Required: true,
					Value:    v.soleTeam(),
					Help:     "* is all teams.",
				},
				{Name: "job", Label: "Jobs", Help: "A pattern such as shop/prod/*, or empty for all jobs of the team."},
			}
			for _, t := range api.Topics() {
				checkbox := field{Name: t.Name, Label: t.Means, Type: "checkbox"}
				if t.Usual {
					checkbox.Value = "yes"
				}
				all = append(all, checkbox)
			}
			return all, nil
		},
		do: func(v *visit, in submission) (result, error) {
			q := api.WebhookRequest{
				URL:    api.NotificationURL(in.Get("url")),
				Team:   formName(in.Values, "team"),
				Job:    formName(in.Values, "job"),
				Format: in.Get("format"),
			}
			if q.Format == autoFormat {
				q.Format = api.FormatFor(q.URL)
			}
			for _, t := range api.Topics() {
				if isChecked(in.Values, t.Name) {
					q.Types = append(q.Types, t.Types...)
				}
			}
			slices.Sort(q.Types)
			q.Types = slices.Compact(q.Types)
			switch {
			case q.Format == "" && !strings.Contains(q.URL, "://"):
				return result{}, fieldError{"url", "enter email addresses, or a URL"}
			case q.Format == "":
				return result{}, fieldError{"format",
					"the URL is neither Slack's nor Teams': choose which messages it accepts"}
			case len(q.Types) == 0:
				return result{}, fieldError{api.Topics()[0].Name, "choose what the messages are about"}
			}
			created, err := v.CreateWebhook(v.ctx(), q, in.options())
			if err != nil {
				return result{}, err
			}
			text := "Created the notification. Send a test to see whether it works."
			return result{text: text, next: pathOf("ui/webhooks", created.ID)}, nil
		}}
}
