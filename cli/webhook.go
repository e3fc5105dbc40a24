package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/paging"
)

func webhookCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "webhook", Short: "Send events to URLs",
		Long: `Sends events to URLs: signed, in order for each job, and retried until the consumer accepts
them. docs/users/webhooks.md describes how a consumer verifies them.`,
	}
	c.AddCommand(webhookCreateCommand(a), webhookListCommand(a), webhookShowCommand(a), webhookUpdateCommand(a),
		webhookRemoveCommand(a),
		webhookRotateCommand(a), webhookTestCommand(a), webhookEnableCommand(a), webhookDisableCommand(a),
		deadLetterNoun(a), redeliverCommand(a))
	return c
}

// addWebhookFlags adds flags that select the events of a webhook.
func addWebhookFlags(c *cobra.Command, r *api.WebhookRequest) {
	c.Flags().StringVar(&r.Job, "job", "", "only jobs that match a pattern, such as 'web/prod/*'")
	c.Flags().StringSliceVar(&r.Types, "type", nil,
		"only event types that match patterns, such as 'task.*',deploy.failed; may be repeated")
	c.Flags().StringVarP(&r.Description, "description", "m", "", "description, such as the purpose")
}

func webhookCreateCommand(a *app) *cobra.Command {
	var r api.WebhookRequest
	c := &cobra.Command{
		Use: "create URL", Short: "Send events to a URL", Args: cobra.ExactArgs(1),
		Long: `Sends new events to a URL, and prints the secret that signs deliveries, once. The events
are those of one team; --team '*' sends those of all teams, and those without a team.`,
		Example: "  perigee webhook create https://bot.example.com/perigee --job 'web/prod/*' --type " +
			"deploy.failed,'task.*'\n" +
			"  perigee webhook create https://billing.example.com/runs --team etl --type 'run.*' -m billing",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r.URL = args[0]
			created, err := c.CreateWebhook(cmd.Context(), r, client.WriteOptions{})
			if err != nil {
				return err
			}
			return showSecret(a.output, created, fmt.Sprintf("Webhook %s sends %s to %s.\n",
				created.ID, describeWebhookEvents(created.Webhook), created.URL),
				"Next: `perigee webhook test "+created.ID+"` sends a test event.")
		}),
	}
	c.Flags().StringVar(&r.Team, "team", "", "team whose events to send (default: the team in --job)")
	c.Flags().StringVar(&r.Secret, "secret", "", "signing secret, as whsec_ and base64 (default: a new one)")
	addWebhookFlags(c, &r)
	return c
}

// showSecret shows a new secret, which is only available once, between two texts.
func showSecret(o *output, w *api.WrittenWebhook, before, after string) error {
	o.warn(w.Warnings...)
	if o.isJSON() {
		return o.printJSON(w)
	}
	o.print(before)
	if w.Secret == "" {
		return exit.Failf(
			"the response with the secret was lost: `perigee webhook rotate %s --keep 0s` creates another",
			w.ID)
	}
	o.printf("Secret:  %s\nThe consumer needs it to verify deliveries. Store it now: it is not shown again.\n%s\n",
		w.Secret, after)
	return nil
}

// describeWebhookEvents describes the events that a webhook receives.
func describeWebhookEvents(w api.Webhook) string {
	s := "all events"
	switch {
	case w.Format != "" && len(w.Types) > 0:
		s = strings.Join(typesToTopics(w.Types), ", ")
	case len(w.Types) > 0:
		s = strings.Join(w.Types, ", ")
	}
	switch {
	case w.Job != "":
		return s + " of " + w.Job
	case w.Team == api.AllTeams:
		return s + " of all teams"
	}
	return s + " of team " + w.Team
}

