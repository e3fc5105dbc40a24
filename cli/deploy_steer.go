package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/internal/english"
)

// printDeployResult prints the result of a write that affects a deploy, like output.printResult. It replaces NUMBER and
// JOB in the messages with those of the deploy.
func printDeployResult(o *output, w *api.WrittenDeploy, changedMsg, unchangedMsg string) error {
	fill := strings.NewReplacer("NUMBER", fmt.Sprint(w.Number), "JOB", w.Job).Replace
	return o.printResult(w, w.Changed, w.Warnings, fill(changedMsg), fill(unchangedMsg))
}

// continueMessage returns the message for a resumed or promoted deploy, which may still be on hold for another reason.
func continueMessage(w *api.WrittenDeploy) string {
	switch {
	case w.Rollout == nil || !isHeld(w.Rollout):
		return "Deploy NUMBER of JOB continues: `perigee deploy show JOB NUMBER --watch` follows it."
	case isHeldByJob(w.Rollout):
		return "Deploy NUMBER of JOB continues when the job is resumed: `perigee resume JOB`."
	case w.Rollout.Held == api.HeldByPulse:
		return "Deploy NUMBER of JOB continues with the next pulse: `perigee pulse JOB`."
	}
	return "Deploy NUMBER of JOB is paused: `perigee resume JOB --deploy` continues it."
}

func promoteCommand(a *app) *cobra.Command {
	var full bool
	c := &cobra.Command{
		Use: "promote JOB [NUMBER]", Short: "Continue a deploy past its current step", Args: cobra.RangeArgs(1, 2),
		Long: `Continues the deploy in progress after a manual step, or before a bake is complete.
--full skips all remaining steps. With a NUMBER, only that deploy is promoted.`,
		Example:           "  perigee promote web/prod/checkout\n  perigee promote web/prod/checkout 12 --full",
		ValidArgsFunction: completeDeploys(a, api.KindService),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			number, err := deployNumber(args[1:])
			if err != nil {
				return err
			}
			w, err := c.PromoteDeploy(cmd.Context(), args[0], number, full, client.WriteOptions{})
			if err != nil {
				return err
			}
			return printDeployResult(a.output, w, continueMessage(w), "Deploy NUMBER of JOB was already promoted.")
		}),
	}
	c.Flags().BoolVar(&full, "full", false, "skip all remaining steps")
	return c
}

func pulseCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "pulse JOB [NUMBER]", Short: "Confirm that a deploy with update.pulse may continue",
		Args:              cobra.RangeArgs(1, 2),
		ValidArgsFunction: completeDeploys(a, api.KindService),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			number, err := deployNumber(args[1:])
			if err != nil {
				return err
			}
			w, err := c.PulseDeploy(cmd.Context(), args[0], number, client.WriteOptions{})
			if err != nil {
				return err
			}
			message := "Deploy NUMBER of JOB may continue."
			if w.Rollout != nil && w.Rollout.PulseUntil != nil {
				until := *w.Rollout.PulseUntil
				message = "Deploy NUMBER of JOB may continue until " + a.clock(until) + ", for " +
					preciseDuration(until.Sub(a.now())) + "."
			}
			return printDeployResult(a.output, w, message, message)
		}),
	}
}

