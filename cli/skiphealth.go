package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

// addForFlag adds --for, the duration after which a change is reverted.
func addForFlag(c *cobra.Command, d *time.Duration, help string) {
	durationVar(c, d, "for", 0, help+", such as 90m; at most 30d")
}

// untilSuffix formats when a temporary change of duration d expires, or returns "" if d is 0.
func untilSuffix(o *output, d time.Duration) string {
	if d == 0 {
		return ""
	}
	return fmt.Sprintf(" until %s, in %s", o.clock(o.now().Add(d)), api.Duration(d))
}

// checkFor validates --for.
func checkFor(cmd *cobra.Command, d time.Duration) error {
	if cmd.Flags().Changed("for") && (d <= 0 || d > api.MaxTimed) {
		return exit.Usagef("--for %s: it must be more than 0 and at most %dd", api.Duration(d),
			api.MaxTimed/(24*time.Hour))
	}
	return nil
}

func skipHealthCommand(a *app) *cobra.Command {
	var duration time.Duration
	var off bool
	c := &cobra.Command{
		Use: "skip-health JOB --for TIME", Short: "Ignore a service's health checks for a time",
		Args: cobra.ExactArgs(1),
		Long: `Ignores the health checks of a service for a time. Running instances count as ready, and a
failing check restarts none. Tasks keep checking, and the results apply again afterwards.
The checks of sidecars still apply. --off ends this early.`,
		Example: "  perigee skip-health web/prod/checkout --for 30m\n" +
			"  perigee skip-health web/prod/checkout --off",
		ValidArgsFunction: completeJobs(a, api.KindService),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := checkFor(cmd, duration); err != nil {
				return err
			}
			if off {
				w, err := c.HeedHealth(cmd.Context(), args[0], client.WriteOptions{})
				if err != nil {
					return err
				}
				return printWritten(a.output, w, "The health checks of "+args[0]+" are used again.",
					"The health checks of "+args[0]+" are already used.")
			}
			w, err := c.SkipHealth(cmd.Context(), args[0], duration, client.WriteOptions{})
			if err != nil {
				return err
			}
			message := "The health checks of " + args[0] + " are ignored" + untilSuffix(a.output, duration) + "."
			if hasSidecarChecks(cmd.Context(), c, args[0]) {
				a.warn("the health checks of sidecars still apply")
			}
			return printWritten(a.output, w, message, message)
		}),
	}
	addForFlag(c, &duration, "how long")
	c.Flags().BoolVar(&off, "off", false, "use health checks again")
	c.MarkFlagsMutuallyExclusive("for", "off")
	c.MarkFlagsOneRequired("for", "off")
	return c
}

// hasSidecarChecks reports whether a sidecar of a job has a health check. It is false if the job cannot be read.
func hasSidecarChecks(ctx context.Context, c *client.Client, job string) bool {
	j, err := c.Job(ctx, job)
	if err != nil || j.Spec == nil {
		return false
	}
	return slices.ContainsFunc(j.Spec.Sidecars, func(s api.Sidecar) bool { return s.Health != nil })
}
