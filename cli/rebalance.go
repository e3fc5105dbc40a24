package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/internal/english"
)

func rebalanceCommand(a *app) *cobra.Command {
	var yes, plan bool
	c := &cobra.Command{
		Use: "rebalance [JOB...]", Short: "Spread services evenly again, and move them off dedicated agents",
		Long: `Shows which instances should run elsewhere, and moves them, replacements first. Without
arguments, it covers all services that you may deploy.

For the spread of a service, one instance moves at a time. The scheduler does that by itself, but
slowly. Instances that ran on an agent before it was dedicated move only with this command, or
with a drain.`,
		Example:           "  perigee rebalance --plan\n  perigee rebalance web/prod/checkout --yes",
		ValidArgsFunction: completeJobs(a, api.KindService),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r := api.RebalanceRequest{Jobs: args, Plan: true}
			found, err := c.Rebalance(cmd.Context(), r, client.WriteOptions{})
			if err != nil {
				return err
			}
			done := plan || len(found.Moves) == 0
			if done || !a.isJSON() {
				err := list(a.output, found.Moves, "No instance needs to move.",
					[]string{"JOB", "INSTANCE", "HOST", "WHY"}, func(m api.Move) []string {
						return []string{m.Job, fmt.Sprint(m.Instance), m.Host, m.Reason}
					})
				if err != nil || done {
					return err
				}
			}
			var services []string
			for _, m := range found.Moves {
				services = append(services, m.Job)
			}
			services = slices.Compact(services)
			if err := a.confirm(yes, "Move instances of "+english.Count(len(services), "service")+"?"); err != nil {
				return err
			}
			r.Plan = false
			if !yes { // other services may have become uneven during the question
				r.Jobs = services
			}
			if found, err = c.Rebalance(cmd.Context(), r, client.WriteOptions{}); err != nil {
				return err
			}
			return a.show(found, func() {
				if !found.Began {
					a.println("No further instance can move now.")
					return
				}
				a.println("Instances move where there is capacity, replacements first. " +
					"`perigee event list` shows the progress.")
			})
		}),
	}
	c.Flags().BoolVar(&plan, "plan", false, "only show what would move")
	confirm.AddFlag(c, &yes, "do not ask")
	return c
}
