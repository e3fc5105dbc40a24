package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/internal/english"
)

func rebalanceCommand(a *app) *cobra.Command {
	var yes, plan bool
	c := &cobra.Command{
		Use: "rebalance [JOB...]", Short: "Spread services evenly again after the cluster has changed",
		Long: `Shows which instances should run elsewhere for the spread of their services, and moves them:
one instance of each service at a time, its replacement first. The scheduler does this by itself,
but slowly. Without arguments, it covers all services that you may deploy.`,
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
				err := list(a.output, found.Moves, "All services are spread as their jobs want.",
					[]string{"JOB", "INSTANCE", "HOST", "WHY"}, func(m api.Move) []string {
						return []string{m.Job, fmt.Sprint(m.Instance), m.Host, m.Reason}
					})
				if err != nil || done {
					return err
				}
			}
			if err := a.confirm(yes,
				fmt.Sprintf("Move instances of %s?", english.Count(len(found.Moves), "service"))); err != nil {
				return err
			}
			r.Plan = false
			if !yes { // other services may have become uneven during the question
				r.Jobs = nil
				for _, m := range found.Moves {
					r.Jobs = append(r.Jobs, m.Job)
				}
			}
			if found, err = c.Rebalance(cmd.Context(), r, client.WriteOptions{}); err != nil {
				return err
			}
			return a.show(found, func() {
				if !found.Began {
					a.println("No instance can move.")
					return
				}
				a.println("Instances move where there is capacity, one of each service at a time. " +
					"`perigee event list` shows the progress.")
			})
		}),
	}
	c.Flags().BoolVar(&plan, "plan", false, "only show what would move")
	confirm.AddFlag(c, &yes, "do not ask")
	return c
}
