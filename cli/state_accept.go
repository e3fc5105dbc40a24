package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
)

func acceptCommand(a *app) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use: "accept", Short: "Continue from a journal that has lost entries", Args: cobra.NoArgs,
		Long: `No scheduler leads on a journal that is older than a scheduler's memory or the history,
as after ZooKeeper has returned from a copy. This command gives up the newer state. The cluster
continues as after a restore: tasks that the journal does not know are killed, and IDs
and numbers skip ahead. The schedulers keep running, and you can send this to any of them.

To keep the newer state, run ` + "`perigee state backup`" + ` and restore that instead.`,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			s, err := c.Scheduler(cmd.Context())
			if err != nil {
				return err
			}
			older := s.OlderJournal
			if older == nil {
				return exit.Failf("%s knows of no refused journal, so there is nothing to accept", s.Address)
			}
			fmt.Fprintln(a.Err, plain.Line("Perigee has found that "+older.Describe()+"."))
			if loss := acceptanceLoss(older); loss != "" {
				fmt.Fprintln(a.Err, a.paint(yellow, "warning:"), plain.Line(loss))
			}
			question := "Give up the changes that the journal lacks, and kill the tasks that it does not know?"
			if err := a.confirmIn(s.Cluster, yes, question); err != nil {
				return err
			}
			accepted, err := c.AcceptJournal(cmd.Context())
			if err != nil {
				return err
			}
			return a.show(accepted, func() {
				printKept(a.output, accepted.Kept, accepted.Warnings)
				a.printf("Accepted. The cluster continues from entry %d, as incarnation %s.\n",
					accepted.Index, accepted.Incarnation)
			})
		}),
	}
	confirm.AddFlag(c, &yes, "do not ask for confirmation")
	return c
}

// acceptanceLoss says which facts cannot be kept, since the elected scheduler does not have them, or returns "".
func acceptanceLoss(older *api.OlderJournal) string {
	const loss = "so the newest pauses and revocations are lost, and finished runs may run again"
	switch m := older.Missing; {
	case m.In == api.SeenInHistory:
		return "no scheduler has the newer state, " + loss
	case m.Scheduler != older.Elected:
		return fmt.Sprintf("the elected scheduler lacks the newest state, %s. To keep them, restore the result of "+
			"`perigee state backup --api %s` instead", loss, m.Scheduler)
	}
	return ""
}

// printKept prints to stderr what a restore keeps of the state that it replaces, and its warnings.
func printKept(o *output, kept, warnings []string) {
	for _, each := range kept {
		fmt.Fprintf(o.Err, "Keeps      %s\n", plain.Line(each))
	}
	for _, w := range warnings {
		fmt.Fprintln(o.Err, o.paint(yellow, "warning:"), plain.Line(w))
	}
}
