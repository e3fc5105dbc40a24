package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/english"
)

func deadLetterNoun(a *app) *cobra.Command {
	return noun("dead-letter", "List and remove events that could not be delivered",
		deadLetterListCommand(a), deadLetterRemoveCommand(a))
}

func deadLetterRemoveCommand(a *app) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use: "remove WEBHOOK [EVENT...]", Short: "Delete some or all dead letters", Args: cobra.MinimumNArgs(1),
		ValidArgsFunction: completeWebhooks(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return dropDeadLetters(cmd.Context(), a, c, args[0], args[1:], yes)
		}),
	}
	confirm.AddFlag(c, &yes, "do not ask for confirmation before deleting all")
	return c
}

func deadLetterListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "list WEBHOOK", Short: "List events that could not be delivered", Args: cobra.ExactArgs(1),
		ValidArgsFunction: completeWebhooks(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			letters, err := paging.All(func(limit int, cursor string) (*api.Page[api.DeadLetter], error) {
				return c.DeadLetters(cmd.Context(), args[0], limit, cursor)
			})
			if err != nil {
				return err
			}
			return list(a.output, letters, "No dead letters: all events were delivered, or are still being retried.",
				[]string{"EVENT", "TYPE", "JOB", "HAPPENED", "ATTEMPTS", "LAST", "NOTE"},
				func(d api.DeadLetter) []string {
					note := d.Error
					if d.Redelivering != nil {
						note = "is being redelivered; last error: " + note
					}
					return []string{
						d.Event, strings.TrimPrefix(d.Type, api.EventPrefix), d.Job, a.clock(d.Time),
						fmt.Sprint(d.Attempts), a.ago(d.LastAt), note,
					}
				})
		}),
	}
}

func dropDeadLetters(ctx context.Context, a *app, c *client.Client, id string, events []string, yes bool) error {
	if len(events) == 0 {
		if err := a.confirm(yes, fmt.Sprintf("Drop all dead letters of webhook %s?", id)); err != nil {
			return err
		}
	}
	w, err := c.DropDeadLetters(ctx, id, events, client.WriteOptions{})
	if err != nil {
		return err
	}
	return a.printResult(w, w.Changed, nil, english.Plural(w.Count, "dead letter is", "dead letters are")+" dropped.",
		"Nothing to do.")
}

func redeliverCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "redeliver WEBHOOK [EVENT...]", Short: "Redeliver dead letters", Args: cobra.MinimumNArgs(1),
		ValidArgsFunction: completeWebhooks(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			w, err := c.Redeliver(cmd.Context(), args[0], args[1:], client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.printResult(w, w.Changed, nil,
				fmt.Sprintf("%s being redelivered: `perigee webhook dead-letter list %s` lists the remaining ones.",
					english.Plural(w.Count, "dead letter is", "dead letters are"), args[0]), "Nothing to do.")
		}),
	}
}