func cancelCommand(a *app) *cobra.Command {
	var reason, group string
	var skipTeardowns bool
	c := &cobra.Command{
		Use: "cancel JOB [NUMBER]|JOB/RUN|GROUP", Short: "Cancel a deploy, runs or a deploy group",
		Args: cobra.RangeArgs(1, 2),
		Long: `Cancels the deploy of a job that is in progress: its instances return to the earlier spec.
A rollback only stops. With a NUMBER, only that deploy is cancelled. JOB/RUN kills a run,
which is not retried, and JOB --group does that for all runs of a group. GROUP cancels the
deploys of all jobs in a deploy group.

` + cancelWorkflowHelp,
		Example: "  perigee cancel web/prod/checkout --reason 'wrong branch'\n" +
			"  perigee cancel ci/prod/test --group build-812",
		ValidArgsFunction: completeDeploys(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := resolveRun(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			_, instance := t.instance()
			switch {
			case skipTeardowns && !t.isRun():
				return exit.Usagef("--skip-teardowns is for one run of a workflow: " +
					"write `perigee cancel JOB/RUN --skip-teardowns`")
			case group != "" && (len(args) > 1 || t.job == "" || t.rest != ""):
				return exit.Usagef("--group is a group of a job's runs: write `perigee cancel JOB --group GROUP`")
			case group != "":
				return cancelRuns(cmd.Context(), a.output, c, t.job, api.CancelRuns{Group: group, Reason: reason})
			case len(args) > 1 && (t.task != "" || t.rest != ""):
				return exit.Usagef("%s is not a job: a deploy number can only follow a job", args[0])
			case instance:
				return exit.Usagef("%s is an instance: `perigee kill %s` ends its task", args[0], args[0])
			case t.isRun():
				return cancelRun(cmd.Context(), a.output, c, t, skipTeardowns)
			case t.task != "":
				return cancelGroup(cmd.Context(), a.output, c, t.task, reason)
			}
			number, err := deployNumber(args[1:])
			if err != nil {
				return err
			}
			w, err := c.CancelDeploy(cmd.Context(), t.job, number, reason, client.WriteOptions{})
			if err != nil {
				return err
			}
			if w.State.Over() && !a.isJSON() { // no instance had to return
				printDeployEnd(a.output, &w.Deploy)
				return nil
			}
			return printDeployResult(a.output, w,
				"Deploy NUMBER of JOB is being cancelled: `perigee deploy show JOB NUMBER --watch` follows it.",
				"Deploy NUMBER of JOB is already being cancelled.")
		}),
	}
	c.Flags().StringVar(&reason, "reason", "", "reason, stored with the deploy or the runs")
	c.Flags().StringVar(&group, "group", "", "cancel all unfinished runs in this group")
	addSkipTeardownsFlag(c, &skipTeardowns)
	return c
}

func cancelRuns(ctx context.Context, o *output, c *client.Client, job string, r api.CancelRuns) error {
	w, err := c.CancelRuns(ctx, job, r, client.WriteOptions{})
	if err != nil {
		return err
	}
	return printWritten(o, w,
		fmt.Sprintf("Cancelling %s of %s in group %s.", english.Count(len(w.Runs), "run"), job, r.Group),
		fmt.Sprintf("%s has no unfinished runs in group %s.", job, r.Group))
}

func cancelRun(ctx context.Context, o *output, c *client.Client, t target, skipTeardowns bool) error {
	w, err := requestCancel(ctx, c, t, skipTeardowns)
	if err != nil {
		return err
	}
	return printWritten(o, w, "Run "+t.rest+" is being cancelled.", "Run "+t.rest+" is already being cancelled.")
}

func cancelGroup(ctx context.Context, o *output, c *client.Client, id, reason string) error {
	w, err := c.CancelGroup(ctx, id, reason, client.WriteOptions{})
	if err != nil {
		return err
	}
	return o.printResult(w, w.Changed, w.Warnings,
		fmt.Sprintf("Group %s is being cancelled: `perigee deploy-group show %s --watch` follows it.", id, id),
		fmt.Sprintf("Group %s is already being cancelled.", id))
}

func bounceCommand(a *app) *cobra.Command {
	var r api.BounceRequest
	var notes noteFlags
	var wait waitFlags
	var yes bool
	c := &cobra.Command{
		Use: "bounce JOB...", Short: "Replace all tasks of a service, with the same spec", Args: cobra.MinimumNArgs(1),
		Long: `Replaces all tasks of a service without changing its spec, in the batches of a deploy. For
each instance, a new task starts, and the old one stops once the new one is ready. With
update.stop_first, the old task stops first. This also happens, one instance at a time, if
the service has several, and no agent has capacity for both tasks. --incremental replaces
one instance after the other.` + bulkHelp,
		ValidArgsFunction: completeJobs(a, api.KindService),
		RunE: a.withJobs(func(cmd *cobra.Command, c *client.Client, args []string) (err error) {
			r.DeployNotes, err = notes.notes()
			if err != nil {
				return err
			}
			if jobpattern.SelectsSeveral(args) {
				a.outages.isFollowing = !wait.detached()
				return bulkBounce(c, r, wait, yes).run(cmd, a, c, args)
			}
			return bounceJob(cmd.Context(), a.output, c, args[0], r, wait)
		}),
	}
	c.Flags().BoolVar(&r.Incremental, "incremental", false, "one instance after the other")
	addUncheckedFlag(c, &r.Unchecked)
	confirm.AddFlag(c, &yes, "do not ask before bouncing several services")
	notes.add(c)
	wait.add(c)
	return c
}

