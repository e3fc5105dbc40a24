package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

func rerunCommand(a *app) *cobra.Command {
	var group string
	var deploy uint32
	var f repeatFlags
	c := &cobra.Command{
		Use: "rerun JOB/RUN|JOB --group GROUP", Short: "Repeat a run, or those of a group that did not succeed",
		Args: cobra.ExactArgs(1),
		Long: `Starts runs with the same parameters and resources as earlier ones. They use the newest spec of
the job, or the same as before if the earlier ones were started with --deploy. In their group, the
new runs count instead of the old ones. A single run can get other resources.`,
		Example: "  perigee rerun ci/prod/test/20261224T093000Z-7f3 --memory 16GiB --wait\n" +
			"  perigee rerun ci/prod/test --group build-812 --wait",
		ValidArgsFunction: completeJobs(a, api.KindBatch, api.KindCron, api.KindWorkflow),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := parseTarget(args[0])
			if err != nil {
				return err
			}
			if t.job == "" || (t.rest == "") == (group == "") || t.rest != "" && !t.isRun() {
				return usageErrorf(
					"name a run, `perigee rerun JOB/RUN`, or a group of runs, `perigee rerun JOB --group GROUP`")
			}
			resources, err := parseResourceFlags(cmd)
			if err != nil {
				return err
			}
			if resources != nil && (group != "" || f.plan) {
				return usageErrorf("--cpus, --memory, --disk and --gpus are for repeating one run: " +
					"leave out --group and --plan")
			}
			ctx, cancel := withOptionalTimeout(cmd.Context(), f.timeout)
			defer cancel()
			if f.plan {
				return planRerun(ctx, a.output, c, t, group, deploy)
			}
			if t.isRun() {
				run := api.NewRun{RerunOf: t.rest, Deploy: deploy, Resources: resources}
				return startRuns(ctx, a.output, c, t.job, run, runFlags{count: 1, wait: f.wait, timeout: f.timeout})
			}
			err = rerunGroup(ctx, a.output, c, t.job, group, deploy, f.wait)
			return explainTimeout(err, ctx, "the runs have not finished after %s; they continue", f.timeout)
		}),
	}
	c.Flags().StringVar(&group, "group", "", "repeat all runs of this group that failed or were cancelled")
	c.Flags().Uint32Var(&deploy, "deploy", 0, "run the spec of this deploy")
	addResourceFlags(c)
	f.add(c)
	return c
}

// rerunGroup repeats the runs of a group that have ended without success.
func rerunGroup(ctx context.Context, o *output, c *client.Client, job, group string, deploy uint32, wait bool) error {
	started, err := c.RepeatFailuresOn(ctx, job, group, deploy, client.WriteOptions{})
	if err != nil {
		return err
	}
	if len(started) == 0 {
		return o.show([]string{}, func() { o.printf("No run of %s in group %s has failed.\n", job, group) })
	}
	return newRunGroupWatch(o, c, job, group).reportStarted(ctx, started, wait)
}

// planRerun lists the runs that rerun would repeat.
func planRerun(ctx context.Context, o *output, c *client.Client, t target, group string, deploy uint32) error {
	if deploy != 0 {
		if _, err := c.Deploy(ctx, t.job, deploy); err != nil {
			return err
		}
	}
	runs, err := runsToRepeat(ctx, c, t, group)
	if err != nil {
		return err
	}
	return o.show(append([]api.Run{}, runs...), func() {
		printRuns(o, runs, fmt.Sprintf("No run of %s in group %s has failed.", t.job, group))
		if len(runs) == 0 {
			return
		}
		o.printf("%s would be repeated.\n", english.Count(len(runs), "run"))
		if isWorkflow(ctx, c, t.job) {
			o.printf("`perigee workflow rerun %s/%s --plan` shows which tasks would run.\n", t.job, runs[0].ID)
		}
	})
}

func runsToRepeat(ctx context.Context, c *client.Client, t target, group string) ([]api.Run, error) {
	if !t.isRun() {
		return c.UnsuccessfulRuns(ctx, t.job, group)
	}
	run, err := c.Run(ctx, t.job, t.rest)
	if err != nil {
		return nil, err
	}
	if isWorkflow(ctx, c, t.job) { // only the scheduler knows whether a workflow's run can be continued
		_, err := c.Rerun(ctx, t.job, api.Rerun{Runs: []string{run.ID}, Plan: true}, client.WriteOptions{})
		return []api.Run{*run}, err
	}
	if run.EndedAt == nil {
		return nil, &exitError{code: codeConflict, err: fmt.Errorf("run %s of %s has not ended yet", run.ID, t.job)}
	}
	return []api.Run{*run}, nil
}