func webhookListCommand(a *app) *cobra.Command {
	var f client.WebhookFilter
	c := &cobra.Command{
		Use: "list", Short: "List webhooks", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			hooks, err := listWebhooks(cmd.Context(), c, f)
			if err != nil {
				return err
			}
			return list(a.output, hooks, "No matching webhooks. `perigee webhook create URL` creates one.",
				[]string{"WEBHOOK", "TEAM", "EVENTS", "STATE", "DEAD LETTERS", "URL", "NOTE"},
				func(w api.Webhook) []string {
					return []string{w.ID, w.Team, describeWebhookEvents(w), a.paint(webhookStyles[w.State], w.State),
						fmt.Sprint(w.DeadLetters), w.URL,
						cmp.Or(webhookNote(a.output, w), w.Description)}
				})
		}),
	}
	c.Flags().StringVar(&f.Team, "team", "", "only this team; '*' for webhooks of all teams")
	c.Flags().StringVar(&f.State, "state", "", "only this state: active, failing or disabled")
	c.Flags().StringVar(&f.URL, "url", "", "only URLs that contain this")
	return c
}

func listWebhooks(ctx context.Context, c *client.Client, f client.WebhookFilter) ([]api.Webhook, error) {
	return paging.All(func(limit int, cursor string) (*api.Page[api.Webhook], error) {
		f.Cursor, f.Limit = cursor, limit
		return c.Webhooks(ctx, f)
	})
}

var webhookStyles = map[string]textStyle{api.WebhookActive: green, api.WebhookFailing: red, api.WebhookDisabled: yellow}

// webhookNote describes why a webhook is failing or disabled.
func webhookNote(o *output, w api.Webhook) string {
	switch {
	case w.State == api.WebhookActive:
		return ""
	case w.Since == nil:
		return w.Reason
	case w.State == api.WebhookDisabled:
		return fmt.Sprintf("since %s ago: %s", preciseDuration(o.now().Sub(*w.Since)), w.Reason)
	}
	note := fmt.Sprintf("for %s: %s", preciseDuration(o.now().Sub(*w.Since)), w.Reason)
	if w.RetryAt != nil && w.RetryAt.After(o.now()) {
		note += fmt.Sprintf("; next attempt in %s", preciseDuration(w.RetryAt.Sub(o.now())))
	}
	return note
}

func webhookUpdateCommand(a *app) *cobra.Command {
	var r api.WebhookRequest
	c := &cobra.Command{
		Use: "update WEBHOOK", Short: "Change the URL or the events of a webhook", Args: cobra.ExactArgs(1),
		Long: "Changes only the settings that you pass. Waiting events are retried immediately.",
		Example: "  perigee webhook update 6f1c-00000a --url https://new.example.com/perigee\n" +
			"  perigee webhook update 6f1c-00000a --type ''   # all types",
		ValidArgsFunction: completeWebhooks(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			current, err := c.Webhook(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			isSet := cmd.Flags().Changed
			for name, preserve := range map[string]func(){"job": func() { r.Job = current.Job }, "type": func() {
				r.Types = current.Types
			},
				"url": func() { r.URL = current.URL }, "description": func() { r.Description = current.Description }} {
				if !isSet(name) {
					preserve()
				}
			}
			w, err := c.UpdateWebhook(cmd.Context(), args[0], r, client.WriteOptions{IfMatch: &current.Revision})
			if err != nil {
				return err
			}
			return printWebhookResult(a.output, w, fmt.Sprintf("Webhook %s sends %s to %s.",
				w.ID, describeWebhookEvents(w.Webhook), w.URL), "Nothing to change.")
		}),
	}
	c.Flags().StringVar(&r.URL, "url", "", "URL to send events to")
	addWebhookFlags(c, &r)
	return c
}

// printWebhookResult prints the result of a write to a webhook: changedMsg if it changed something, or else
// unchangedMsg.
func printWebhookResult(o *output, w *api.WrittenWebhook, changedMsg, unchangedMsg string) error {
	return o.printResult(w, w.Changed, w.Warnings, changedMsg, unchangedMsg)
}

