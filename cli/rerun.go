package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/english"
)

func rerunCommand(a *app) *cobra.Command {
	var group string
	var deploy uint32
	var afterCleanup api.AfterCleanup
	var again, lostOutputs bool
	var f repeatFlags
	c := &cobra.Command{
		Use: "rerun JOB/RUN|JOB --group GROUP", Short: "Repeat a run, or those of a group that did not succeed",
		Args: cobra.ExactArgs(1),
		Long: `Starts runs with the same parameters and resources as earlier ones. They use the newest spec of
the job, or the same as before if the earlier ones were started with --deploy. In their group, the
new runs count instead of the old ones. Flags such as --memory give them other resources.

A run whose rerun is unfinished or has succeeded is repeated only with --again. With --group, each
failure is repeated once, even if several people ask at the same time.`,
		Example: "  perigee rerun ci/prod/test/20261224T093000Z-7f3 --memory 16GiB --wait\n" +
			"  perigee rerun ci/prod/test --group build-812 --wait",
		ValidArgsFunction: completeJobs(a, api.KindBatch, api.KindCron, api.KindWorkflow),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := resolveRun(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			if t.job == "" || (t.rest == "") == (group == "") || t.rest != "" && !t.isRun() {
				return exit.Usagef(
					"name a run, `perigee rerun JOB/RUN`, or a group of runs, `perigee rerun JOB --group GROUP`")
			}
			resources, err := parseResourceFlags(cmd)
			if err != nil {
				return err
			}
			switch {
			case again && !t.isRun():
				return exit.Usagef("--again needs a run: --group repeats only the runs that have no rerun")
			case lostOutputs && t.isRun():
				return exit.Usagef("--lost-outputs needs --group: a run that you name is repeated in any case")
			}
			ctx, cancel := await.WithTimeout(cmd.Context(), f.timeout)
			defer cancel()
			if t.isRun() {
				run := api.NewRun{RerunOf: t.rest, Deploy: deploy, Resources: resources, AfterCleanup: afterCleanup}
				if f.plan {
					return planRerun(ctx, a.output, c, t.job, api.StartRuns{Runs: []api.NewRun{run}, Again: again})
				}
				flags := runFlags{count: 1, wait: f.wait, timeout: f.timeout, again: again}
				return startRuns(ctx, a.output, c, t.job, run, flags)
			}
			request := api.RerunGroup{Group: group, Deploy: deploy, Resources: resources, LostOutputs: lostOutputs,
				AfterCleanup: afterCleanup}
			if f.plan {
				return planGroupRerun(ctx, a.output, c, t.job, request)
			}
			err = rerunGroup(ctx, a.output, c, t.job, request, f.wait)
			return await.ExplainTimeout(err, ctx, "the runs have not finished after %s; they continue", f.timeout)
		}),
	}
	c.Flags().StringVar(&group, "group", "", "repeat all runs of this group that failed or were cancelled")
	c.Flags().Uint32Var(&deploy, "deploy", 0, "run the spec of this deploy")
	c.Flags().BoolVar(&again, "again", false, "repeat the run even if its rerun is unfinished or has succeeded")
	c.Flags().BoolVar(&lostOutputs, "lost-outputs", false,
		"with --group, also repeat the runs whose command succeeded, but whose outputs were lost")
	addResourceFlags(c)
	addAfterCleanupFlag(c, &afterCleanup)
	f.add(c)
	return c
}

// rerunGroup repeats the runs of a group that have ended without success. With wait, its result is that of the whole
// group.
func rerunGroup(ctx context.Context, o *output, c *client.Client, job string, request api.RerunGroup, wait bool) error {
	result, err := c.RerunGroup(ctx, job, request, client.WriteOptions{})
	if err != nil {
		return err
	}
	o.warn(result.Warnings...)
	warnOfLeftOutRuns(o, result)
	watch := newRunGroupWatch(o, c, job, request.Group)
	if len(result.Runs) > 0 {
		err := watch.reportStarted(ctx, result.Runs, wait)
		return cmp.Or(expiredFailures(job, request.Group, result), err)
	}
	if err := expiredFailures(job, request.Group, result); err != nil {
		return err
	}
	g, err := c.RunGroup(ctx, job, request.Group)
	if err != nil {
		return err
	}
	isUnsettled := g.Runs.Succeeded < g.Runs.Total // somebody else's reruns may still fail
	if wait && isUnsettled {
		return watch.follow(ctx)
	}
	return o.show([]string{}, func() { o.println(nothingToRepeat(job, g)) })
}

func nothingToRepeat(job string, g *api.RunGroup) string {
	if g.Runs.Succeeded == g.Runs.Total {
		return fmt.Sprintf("No run of %s in group %s has failed.", job, g.Group)
	}
	return fmt.Sprintf("No run of %s in group %s is left to repeat: %d failed or were cancelled, %d are unfinished.",
		job, g.Group, g.Runs.Failed+g.Runs.Cancelled, g.Runs.Waiting+g.Runs.Running)
}