func bounceJob(ctx context.Context, o *output, c *client.Client, job string, r api.BounceRequest, f waitFlags) error {
	ctx, cancel := await.WithTimeout(ctx, f.timeout)
	defer cancel()
	w, err := c.Bounce(ctx, job, r, client.WriteOptions{})
	if err != nil {
		return explainDeployConflict(o, err, fmt.Sprintf("`perigee cancel %s`", job))
	}
	return followStarted(ctx, o, c, w, f)
}

// restartEffect describes what a restart does to the instance's current task.
func restartEffect(ctx context.Context, o *output, c *client.Client, w *api.Written) string {
	if o.isJSON() || !w.Changed || w.Task == "" {
		return ""
	}
	t, err := c.Task(ctx, w.Task)
	switch {
	case err != nil: // the restart was accepted anyway
		return ""
	case t.Stopping != "" || t.EndedAt != nil:
		return ": its task stops, and then the new one starts"
	case t.State == "pending":
		return ": its task starts without further delay"
	}
	j, err := c.Job(ctx, t.Job)
	if err != nil {
		return ""
	}
	if j.Spec != nil && j.Spec.Update != nil && j.Spec.Update.StopFirst {
		return ": its task has to stop first. If it does not, `perigee explain " + t.Job + "` says why"
	}
	if j.StopWait != "" {
		return ": its task waits until it may stop. `perigee explain " + t.Job + "` says why"
	}
	return ": its task stops once the new one is ready, or first if there is no capacity for both"
}

// restartJob offers to bounce a service. A script must say `bounce`, since it may have lost the instance by mistake.
func restartJob(ctx context.Context, a *app, c *client.Client, job string, r api.BounceRequest) error {
	j, err := c.Job(ctx, job)
	if err != nil || j.Kind != api.KindService || !a.canAsk() {
		return wholeJobError(ctx, c, job, "name one of its instances, JOB/0; `perigee bounce JOB` replaces all",
			"it has runs and no instances; `perigee run JOB` starts one, `perigee kill JOB/RUN` ends one")
	}
	if _, err := a.confirmJob(ctx, c, j, "Restart all instances of "+job+", as `perigee bounce` does?"); err != nil {
		return err
	}
	return bounceJob(ctx, a.output, c, job, r, waitFlags{wait: true})
}

func restartCommand(a *app) *cobra.Command {
	var reason string
	var unchecked bool
	c := &cobra.Command{
		Use: "restart JOB/INSTANCE", Short: "Replace the task of one instance, or end its backoff",
		Args: cobra.ExactArgs(1),
		Long: `Starts a new task for an instance, and stops the old one once the new one is ready. With
update.stop_first, or if no agent has capacity for both, the old task stops first. To cancel the
restart, kill the new task before it is ready.

On a terminal, the name of a service restarts all its instances, as "perigee bounce" does.`,
		Example: "  perigee restart web/prod/checkout/3 --reason 'leaks memory'",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := parseTarget(args[0])
			if err != nil {
				return err
			}
			n, instance := t.instance()
			switch {
			case t.job != "" && t.rest == "":
				return restartJob(cmd.Context(), a, c, t.job,
					api.BounceRequest{DeployNotes: api.DeployNotes{Message: reason}, Unchecked: unchecked})
			case !instance:
				return exit.Usagef("%q is not an instance: write it as team/stage/name/0", args[0])
			}
			restart := c.RestartInstance
			if unchecked {
				restart = c.RestartInstanceUnchecked
			}
			w, err := restart(cmd.Context(), t.job, n, reason, client.WriteOptions{})
			if err != nil {
				return err
			}
			return printWritten(a.output, w, args[0]+" is being restarted"+restartEffect(cmd.Context(), a.output, c, w)+
				".", args[0]+" is already being restarted.")
		}),
	}
	c.Flags().StringVar(&reason, "reason", "", "reason, stored with the task")
	addUncheckedFlag(c, &unchecked)
	return c
}