func webhookRemoveCommand(a *app) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use: "remove WEBHOOK", Short: "Delete a webhook and its dead letters", Args: cobra.ExactArgs(1),
		ValidArgsFunction: completeWebhooks(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := a.confirm(yes, fmt.Sprintf("Remove webhook %s and its undelivered events?",
				args[0])); err != nil {
				return err
			}
			w, err := c.RemoveWebhook(cmd.Context(), args[0], client.WriteOptions{})
			if err != nil {
				return err
			}
			return printWebhookResult(a.output, w, fmt.Sprintf("Webhook %s is removed.", args[0]), "")
		}),
	}
	confirm.AddFlag(c, &yes, "do not ask for confirmation")
	return c
}

func webhookRotateCommand(a *app) *cobra.Command {
	var r api.RotateSecretRequest
	var keep time.Duration
	c := &cobra.Command{
		Use: "rotate WEBHOOK", Short: "Replace the signing secret", Args: cobra.ExactArgs(1),
		Long: `Signs deliveries with a new secret, and prints it once. For a while, deliveries are also
signed with the old one, so that the consumer can switch at any time.`,
		Example: "  perigee webhook rotate 6f1c-00000a\n" +
			"  perigee webhook rotate 6f1c-00000a --keep 0s   # the old one has leaked",
		ValidArgsFunction: completeWebhooks(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if d := api.Duration(keep); cmd.Flags().Changed("keep") {
				r.Keep = &d
			}
			w, err := c.RotateSecret(cmd.Context(), args[0], r, client.WriteOptions{})
			if err != nil {
				return err
			}
			footer := "Earlier secrets are no longer valid."
			if n := len(w.Secrets); n > 1 && w.Secrets[1].ExpiresAt != nil {
				footer = fmt.Sprintf("The earlier secret also stays valid until %s.",
					w.Secrets[1].ExpiresAt.Local().Format("2006-01-02 15:04"))
			}
			return showSecret(a.output, w, "", footer)
		}),
	}
	durationVar(c, &keep, "keep", api.DefaultSecretKeep.Std(), "how long the earlier secret stays valid")
	c.Flags().StringVar(&r.Secret, "secret", "", "signing secret, as whsec_ and base64 (default: a new one)")
	return c
}

func webhookEnableCommand(a *app) *cobra.Command {
	var replay bool
	c := &cobra.Command{
		Use: "enable WEBHOOK", Short: "Enable a disabled webhook", Args: cobra.ExactArgs(1),
		Long: `Delivers events again after a webhook was disabled. It starts where it stopped: with the events
that were waiting, and those since it was disabled, as far as they are kept.`,
		ValidArgsFunction: completeWebhooks(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			w, err := c.EnableWebhook(cmd.Context(), args[0], replay, client.WriteOptions{})
			if err != nil {
				return err
			}
			message := "Webhook %s delivers new events."
			if replay {
				message = "Webhook %s delivers again, starting where it stopped."
			}
			return printWebhookResult(a.output, w, fmt.Sprintf(message, w.ID), "It is already enabled.")
		}),
	}
	c.Flags().BoolVar(&replay, "replay", true, "start where it stopped; --replay=false skips to new events")
	return c
}

func webhookDisableCommand(a *app) *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use: "disable WEBHOOK", Short: "Disable a webhook", Args: cobra.ExactArgs(1),
		ValidArgsFunction: completeWebhooks(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			w, err := c.DisableWebhook(cmd.Context(), args[0], reason, client.WriteOptions{})
			if err != nil {
				return err
			}
			return printWebhookResult(a.output, w,
				fmt.Sprintf("Webhook %s is disabled: `perigee webhook enable %s` enables it again.", w.ID, w.ID),
				"It is already disabled.")
		}),
	}
	c.Flags().StringVar(&reason, "reason", "", "reason, shown with the webhook")
	return c
}
