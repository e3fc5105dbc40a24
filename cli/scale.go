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
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/internal/english"
)

// scaling is what `scale` does to each job.
type scaling struct {
	isAuto            bool
	instances         int
	duration, timeout time.Duration
	wait              bool
}

func scaleCommand(a *app) *cobra.Command {
	var s scaling
	var yes bool
	c := &cobra.Command{
		Use: "scale JOB... INSTANCES", Short: "Set how many instances of a service run", Args: cobra.MinimumNArgs(2),
		Long: `Sets the number of instances of a service. For an autoscaled service, this overrides autoscaling
for an hour, or for the time in --for. With auto in place of the number, autoscaling resumes.` + bulkHelp,
		Example: "  perigee scale web/prod/checkout 40\n  perigee scale 'web/prod/worker-*' 60 --for 2h\n" +
			"  perigee scale web/prod/checkout auto",
		ValidArgsFunction: completeJobs(a, api.KindService),
		RunE: func(cmd *cobra.Command, args []string) error {
			jobs, number := args[:len(args)-1], args[len(args)-1]
			return a.withJobs(func(cmd *cobra.Command, c *client.Client, jobs []string) (err error) {
				if err := s.parse(cmd, number); err != nil {
					return err
				}
				if jobpattern.SelectsSeveral(jobs) {
					return s.bulk(c, yes).run(cmd, a, c, jobs)
				}
				var precondition client.WriteOptions
				if !s.isAuto && s.instances == 0 && !yes {
					if precondition, err = a.confirmScaleToZero(cmd.Context(), c, jobs[0]); err != nil {
						return err
					}
				}
				return s.apply(cmd.Context(), a.output, c, jobs[0], precondition)
			})(cmd, jobs)
		},
	}
	addForFlag(c, &s.duration, "undo it after this time")
	c.Flags().BoolVarP(&s.wait, "wait", "w", false,
		"wait until that many instances are ready, and the others have stopped")
	durationVar(c, &s.timeout, "timeout", 0, "stop waiting after this time")
	confirm.AddFlag(c, &yes, "do not ask before scaling a production job to 0, or several jobs")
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

// parse reads the last argument.
func (s *scaling) parse(cmd *cobra.Command, number string) (err error) {
	s.isAuto = number == "auto"
	switch {
	case s.isAuto && (s.wait || cmd.Flags().Changed("for")):
		return exit.Usagef("--for and --wait need a number of instances")
	case s.isAuto:
		return nil
	case strings.HasPrefix(number, "+"):
		return exit.Usagef("%q is not a number of instances: pass the new total, without a sign", number)
	}
	s.instances, err = strconv.Atoi(number)
	if err != nil || s.instances < 0 {
		return exit.Usagef("%q is not a number of instances", number)
	}
	return checkFor(cmd, s.duration)
}

func (s *scaling) bulk(c *client.Client, yes bool) bulkChange {
	b := bulkChange{verb: "Scale", effect: " to " + english.Count(s.instances, "instance") + " each", yes: yes,
		timeout: s.timeout, skip: s.whyNot,
		apply: func(ctx context.Context, o *output, j *api.Job, precondition client.WriteOptions) error {
			return s.apply(ctx, o, c, j.Job, precondition)
		}}
	if s.isAuto {
		b.verb, b.effect = "Autoscale", " again"
	}
	return b
}

func (s *scaling) whyNot(j *api.Job) string {
	switch {
	case j.Kind != api.KindService:
		return "not a service"
	case j.PerAgent:
		return "one per agent"
	case j.State == "removing":
		return j.State
	case s.isAuto && j.Autoscaling == nil:
		return "not autoscaled"
	}
	return ""
}

func (s *scaling) apply(
	ctx context.Context, o *output, c *client.Client, job string, precondition client.WriteOptions,
) (err error) {
	var w *api.Written
	switch {
	case s.isAuto:
		return resumeAutoscaling(ctx, o, c, job, precondition)
	case s.duration != 0:
		w, err = c.ScaleJobFor(ctx, job, s.instances, s.duration, precondition)
	default:
		w, err = c.ScaleJob(ctx, job, s.instances, precondition)
	}
	if err != nil {
		return err
	}
	scaled := fmt.Sprintf("%s is scaled %s%s", job, scaledTo(w.Outcome, s.instances), untilSuffix(o, s.duration))
	progress := fmt.Sprintf(" `perigee status %s` shows the progress.", job)
	if s.wait {
		if err := awaitScale(ctx, o, c, w, scaled, s.timeout); err != nil {
			return err
		}
		progress = ""
	}
	return printWritten(o, w, scaled+"."+progress,
		fmt.Sprintf("%s already has %s.", job, english.Count(s.instances, "instance")))
}

// awaitScale waits for the outcome of a scale, and puts it into w. scaled says what the scale has done.
func awaitScale(
	ctx context.Context, o *output, c *client.Client, w *api.Written, scaled string, timeout time.Duration,
) (err error) {
	if !o.isJSON() { // the wait may be long, or fail
		o.warn(w.Warnings...)
		w.Warnings = nil
	}
	ctx, cancel := await.WithTimeout(ctx, timeout)
	defer cancel()
	w.Outcome, err = awaitScaling(ctx, o, c, w.Job, w.Outcome, timeout)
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
