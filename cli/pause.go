package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// pauseScope selects whether `pause` and `resume` act on the deploy or on the job's tasks. It is needed if both are
// possible.
type pauseScope struct{ deploy, tasks bool }

func (f *pauseScope) add(c *cobra.Command, deploy, tasks string) {
	c.Flags().BoolVar(&f.deploy, "deploy", false, deploy)
	c.Flags().BoolVar(&f.tasks, "tasks", false, tasks)
	c.MarkFlagsMutuallyExclusive("deploy", "tasks")
}

func pauseCommand(a *app) *cobra.Command {
	var reason string
	var duration time.Duration
	var f pauseScope
	var yes bool
	c := &cobra.Command{
		Use: "pause JOB", Short: "Stop a service or a schedule until it is resumed, or pause a deploy",
		Args: cobra.ExactArgs(1),
		Long: `Stops the tasks of a service. For a cron or batch job, no new runs start, and scheduled
runs that are due are skipped; active runs continue. The job's definition is kept.

While a deploy of the job is in progress, choose what to pause: --deploy pauses the deploy
and stops no tasks, --tasks stops the tasks.`,
		Example: "  perigee pause web/prod/checkout --reason 'database is being moved' --for 2h\n" +
			"  perigee pause web/prod/checkout --deploy",
		ValidArgsFunction: completeJobs(a),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := checkFor(cmd, duration); err != nil {
				return err
			}
			if f.deploy {
				return pauseDeploy(cmd.Context(), a.output, c, args[0], reason)
			}
			j, err := c.Job(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if d := j.LatestDeploy; !f.tasks && d != nil && !d.State.Over() && !awaitsResume(d) {
				return usageErrorf("deploy %d of %s is in progress, so choose what to pause:\n"+
					"  perigee pause %[2]s --deploy  pauses the deploy, and stops no tasks\n"+
					"  perigee pause %[2]s --tasks   stops the job's tasks", d.Number, args[0])
			}
			if err := a.confirmStop(j, yes); err != nil {
				return err
			}
			return pauseJob(cmd.Context(), a.output, c, args[0], pauseEffect(j), reason, duration)
		}),
	}
	f.add(c, "pause the deploy in progress", "stop the job's tasks, even while a deploy is in progress")
	c.Flags().StringVar(&reason, "reason", "", "reason, shown to others")
	c.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask before stopping a production service")
	addForFlag(c, &duration, "resume the job after this time")
	c.MarkFlagsMutuallyExclusive("deploy", "for")
	return c
}

// confirmStop asks before all instances of a production service stop. Released scripts pass no --yes, so it asks only
// on a terminal.
func (a *app) confirmStop(j *api.Job, yes bool) error {
	if !a.canAsk() || j.Kind != api.KindService || !j.IsProduction() || j.Paused {
		return nil
	}
	return a.confirm(yes, "Stop all instances of "+j.Job+"?")
}

func pauseDeploy(ctx context.Context, o *output, c *client.Client, job, reason string) error {
	w, err := c.PauseDeploy(ctx, job, 0, reason, client.WriteOptions{})
	if err != nil {
		return err
	}
	return printDeployResult(o, w,
		"Deploy NUMBER of JOB is paused: `perigee resume JOB --deploy` continues it, `perigee cancel JOB` ends it.",
		"Deploy NUMBER of JOB is already paused.")
}

func pauseJob(
	ctx context.Context, o *output, c *client.Client, job, effect, reason string, duration time.Duration,
) (err error) {
	var w *api.Written
	if duration != 0 {
		w, err = c.PauseJobFor(ctx, job, reason, duration, client.WriteOptions{})
	} else {
		w, err = c.PauseJob(ctx, job, reason, client.WriteOptions{})
	}
	if err != nil {
		return err
	}
	return printWritten(o, w, fmt.Sprintf("%s is paused%s: %s. `perigee resume %s` resumes it.",
		job, untilSuffix(o, duration), effect, job),
		job+" is already paused.")
}

func resumeCommand(a *app) *cobra.Command {
	var f pauseScope
	c := &cobra.Command{
		Use: "resume JOB", Short: "Resume a paused job or deploy", Args: cobra.ExactArgs(1),
		Long: `Resumes a paused job or a paused deploy. If both are paused, choose one with --tasks or
--deploy.`,
		ValidArgsFunction: completeJobs(a),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return resumeJob(cmd.Context(), a.output, c, args[0], f)
		}),
	}
	f.add(c, "continue the deploy in progress", "start the job's tasks again")
	return c
}

func resumeJob(ctx context.Context, o *output, c *client.Client, job string, f pauseScope) error {
	message := job + " is resumed."
	if !f.deploy && !f.tasks {
		j, err := c.Job(ctx, job)
		if err != nil {
			return err
		}
		d := j.LatestDeploy
		if d != nil && awaitsResume(d) {
			message = fmt.Sprintf(
				"%s is resumed, and deploy %d starts: `perigee deploy show %s %d --watch` follows it.",
				job, d.Number, job, d.Number)
		}
		f.deploy = d != nil && !d.State.Over() && d.Rollout != nil && d.Rollout.Paused
		if f.deploy && j.Paused {
			return usageErrorf("both %s and its deploy %d are paused, so choose what to resume:\n"+
				"  perigee resume %s --deploy  continues the deploy\n"+
				"  perigee resume %s --tasks   starts the job's tasks", job, d.Number, job, job)
		}
	}
	if f.deploy {
		w, err := c.ResumeDeploy(ctx, job, 0, "", client.WriteOptions{})
		if err != nil {
			return err
		}
		return printDeployResult(o, w, continueMessage(w), "Deploy NUMBER of JOB is not paused.")
	}
	w, err := c.ResumeJob(ctx, job, client.WriteOptions{})
	if err != nil {
		return err
	}
	if err := printWritten(o, w, message, job+" is not paused."); err != nil || !w.Changed || o.isJSON() {
		return err
	}
	if gaps, err := c.Gaps(ctx, job); err == nil { // only workflows have any
		printGaps(o, job, gaps.Items, maxGapsShown)
	}
	return nil
}
