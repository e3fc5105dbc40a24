package cli

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func workflowRerunCommand(a *app) *cobra.Command {
	var from []string
	var since, until string
	var all, plan bool
	c := &cobra.Command{
		Use: "rerun JOB/RUN…|JOB --since DATE", Short: "Repeat runs from where they failed, or from a task", Args: cobra.MinimumNArgs(1),
		Long: `Starts a new run for each run, with the newest definition. Tasks that have succeeded do not run
again. With --from, a task runs again with everything that comes after it.

--since and --until choose runs by the time that they cover: those that did not succeed, or with --all, all.`,
		Example: `  perigee workflow rerun growth/prod/report/20260105T013000Z
  perigee workflow rerun growth/prod/report --since 2026-01-01 --from load --all --plan`,
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.asking(func(cmd *cobra.Command, c *client.Client, args []string) error {
			job, runs, err := runsToRepeat(args, since != "")
			if err != nil {
				return err
			}
			if since != "" {
				if runs, err = runsBetween(cmd.Context(), c, job, since, until, all); err != nil {
					return err
				}
			}
			if len(runs) == 0 {
				return a.show([]api.Rerunning{}, func() { a.printf("No run of %s in that time failed or was cancelled.\n", job) })
			}
			page, err := c.Rerun(cmd.Context(), job, api.Rerun{Runs: runs, From: from, Plan: plan}, client.WriteOptions{})
			if err != nil {
				return err
			}
			return list(a.output, page.Items, "", []string{"RUN", "REPEATED BY", "RUNS AGAIN", "KEEPS"}, func(r api.Rerunning) []string {
				return []string{r.Run, r.New, strings.Join(r.Tasks, " "), strings.Join(r.Keeps, " ")}
			})
		}),
	}
	c.Flags().StringArrayVar(&from, "from", nil, "run this task again, with everything after it; may be repeated")
	c.Flags().StringVar(&since, "since", "", "choose the runs that cover this time or later, such as 2026-01-01")
	c.Flags().StringVar(&until, "until", "", "with --since: only those that cover no later time")
	c.Flags().BoolVar(&all, "all", false, "with --since: also runs that have succeeded")
	c.Flags().BoolVar(&plan, "plan", false, "only show what would run")
	return c
}

// runsToRepeat parses the arguments: runs of one workflow, or the workflow alone if a range chooses them.
func runsToRepeat(args []string, ranged bool) (job string, runs []string, err error) {
	for _, arg := range args {
		t, err := parseTarget(arg)
		switch {
		case err != nil:
			return "", nil, err
		case t.job == "", job != "" && t.job != job, !ranged && !t.run(), ranged && (t.rest != "" || job != ""):
			return "", nil, usage("name runs of one workflow, `perigee workflow rerun JOB/RUN`, or a range, `perigee workflow rerun JOB --since 2026-01-01`")
		}
		job = t.job
		if t.rest != "" {
			runs = append(runs, t.rest)
		}
	}
	return job, runs, nil
}

// runsBetween returns the runs of a workflow that cover a range of time, oldest first: those that did not succeed, or all. Of several runs for an
// interval, only the newest counts.
func runsBetween(ctx context.Context, c *client.Client, job, since, until string, all bool) (ids []string, err error) {
	zone, err := zoneOf(ctx, c, job)
	if err != nil {
		return nil, err
	}
	from, err := parseTimeIn("--since", since, zone)
	if err != nil {
		return nil, err
	}
	to, err := parseTimeIn("--until", until, zone)
	if err != nil {
		return nil, err
	}
	newest := map[time.Time]api.Run{} // by the end of the interval
	for r, err := range client.All(func(cursor string) (*api.Page[api.WorkflowRun], error) { return c.WorkflowRuns(ctx, job, cursor, 0) }) {
		if err != nil {
			return nil, err
		}
		if r.Archived && r.EndedAt.Before(from) {
			break // history is in the order of their ends, and a run ends after its interval
		}
		if i := r.Interval; i != nil && !i.Start.Before(from) && (to.IsZero() || !i.End.After(to)) && r.CreatedAt.After(newest[i.End].CreatedAt) {
			newest[i.End] = r.Run
		}
	}
	for _, end := range slices.SortedFunc(maps.Keys(newest), time.Time.Compare) {
		if r := newest[end]; r.EndedAt != nil && (all || r.State == "failed" || r.State == "cancelled") {
			ids = append(ids, r.ID)
		}
	}
	return ids, nil
}

// zoneOf returns the time zone of a workflow's schedule, in which people think about its intervals.
func zoneOf(ctx context.Context, c *client.Client, job string) (*time.Location, error) {
	j, err := c.Job(ctx, job)
	if err != nil {
		return nil, err
	}
	if j.Spec == nil || j.Spec.Schedule == nil {
		return nil, failed("%s has no schedule, so its runs cover no intervals", job)
	}
	return time.LoadLocation(j.Spec.Schedule.Zone)
}

func backfillCommand(a *app) *cobra.Command {
	var from, to string
	b := api.Backfill{}
	c := &cobra.Command{
		Use: "backfill JOB --from DATE --to DATE", Short: "Run a workflow for the intervals of a range that have had no success", Args: cobra.ExactArgs(1),
		Long:              "Dates are in the time zone of the workflow's schedule. The runs start as others end, --limit at a time.",
		Example:           "  perigee workflow backfill growth/prod/report --from 2026-01-01 --to 2026-02-01 --limit 5 --plan",
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.onJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			zone, err := zoneOf(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			if b.From, err = parseTimeIn("--from", from, zone); err != nil {
				return err
			}
			if b.To, err = parseTimeIn("--to", to, zone); err != nil {
				return err
			}
			made, err := c.Backfill(cmd.Context(), args[0], b, client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(made, func() { printBackfill(a.output, args[0], made, zone) })
		}),
	}
	c.Flags().StringVar(&from, "from", "", "start of the first interval, such as 2026-01-01")
	c.Flags().StringVar(&to, "to", "", "end of the last interval")
	c.Flags().IntVar(&b.Limit, "limit", 1, "how many runs are active at a time")
	c.Flags().BoolVar(&b.Again, "again", false, "also cover intervals that have had a successful run")
	c.Flags().BoolVar(&b.Plan, "plan", false, "only show which intervals would be covered")
	check(c.MarkFlagRequired("from"))
	check(c.MarkFlagRequired("to"))
	return c
}

func printBackfill(o *output, job string, made *api.Backfilled, zone *time.Location) {
	n := len(made.Intervals)
	if n == 0 {
		o.println("Every interval in that time has a successful run, or one that is not finished.")
		return
	}
	const layout = "2006-01-02 15:04"
	first, last := made.Intervals[0].Start.In(zone).Format(layout), made.Intervals[n-1].End.In(zone).Format(layout)
	if made.Group == "" {
		o.printf("%s from %s to %s would run.\n", plural(n, "interval"), first, last)
		return
	}
	o.printf("Started %s for %s to %s. `perigee runs %s --group %s --watch` follows them.\n", plural(n, "run"), first, last, job, made.Group)
}

// parseTimeIn is parseTime for a time zone.
func parseTimeIn(flag, text string, zone *time.Location) (time.Time, error) {
	t, err := parseTime(flag, text)
	if err != nil || t.IsZero() {
		return t, err
	}
	if _, err := time.Parse(time.RFC3339, text); err == nil {
		return t, nil
	}
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), 0, zone), nil
}
