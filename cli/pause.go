package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/jobpattern"
)

// pauseScope selects whether `pause` and `resume` act on the deploy or on the job's tasks. It is needed if both are
// possible.
type pauseScope struct{ deploy, tasks, unchecked bool }

func (f *pauseScope) add(c *cobra.Command, deploy, tasks string) {
	c.Flags().BoolVar(&f.deploy, "deploy", false, deploy)
	c.Flags().BoolVar(&f.tasks, "tasks", false, tasks)
	c.MarkFlagsMutuallyExclusive("deploy", "tasks")
}

// pauseFlags are the flags of `pause`.
type pauseFlags struct {
	pauseScope
	reason   string
	duration time.Duration
}

func pauseCommand(a *app) *cobra.Command {
	var f pauseFlags
	var yes bool
	c := &cobra.Command{
		Use: "pause JOB...", Short: "Stop a service or a schedule until it is resumed, or pause a deploy",
		Args: cobra.MinimumNArgs(1),
		Long: `Stops the tasks of a service. For a cron or batch job, no new runs start, and scheduled
runs that are due are skipped; active runs continue. The job's definition is kept.

While a deploy of the job is in progress, choose what to pause: --deploy pauses the deploy
and stops no tasks, --tasks stops the tasks.` + bulkHelp,
		Example: "  perigee pause web/prod/checkout --reason 'database is being moved' --for 2h\n" +
			"  perigee pause web/prod/checkout --deploy",
		ValidArgsFunction: completeJobs(a),
		RunE: a.withJobs(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := checkFor(cmd, f.duration); err != nil {
				return err
			}
			if jobpattern.SelectsSeveral(args) {
				return f.bulkPause(c, yes).run(cmd, a, c, args)
			}
			if f.deploy {
				return f.pauseDeploy(cmd.Context(), a.output, c, args[0])
			}
			j, err := c.Job(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if err := f.checkUnambiguous(j); err != nil {
				return err
			}
			precondition, err := a.confirmStop(cmd.Context(), c, j, yes)
			if err != nil {
				return err
			}
			return f.pauseJob(cmd.Context(), a.output, c, j, precondition)
		}),
	}
	f.add(c, "pause the deploy in progress", "stop the job's tasks, even while a deploy is in progress")
	c.Flags().StringVar(&f.reason, "reason", "", "reason, shown to others")
	confirm.AddFlag(c, &yes, "do not ask before stopping a production service, or several jobs")
	addForFlag(c, &f.duration, "resume the job after this time")
	c.MarkFlagsMutuallyExclusive("deploy", "for")
	return c
}

// confirmStop asks before all instances of a production service stop. Scripts need no --yes: it asks only
// on a terminal.
func (a *app) confirmStop(ctx context.Context, c *client.Client, j *api.Job, yes bool) (client.WriteOptions, error) {
	stopsProduction := j.Kind == api.KindService && j.Production && !j.Paused
	if yes || !a.canAsk() || !stopsProduction {
		return client.WriteOptions{}, nil
	}
	return a.confirmJob(ctx, c, j, "Stop all instances of "+j.Job+"?")
}

func hasActiveDeploy(j *api.Job) bool { return j.LatestDeploy != nil && !j.LatestDeploy.State.Over() }

func hasPausedDeploy(j *api.Job) bool {
	return hasActiveDeploy(j) && j.LatestDeploy.Rollout != nil && j.LatestDeploy.Rollout.Paused
}

// checkUnambiguous requires --deploy or --tasks if both could be paused.
func (f pauseFlags) checkUnambiguous(j *api.Job) error {
	if f.deploy || f.tasks || !hasActiveDeploy(j) || awaitsResume(j.LatestDeploy) {
		return nil
	}
	return exit.Usagef("deploy %d of %s is in progress, so choose what to pause:\n"+
		"  perigee pause %[2]s --deploy  pauses the deploy, and stops no tasks\n"+
		"  perigee pause %[2]s --tasks   stops the job's tasks", j.LatestDeploy.Number, j.Job)
}

func (f pauseFlags) bulkPause(c *client.Client, yes bool) bulkChange {
	b := bulkChange{verb: "Pause", yes: yes, check: f.checkUnambiguous, skip: f.whyNotPause}
	if f.deploy {
		b.verb = "Pause the deploys of"
	}
	b.apply = func(ctx context.Context, o *output, j *api.Job, precondition client.WriteOptions) error {
		if f.deploy {
			return f.pauseDeploy(ctx, o, c, j.Job)
		}
		return f.pauseJob(ctx, o, c, j, precondition)
	}
	return b
}

