package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
)

type workflowRerunFlags struct {
	repeatFlags
	request         api.Rerun
	from, since, to string
	all             bool
}

func workflowRerunCommand(a *app) *cobra.Command {
	var f workflowRerunFlags
	c := &cobra.Command{
		Use: "rerun JOB/RUN…|JOB --from DATE", Short: "Repeat runs from where they failed, or from a task",
		Args: cobra.MinimumNArgs(1),
		Long: `For example, a workflow has the tasks extract, load and report, and load has failed. A rerun
keeps the result of extract, and runs load and report again. The rerun is a new run, and uses the
workflow's newest definition.

A rerun repeats the tasks and items that did not succeed, and all tasks downstream of those
tasks, such as a teardown. Branch decisions are kept. To repeat a task that has succeeded, name
the task with --task: the tasks downstream of that task run again too. A task whose parameters
have changed is repeated as well, and a task with a longer list runs its new items.

A task with when: ended may have deleted results that the rerun needs. The command then fails and
names that task, until --after-cleanup or the workflow's file says keep or repeat.

If the run that you name was rerun before, the command continues from the latest rerun.

To rerun many runs, name the workflow without a run, and give a range with --from (or --since) and
--to. The command reruns each run that did not succeed and whose interval starts in the range.
With --all, the command also reruns the runs that succeeded.

A teardown removes what a setup task has created. If a repeated task needs what a teardown has
removed, the setup task runs again first. If --task names only teardowns, only those teardowns run.`,
		Example: `  perigee workflow rerun growth/prod/report/2026-01-04 --wait
  perigee workflow rerun growth/prod/report --from 2026-01-01 --task load --all --plan`,
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			start, err := f.start(args[0], a.now())
			if err != nil {
				return err
			}
			job, runs, err := parseRerunArgs(cmd.Context(), c, args, start.text != "")
			if err != nil {
				return err
			}
			if start.text != "" {
				end := timeFlag{"--to", f.to}
				if runs, err = runsBetween(cmd.Context(), a.output, c, job, start, end, f.all); err != nil {
					return err
				}
			}
			if len(runs) == 0 {
				return a.show([]api.Rerunning{}, func() {
					a.printf("No run of %s in that time failed or was cancelled.\n", job)
				})
			}
			f.request.Runs, f.request.Plan = runs, f.plan
			return rerunWorkflow(cmd.Context(), a.output, c, job, f)
		}),
	}
	c.Flags().StringArrayVar(&f.request.From, "task", nil,
		"run this task again, with everything downstream of it; may be repeated")
	c.Flags().StringVar(&f.from, "from", "",
		"choose the runs whose interval starts at this `time` or later, such as 2026-01-01")
	c.Flags().StringVar(&f.since, "since", "", "choose the runs whose interval started within this `duration`: 12h, 7d")
	c.Flags().StringVar(&f.to, "to", "", "only runs whose interval starts before this `time`")
	c.Flags().BoolVar(&f.all, "all", false, "with --from or --since: also runs that have succeeded")
	c.Flags().BoolVar(&f.request.IgnoreAfter, "ignore-after", false, ignoreAfterUsage)
	addAfterCleanupFlag(c, &f.request.AfterCleanup)
	f.add(c)
	return c
}

// addAfterCleanupFlag adds the choice that the rerun of a workflow needs if a cleanup has run.
func addAfterCleanupFlag(c *cobra.Command, choice *api.AfterCleanup) {
	const name = "after-cleanup"
	c.Flags().StringVar((*string)(choice), name, "",
		"if a workflow's cleanup task ran after results that are needed: keep them, or repeat their tasks")
	choices := []string{string(api.AfterCleanupKeep), string(api.AfterCleanupRepeat)}
	_ = c.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp))
}

// timeFlag is a flag with a time that cannot be parsed until the schedule's zone is known.
type timeFlag struct{ name, text string }

// start returns the start of the range of runs. Its text is "" if there is no range.
func (f *workflowRerunFlags) start(arg string, now time.Time) (timeFlag, error) {
	t, err := parseTarget(arg)
	switch {
	case err != nil:
		return timeFlag{}, err
	case t.rest != "" && f.from+f.since+f.to != "":
		return timeFlag{}, exit.Usagef(
			"--from, --since and --to choose a range of runs: name the workflow without a run; --task names a task")
	case f.since != "" && f.from != "":
		return timeFlag{}, exit.Usagef("--since and --from exclude each other: leave one out; --task names a task")
	case f.since != "":
		ago, err := parseAgo(f.since)
		return timeFlag{"--since", now.Add(-ago).Format(time.RFC3339)}, err
	}
	if _, err := parseTime("--from", f.from); err != nil {
		return timeFlag{}, fmt.Errorf("%w; --task names a task", err)
	}
	return timeFlag{"--from", f.from}, nil
}

