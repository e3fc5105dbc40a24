package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"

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
new runs count instead of the old ones. Flags such as --memory give them other resources.`,
		Example: "  perigee rerun ci/prod/test/20261224T093000Z-7f3 --memory 16GiB --wait\n" +
			"  perigee rerun ci/prod/test --group build-812 --wait",
		ValidArgsFunction: completeJobs(a, api.KindBatch, api.KindCron, api.KindWorkflow),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := resolveRun(cmd.Context(), c, args[0])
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
			changes := api.NewRun{Deploy: deploy, Resources: resources}
			ctx, cancel := withOptionalTimeout(cmd.Context(), f.timeout)
			defer cancel()
			if f.plan {
				return planRerun(ctx, a.output, c, t, group, changes)
			}
			if t.isRun() {
				changes.RerunOf = t.rest
				return startRuns(ctx, a.output, c, t.job, changes, runFlags{count: 1, wait: f.wait, timeout: f.timeout})
			}
			err = rerunGroup(ctx, a.output, c, t.job, group, changes, f.wait)
			return explainTimeout(err, ctx, "the runs have not finished after %s; they continue", f.timeout)
		}),
	}
	c.Flags().StringVar(&group, "group", "", "repeat all runs of this group that failed or were cancelled")
	c.Flags().Uint32Var(&deploy, "deploy", 0, "run the spec of this deploy")
	addResourceFlags(c)
	f.add(c)
	return c
}

// rerunGroup repeats the runs of a group that have ended without success. With wait, its result is that of the whole
// group.
func rerunGroup(
	ctx context.Context, o *output, c *client.Client, job, group string, changes api.NewRun, wait bool,
) error {
	started, warnings, err := c.RepeatFailuresWith(ctx, job, group, changes, client.WriteOptions{})
	o.warn(warnings...)
	if err != nil {
		return err
	}
	watch := newRunGroupWatch(o, c, job, group)
	if len(started) > 0 {
		return watch.reportStarted(ctx, started, wait)
	}
	if wait { // unfinished runs, such as somebody else's reruns, may still fail
		g, err := c.RunGroup(ctx, job, group)
		if err != nil {
			return err
		}
		if g.Runs.Succeeded < g.Runs.Total {
			return watch.follow(ctx)
		}
	}
	return o.show([]string{}, func() { o.printf("No run of %s in group %s has failed.\n", job, group) })
}

// planRerun lists the runs that rerun would repeat, or returns the error that it would get.
func planRerun(ctx context.Context, o *output, c *client.Client, t target, group string, changes api.NewRun) error {
	if changes.Deploy != 0 {
		if _, err := c.Deploy(ctx, t.job, changes.Deploy); err != nil {
			return err
		}
	}
	runs, err := runsToRepeat(ctx, c, t, group)
	if err != nil {
		return err
	}
	warnings, err := c.PlanRuns(ctx, t.job, client.RerunsOf(runs, changes))
	var p *api.Problem
	switch {
	case errors.As(err, &p) && p.Status == http.StatusForbidden: // viewers may still list the runs
		o.warn("the new runs were not checked: " + p.Error())
	case err != nil:
		return err
	}
	o.warn(warnings...)
	return o.show(append([]api.Run{}, runs...), func() {
		printRuns(o, runs, fmt.Sprintf("No run of %s in group %s has failed.", t.job, group))
		if len(runs) == 0 {
			return
		}
		o.printf("%s would be repeated%s.\n", english.Count(len(runs), "run"),
			prefixed(" with ", changes.Resources.String()))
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
