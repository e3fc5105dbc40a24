package cli

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
)

func webhookShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show WEBHOOK", Short: "Show a webhook and its deliveries", Args: cobra.ExactArgs(1),
		ValidArgsFunction: completeWebhooks(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			w, err := c.Webhook(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			d, err := c.Deliveries(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			details := struct {
				*api.Webhook
				Deliveries *api.WebhookDeliveries `json:"deliveries"`
			}{w, d}
			return a.show(details, func() { printWebhook(a.output, w, d) })
		}),
	}
}

func printWebhook(o *output, w *api.Webhook, d *api.WebhookDeliveries) {
	o.printf("%s is %s: it sends %s to %s.\n", w.ID, o.paint(webhookStyles[w.State], w.State),
		describeWebhookEvents(*w), w.URL)
	if w.Description != "" {
		o.println(w.Description)
	}
	if note := webhookNote(o, *w); note != "" {
		o.printf("It is %s %s\n", w.State, note)
	}
	o.printf("Created by %s %s ago, revision %d; %s.\n", w.CreatedBy, preciseDuration(o.now().Sub(w.CreatedAt)),
		w.Revision, describeSecrets(w.Secrets))
	o.printf("Delivered %d, failed %s; %s, %d of them in flight; %s.\n",
		d.Delivered, english.Count(int(d.Failed), "attempt"),
		english.Count(d.Waiting, "event")+" waiting", d.UnderWay, english.Count(w.DeadLetters, "dead letter"))
	if d.Reading != "" {
		o.printf("It is behind, and reads from the %s: it has reached %s of %s.\n", d.Reading, d.Through, d.Newest)
	}
	for _, warning := range lostEventWarnings(w, d) {
		o.println(o.paint(yellow, "warning:"), warning)
	}
	printSection(o, d.Held, []string{"BLOCKED", "EVENTS", "ATTEMPTS", "NEXT", "BECAUSE"}, func(h api.HeldJob) []string {
		return []string{
			cmp.Or(h.Job, "(no job)"), fmt.Sprint(h.Waiting), fmt.Sprint(h.Attempts),
			"in " + preciseDuration(max(0, h.RetryAt.Sub(o.now()))), h.Error,
		}
	})
	printSection(o, d.Attempts, []string{"WHEN", "EVENT", "TYPE", "JOB", "TOOK", "RESPONSE"},
		func(at api.WebhookAttempt) []string {
			response := o.paint(green, fmt.Sprint(at.Status))
			if at.Error != "" {
				response = o.paint(red, at.Error)
			}
			return []string{
				o.clock(at.At), at.Event, strings.TrimPrefix(at.Type, api.EventPrefix), at.Job,
				at.Took.Std().Round(time.Millisecond).String(), response,
			}
		})
}

// lostEventWarnings describes the events that a webhook did not get, or may not get.
func lostEventWarnings(w *api.Webhook, d *api.WebhookDeliveries) (warnings []string) {
	if d.NotRead != "" {
		warnings = append(warnings, d.NotRead)
	}
	for _, g := range d.Gaps {
		warnings = append(warnings, describeWebhookGap(g))
	}
	if d.Untold > 0 {
		warnings = append(warnings,
			english.Count(int(d.Untold), "event")+" no longer kept when it got to them, and not sent")
	}
	if w.DeadLettersDropped > 0 {
		warnings = append(warnings,
			english.Count(int(w.DeadLettersDropped), "dead letter")+" dropped, because there were too many")
	}
	return warnings
}

func describeSecrets(list []api.WebhookSecret) string {
	if len(list) == 0 {
		return "not signed"
	}
	s := english.Count(len(list), "valid secret")
	if n := len(list); n > 1 && list[n-1].ExpiresAt != nil {
		s += ", the oldest until " + list[n-1].ExpiresAt.Local().Format("2006-01-02 15:04")
	}
	return s
}

func webhookTestCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "test WEBHOOK", Short: "Send a test event, and show the response", Args: cobra.ExactArgs(1),
		Long: `Sends a signed test event of type dev.perigee.webhook.test, even if the webhook is disabled,
and shows the response. The exit status is 1 if the consumer did not accept the event. If it did,
waiting events are retried immediately.`,
		ValidArgsFunction: completeWebhooks(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := c.TestWebhook(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			took := t.Took.Std().Round(time.Millisecond)
			if !t.Delivered {
				text := fmt.Errorf("the consumer did not accept %s, in %s: %s", t.Event, took, t.Error)
				if err := a.show(t, nil); err != nil {
					return err
				}
				return &exit.Error{Code: exit.Failed, Err: text, Quiet: a.isJSON()}
			}
			return a.show(t, func() {
				a.printf("The consumer accepted %s: it responded with %d in %s.\n", t.Event, t.Status, took)
				if t.Error != "" {
					a.println("Rejected recipients:", t.Error)
				}
				if t.Body != "" {
					a.println("Response:", t.Body)
				}
			})
		}),
	}
}

func describeWebhookGap(g api.WebhookGap) string {
	incarnation, _, _ := strings.Cut(g.After, "-")
	if !strings.HasPrefix(g.Through, incarnation+"-") {
		return fmt.Sprintf("the state was restored: any events between %s and the restore were lost or undone", g.After)
	}
	return fmt.Sprintf("events after %s, through %s, were no longer kept when it got to them, and were not sent",
		g.After, g.Through)
}
