package cli

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
)

func scaleCommand(a *app) *cobra.Command {
	var duration, timeout time.Duration
	var wait, yes bool
	c := &cobra.Command{
		Use: "scale JOB INSTANCES", Short: "Set how many instances of a service run", Args: cobra.ExactArgs(2),
		Long: `Sets the number of instances of a service. For an autoscaled service, this overrides autoscaling
for an hour, or for the time in --for. With auto in place of the number, autoscaling resumes.`,
		Example: "  perigee scale web/prod/checkout 40\n  perigee scale web/prod/checkout 60 --for 2h\n" +
			"  perigee scale web/prod/checkout auto",
		ValidArgsFunction: completeJobs(a, api.KindService),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if args[1] == "auto" {
				if wait || cmd.Flags().Changed("for") {
					return exit.Usagef("--for and --wait need a number of instances")
				}
				return a.resumeAutoscaling(cmd.Context(), c, args[0])
			}
			if strings.HasPrefix(args[1], "+") {
				return exit.Usagef("%q is not a number of instances: pass the new total, without a sign", args[1])
			}
			n, err := strconv.Atoi(args[1])
			if err != nil || n < 0 {
				return exit.Usagef("%q is not a number of instances", args[1])
			}
			if err := checkFor(cmd, duration); err != nil {
				return err
			}
			var precondition client.WriteOptions
			if n == 0 && !yes {
				if precondition, err = a.confirmScaleToZero(cmd.Context(), c, args[0]); err != nil {
					return err
				}
			}
			var w *api.Written
			if duration != 0 {
				w, err = c.ScaleJobFor(cmd.Context(), args[0], n, duration, precondition)
			} else {
				w, err = c.ScaleJob(cmd.Context(), args[0], n, precondition)
			}
			if err != nil {
				return err
			}
			scaled := fmt.Sprintf("%s is scaled %s%s", args[0], scaledTo(w.Outcome, n), untilSuffix(a.output, duration))
			progress := fmt.Sprintf(" `perigee status %s` shows the progress.", args[0])
			if wait {
				if err := a.awaitScale(cmd.Context(), c, w, scaled, timeout); err != nil {
					return err
				}
				progress = ""
			}
			return printWritten(a.output, w, scaled+"."+progress,
				fmt.Sprintf("%s already has %s.", args[0], english.Count(n, "instance")))
		}),
	}
	addForFlag(c, &duration, "undo it after this time")
	c.Flags().BoolVarP(&wait, "wait", "w", false, "wait until that many instances are ready, and the others have stopped")
	durationVar(c, &timeout, "timeout", 0, "stop waiting after this time")
	confirm.AddFlag(c, &yes, "do not ask before scaling a production job to 0")
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		// A negative number looks like a flag.
		if digit := regexp.MustCompile(`^unknown shorthand flag: '\d' in (-\d+)$`).
			FindStringSubmatch(err.Error()); digit != nil {
			return exit.Usagef("%q is not a number of instances: it must be 0 or more", digit[1])
		}
		return explainFlagError(c, err)
	})
	return c
}

// awaitScale waits for the outcome of a scale, and puts it into w. scaled says what the scale has done.
func (a *app) awaitScale(
	ctx context.Context, c *client.Client, w *api.Written, scaled string, timeout time.Duration,
) (err error) {
	if !a.isJSON() { // the wait may be long, or fail
		a.warn(w.Warnings...)
		w.Warnings = nil
	}
	ctx, cancel := await.WithTimeout(ctx, timeout)
	defer cancel()
	w.Outcome, err = awaitScaling(ctx, a.output, c, w.Job, w.Outcome, timeout)
	switch {
	case err != nil:
		return err
	case w.Outcome.State != api.OutcomeSucceeded: // the user has asked to wait for instances, so deferred is no success
		return scalingError(ctx, c, w.Job, scaled, w.Outcome)
	case w.Outcome.Reason != "":
		w.Warnings = append(w.Warnings, w.Outcome.Reason)
	}
	return nil
}

// confirmScaleToZero asks before all instances of a production job stop. Scripts need no --yes: it asks
// only on a terminal.
func (a *app) confirmScaleToZero(ctx context.Context, c *client.Client, name string) (client.WriteOptions, error) {
	if !a.canAsk() {
		return client.WriteOptions{}, nil
	}
	job, err := c.Job(ctx, name)
	if err != nil || !job.Production {
		return client.WriteOptions{}, err
	}
	return a.confirmJob(ctx, c, job, "Stop all instances of "+name+"?")
}
