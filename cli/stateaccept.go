package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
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
				return failuref("%s knows of no refused journal, so there is nothing to accept", s.Address)
			}
			fmt.Fprintln(a.Err, plain.Line("Perigee has found that "+older.Describe()+"."))
			question := "Give up the changes that the journal lacks, and kill the tasks that it does not know?"
			if err := a.confirmIn(s.Cluster, yes, question); err != nil {
				return err
			}
			accepted, err := c.AcceptJournal(cmd.Context())
			if err != nil {
				return err
			}
			return a.show(accepted, func() {
				a.printf("Accepted. The cluster continues from entry %d, as incarnation %s.\n",
					accepted.Index, accepted.Incarnation)
			})
		}),
	}
	c.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return c
}