func warnOfLeftOutRuns(o *output, result *api.GroupRerun) {
	if result.OutputsLost > 0 {
		o.warn("left out " + english.Count(result.OutputsLost, "run") + " whose command succeeded, but whose " +
			"outputs were lost: add --lost-outputs if the command is safe to repeat")
	}
	if result.Superseded > 0 {
		o.warn("left out " + english.Count(result.Superseded, "run") +
			" that a later run outside the group has superseded")
	}
}

// expiredFailures returns an error if a group has failures that cannot be repeated.
func expiredFailures(job, group string, result *api.GroupRerun) error {
	if result.Expired == 0 {
		return nil
	}
	return exit.Failf("%s of %s in group %s did not succeed, and cannot be repeated: their parameters are no longer "+
		"kept\nStart that work again in a new group", english.Count(result.Expired, "run"), job, group)
}

// planGroupRerun lists the runs that rerunGroup would repeat, or returns the error that it would get.
func planGroupRerun(ctx context.Context, o *output, c *client.Client, job string, request api.RerunGroup) error {
	request.Plan = true
	result, err := c.RerunGroup(ctx, job, request, client.WriteOptions{})
	if err := tolerateForbidden(o, err); err != nil {
		return err
	}
	runs, g, err := finishedRuns(ctx, c, job, request.Group)
	if err != nil {
		return err
	}
	runs = slices.DeleteFunc(runs, func(r api.Run) bool { return r.State == "succeeded" })
	if result == nil {
		return printRerunPlan(ctx, o, c, runs, request.Resources, nothingToRepeat(job, g))
	}
	o.warn(result.Warnings...)
	warnOfLeftOutRuns(o, result)
	runs = slices.DeleteFunc(runs, func(r api.Run) bool {
		_, isPlanned := slices.BinarySearch(result.Planned, r.ID)
		return !isPlanned
	})
	err = printRerunPlan(ctx, o, c, runs, request.Resources, nothingToRepeat(job, g))
	return cmp.Or(err, expiredFailures(job, request.Group, result))
}

// planRerun shows the run that a request for one rerun would repeat, or returns the error that it would get.
func planRerun(ctx context.Context, o *output, c *client.Client, job string, request api.StartRuns) error {
	rerun := request.Runs[0]
	if rerun.Deploy != 0 {
		if _, err := c.Deploy(ctx, job, rerun.Deploy); err != nil {
			return err
		}
	}
	run, err := c.Run(ctx, job, rerun.RerunOf)
	if err != nil {
		return err
	}
	if run.EndedAt == nil && !isWorkflow(ctx, c, job) { // only the scheduler knows that of a workflow
		return &exit.Error{Code: exit.Conflict, Err: fmt.Errorf("run %s of %s has not ended yet", run.ID, job)}
	}
	request.Plan = true
	written, err := c.SubmitRuns(ctx, job, request, client.WriteOptions{})
	if err := tolerateForbidden(o, err); err != nil {
		return locateRerun(err, run.ID)
	}
	if written != nil {
		o.warn(written.Warnings...)
	}
	return printRerunPlan(ctx, o, c, []api.Run{*run}, rerun.Resources, "")
}

// locateRerun names the repeated run in the error of a request for one rerun, in place of its index.
func locateRerun(err error, id string) error {
	p, ok := errors.AsType[*api.Problem](err)
	if !ok {
		return err
	}
	for i, e := range p.Errors {
		if prefix := runLocation().FindString(e.Location); prefix != "" {
			field := strings.TrimPrefix(e.Location[len(prefix):], "rerun_of")
			p.Errors[i].Location = joinNonEmpty(", ", "run "+id, field)
			p.Detail = strings.Replace(p.Detail, e.Location, p.Errors[i].Location, 1)
		}
	}
	return err
}

// tolerateForbidden turns the refusal to check a plan into a warning, since viewers may still list the runs.
func tolerateForbidden(o *output, err error) error {
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Status == http.StatusForbidden {
		o.warn("the new runs were not checked: " + p.Error())
		return nil
	}
	return err
}

func printRerunPlan(
	ctx context.Context, o *output, c *client.Client, runs []api.Run, resources *api.RunResources, ifEmpty string,
) error {
	return showList(o, paging.List[api.Run]{Items: runs}, ifEmpty, func() {
		printRuns(o, runs)
		o.printf("%s would be repeated%s.\n", english.Count(len(runs), "run"), prefixed(" with ", resources.String()))
		if job := runs[0].Job; isWorkflow(ctx, c, job) {
			o.printf("`perigee workflow rerun %s/%s --plan` shows which tasks would run.\n", job, runs[0].ID)
		}
	})
}