// rerunWorkflow starts or plans the reruns, prints them, and waits for them if the flags say so.
func rerunWorkflow(ctx context.Context, o *output, c *client.Client, job string, f workflowRerunFlags) (err error) {
	var w *await.Watch
	if f.wait {
		if w, err = await.Open(ctx, c, client.EventFilter{Job: job}); err != nil {
			return err
		}
		defer w.Close()
	}
	reruns, err := requestReruns(ctx, c, job, f.request)
	if err != nil {
		return err
	}
	var started []string
	warned := map[string]bool{}
	for _, r := range reruns {
		started = append(started, r.New)
		for _, warning := range r.Warnings {
			if !warned[warning] {
				warned[warning] = true
				o.warn(warning)
			}
		}
	}
	header := []string{"RUN", "DATE", "REPEATED BY", "RUNS AGAIN", "KEEPS", "SKIPS"}
	if !f.wait {
		return list(o, reruns, "", header, rerunRow)
	}
	if !o.isJSON() {
		printList(o, reruns, "", header, rerunRow)
	}
	ctx, cancel := await.WithTimeout(ctx, f.timeout)
	defer cancel()
	return awaitRuns(ctx, o, w, job, started, runFlags{timeout: f.timeout})
}

// requestReruns sends a request in as many calls as its runs take.
func requestReruns(ctx context.Context, c *client.Client, job string, request api.Rerun) ([]api.Rerunning, error) {
	var reruns []api.Rerunning
	for request.Runs = range slices.Chunk(request.Runs, api.MaxRunsPerCall) {
		page, err := c.Rerun(ctx, job, request, client.WriteOptions{})
		if err != nil && len(reruns) > 0 {
			return nil, fmt.Errorf("after the first %d runs: %w", len(reruns), err)
		} else if err != nil {
			return nil, err
		}
		reruns = append(reruns, page.Items...)
	}
	return reruns, nil
}

func rerunRow(r api.Rerunning) []string {
	keeps := []string{strings.Join(r.Keeps, " ")}
	for _, task := range slices.Sorted(maps.Keys(r.KeptItems)) {
		keeps = append(keeps, english.Count(r.KeptItems[task], "item")+" of "+task)
	}
	return []string{
		r.Run, intervalLabel(r.Interval), r.New, strings.Join(r.Tasks, " "), joinNonEmpty(", ", keeps...),
		strings.Join(r.Skips, " "),
	}
}

// parseRerunArgs parses the arguments: runs of one workflow, or the workflow alone if a range chooses them.
func parseRerunArgs(
	ctx context.Context, c *client.Client, args []string, ranged bool,
) (job string, runs []string, err error) {
	for _, arg := range args {
		t, err := resolveRun(ctx, c, arg)
		switch {
		case err != nil:
			return "", nil, err
		case t.job == "", job != "" && t.job != job, !ranged && !t.isRun(), ranged && (t.rest != "" || job != ""):
			return "", nil, exit.Usagef("name runs of one workflow, `perigee workflow rerun JOB/RUN`, or a range, " +
				"`perigee workflow rerun JOB --from 2026-01-01`")
		}
		job = t.job
		if t.rest != "" {
			runs = append(runs, t.rest)
		}
	}
	return job, runs, nil
}

// runsBetween returns the runs of a workflow that start in a range of time, oldest first: those that did not succeed,
// or all. Of several runs for an interval, only the newest counts. Times without an offset are in each run's own zone.
func runsBetween(
	ctx context.Context, o *output, c *client.Client, job string, start, end timeFlag, all bool,
) (ids []string, err error) {
	from, err := parseLocalTime(start.name, start.text)
	if err != nil {
		return nil, err
	}
	to, err := parseLocalTime(end.name, end.text)
	if err != nil {
		return nil, err
	}
	hasIntervals := false
	runs, err := latestRuns(ctx, c, job, from.in(time.UTC).AddDate(0, 0, -1), func(i *api.RunInterval) bool {
		hasIntervals = true
		zone := i.Location()
		return !i.Start.Before(from.in(zone)) && (to.time.IsZero() || i.Start.Before(to.in(zone)))
	})
	if err == nil && !hasIntervals {
		_, err = scheduleZone(ctx, c, job) // fails without a schedule
	}
	unfinished, neverRan := 0, false
	for _, r := range runs {
		switch {
		case r.EndedAt == nil:
			unfinished++
		case r.State == "failed" || r.State == "cancelled" || all && r.Missed <= 1:
			ids = append(ids, r.ID)
		case r.State != "succeeded":
			neverRan = true
		}
	}
	if unfinished > 0 {
		o.warn("left out " + english.Count(unfinished, "unfinished run"))
	}
	if neverRan {
		o.warn(fmt.Sprintf("some intervals in that time were missed or skipped: `perigee workflow gaps %s` lists them",
			job))
	}
	return ids, err
}