func (f pauseFlags) whyNotPause(j *api.Job) string {
	switch {
	case j.State == "removing":
		return j.State
	case f.deploy && !hasActiveDeploy(j):
		return "no deploy in progress"
	}
	return ""
}

func (f pauseFlags) pauseDeploy(ctx context.Context, o *output, c *client.Client, job string) error {
	w, err := c.PauseDeploy(ctx, job, 0, f.reason, client.WriteOptions{})
	if err != nil {
		return err
	}
	return printDeployResult(o, w,
		"Deploy NUMBER of JOB is paused: `perigee resume JOB --deploy` continues it, `perigee cancel JOB` ends it.",
		"Deploy NUMBER of JOB is already paused.")
}

func (f pauseFlags) pauseJob(
	ctx context.Context, o *output, c *client.Client, j *api.Job, precondition client.WriteOptions,
) (err error) {
	var w *api.Written
	if f.duration != 0 {
		w, err = c.PauseJobFor(ctx, j.Job, f.reason, f.duration, precondition)
	} else {
		w, err = c.PauseJob(ctx, j.Job, f.reason, precondition)
	}
	if err != nil {
		return err
	}
	return printWritten(o, w, fmt.Sprintf("%s is paused%s: %s. `perigee resume %[1]s` resumes it.",
		j.Job, untilSuffix(o, f.duration), pauseEffect(j)), j.Job+" is already paused.")
}

func resumeCommand(a *app) *cobra.Command {
	var f pauseScope
	var yes bool
	c := &cobra.Command{
		Use: "resume JOB...", Short: "Resume a paused job or deploy", Args: cobra.MinimumNArgs(1),
		Long: `Resumes a paused job or a paused deploy. If both are paused, choose one with --tasks or
--deploy. --unchecked also continues a deploy, bounce or rollback that waits for another
system, such as Vault or a registry.` + bulkHelp,
		ValidArgsFunction: completeJobs(a),
		RunE: a.withJobs(func(cmd *cobra.Command, c *client.Client, args []string) error {
			f.deploy = f.deploy || f.unchecked
			if jobpattern.SelectsSeveral(args) {
				return f.bulkResume(c, yes).run(cmd, a, c, args)
			}
			return f.resume(cmd.Context(), a.output, c, args[0], client.WriteOptions{})
		}),
	}
	f.add(c, "continue the deploy in progress", "start the job's tasks again")
	addUncheckedFlag(c, &f.unchecked)
	c.MarkFlagsMutuallyExclusive("unchecked", "tasks")
	confirm.AddFlag(c, &yes, "do not ask before resuming several jobs")
	return c
}

// bulkResume returns the change for several jobs. A pattern selects paused deploys only with --deploy, since a failure
// may have paused them.
func (f pauseScope) bulkResume(c *client.Client, yes bool) bulkChange {
	b := bulkChange{verb: "Resume", yes: yes, allowsNone: true, skip: f.whyNotResume}
	if f.deploy {
		b.verb = "Resume the deploys of"
	}
	b.apply = func(ctx context.Context, o *output, j *api.Job, precondition client.WriteOptions) error {
		return f.resume(ctx, o, c, j.Job, precondition)
	}
	return b
}

func (f pauseScope) whyNotResume(j *api.Job) string {
	switch {
	case f.deploy && !hasActiveDeploy(j):
		return "no deploy in progress"
	case !f.deploy && !j.Paused:
		return "not paused"
	}
	return ""
}

func (f pauseScope) resume(
	ctx context.Context, o *output, c *client.Client, job string, precondition client.WriteOptions,
) error {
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
		f.deploy = hasPausedDeploy(j)
		if f.deploy && j.Paused {
			return exit.Usagef("both %s and its deploy %d are paused, so choose what to resume:\n"+
				"  perigee resume %s --deploy  continues the deploy\n"+
				"  perigee resume %s --tasks   starts the job's tasks", job, d.Number, job, job)
		}
	}
	if f.deploy {
		resume, unchanged := c.ResumeDeploy, "Deploy NUMBER of JOB is not paused."
		if f.unchecked {
			resume, unchanged = c.ResumeDeployUnchecked, "Deploy NUMBER of JOB is already unchecked."
		}
		w, err := resume(ctx, job, 0, "", client.WriteOptions{})
		if err != nil {
			return err
		}
		return printDeployResult(o, w, continueMessage(w), unchanged)
	}
	w, err := c.ResumeJob(ctx, job, precondition)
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
