package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

// checkNotification rejects the ID of a plain webhook.
func checkNotification(cmd *cobra.Command, c *client.Client, args []string) error {
	w, err := c.Webhook(cmd.Context(), args[0])
	if err == nil && w.Format == "" {
		return exit.NotFoundf("%s is a webhook, not a notification: see `perigee webhook show %[1]s`", args[0])
	}
	return err
}

func notificationNoun(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "notification", Short: "Notify people of failures, by email or in a chat",
		Long: `Sends messages to people: by email, or in Slack, Microsoft Teams and chats that accept
Slack's messages. A notification is a webhook, so "perigee webhook" shows its deliveries too.`,
	}
	test, remove := webhookTestCommand(a), webhookRemoveCommand(a)
	test.Use, test.Short = "test NOTIFICATION", "Send a test message, and show the response"
	test.Long = `Sends a test message, and shows the response of the mail server or chat service. The exit
status is 1 if it did not accept the message.`
	remove.Use, remove.Short = "remove NOTIFICATION", "Delete a notification"
	remove.PreRunE = a.withClient(checkNotification)
	show := webhookShowCommand(a)
	show.Use, show.Short = "show NOTIFICATION", "Show a notification and its deliveries"
	c.AddCommand(notifyAddCommand(a), notifyListCommand(a), show, test, remove)
	return c
}

func notifyAddCommand(a *app) *cobra.Command {
	var r api.WebhookRequest
	var topics []string
	c := &cobra.Command{
		Use: "create URL", Short: "Notify people of failures", Args: cobra.ExactArgs(1),
		Long: `Sends messages about a team's jobs to email addresses, or to the URL of an incoming webhook
of Slack or Teams. Messages have a pause of 5 minutes between them, and each describes everything
since the last one.

--on selects what they are about:
` + topicList() + `
It also accepts types of events, such as task.lost.`,
		Example: "  perigee notification create --team shop mailto:shop@example.com,oncall@example.com\n" +
			"  perigee notification create --job 'shop/prod/*' https://hooks.slack.com/services/T0/B0/XXXX\n" +
			"  perigee notification create --team shop --on runs --format slack https://chat.example.com/hooks/XXXX",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r.URL = api.NotificationURL(args[0])
			r.Format = cmp.Or(r.Format, api.FormatFor(r.URL))
			if r.Format == "" {
				return exit.Usagef("the URL is neither Slack's nor Teams': say with --format which messages it " +
					"accepts, slack or teams")
			}
			var err error
			r.Types, err = topicsToTypes(topics)
			if err != nil {
				return err
			}
			created, err := c.CreateWebhook(cmd.Context(), r, client.WriteOptions{})
			if err != nil {
				return err
			}
			return printWebhookResult(a.output, created,
				fmt.Sprintf("Notification %s sends %s to %s.\n"+
					"Next: `perigee notification test %s` sends a test message.",
					created.ID, describeWebhookEvents(created.Webhook), created.URL, created.ID), "")
		}),
	}
	var names, defaults []string
	for _, t := range api.Topics() {
		names = append(names, t.Name)
		if t.Usual {
			defaults = append(defaults, t.Name)
		}
	}
	c.Flags().StringVar(&r.Team, "team", "", "team whose jobs the messages are about (default: the team in --job)")
	c.Flags().StringVar(&r.Job, "job", "", "only jobs that match a pattern, such as 'shop/prod/*'")
	c.Flags().StringSliceVar(&topics, "on", defaults, "what the messages are about")
	c.Flags().StringVar(&r.Format, "format", "", "slack, teams or email (default: what the URL suggests)")
	c.Flags().StringVarP(&r.Description, "description", "m", "", "description, such as the purpose")
	must(c.RegisterFlagCompletionFunc("on", cobra.FixedCompletions(names, cobra.ShellCompDirectiveNoFileComp)))
	must(c.RegisterFlagCompletionFunc("format",
		cobra.FixedCompletions([]string{api.FormatSlack, api.FormatTeams, api.FormatEmail},
			cobra.ShellCompDirectiveNoFileComp)))
	return c
}

func topicList() string {
	var b strings.Builder
	for _, t := range api.Topics() {
		fmt.Fprintf(&b, "  %-17s %s\n", t.Name, t.Means)
	}
	return b.String()
}

// topicsToTypes expands topics into their event types. Names that are event types already are passed through.
func topicsToTypes(topics []string) ([]string, error) {
	var types, names []string
	for _, name := range topics {
		i := slices.IndexFunc(api.Topics(), func(t api.Topic) bool { return t.Name == name })
		switch {
		case i >= 0:
			types = append(types, api.Topics()[i].Types...)
		case strings.Contains(name, "."):
			types = append(types, name)
		default:
			for _, t := range api.Topics() {
				names = append(names, t.Name)
			}
			return nil, exit.Usagef("--on %s is not known: it must be one of %s, or a type of events", name,
				strings.Join(names, ", "))
		}
	}
	slices.Sort(types)
	return slices.Compact(types), nil
}

// typesToTopics is the reverse of topicsToTypes.
func typesToTopics(types []string) []string {
	var topics []string
	rest := slices.Clone(types)
	all := slices.SortedStableFunc(slices.Values(api.Topics()), func(a, b api.Topic) int {
		return len(b.Types) - len(a.Types)
	})
	for _, t := range all {
		if !slices.ContainsFunc(t.Types, func(typ string) bool { return !slices.Contains(rest, typ) }) {
			topics = append(topics, t.Name)
			rest = slices.DeleteFunc(rest, func(typ string) bool { return slices.Contains(t.Types, typ) })
		}
	}
	return append(topics, rest...)
}

func notifyListCommand(a *app) *cobra.Command {
	var f client.WebhookFilter
	c := &cobra.Command{
		Use: "list", Short: "List notifications", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			hooks, err := listWebhooks(cmd.Context(), c, f)
			if err != nil {
				return err
			}
			hooks = slices.DeleteFunc(hooks, func(w api.Webhook) bool { return w.Format == "" })
			return list(a.output, hooks, "No matching notifications. `perigee notification create URL` creates one.",
				[]string{"NOTIFICATION", "TEAM", "MESSAGES", "STATE", "TO", "NOTE"},
				func(w api.Webhook) []string {
					return []string{
						w.ID, w.Team, describeWebhookEvents(w), a.paint(webhookStyles[w.State], w.State), w.URL,
						cmp.Or(webhookNote(a.output, w), w.Description),
					}
				})
		}),
	}
	c.Flags().StringVar(&f.Team, "team", "", "only this team; '*' for notifications of all teams")
	return c
}
