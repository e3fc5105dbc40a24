package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

const ignoreAfterUsage = "do not wait for the upstream jobs in after"

func backfillCommand(a *app) *cobra.Command {
	var from, to string
	var f repeatFlags
	b := api.Backfill{}
	c := &cobra.Command{
		Use:   "backfill JOB --from DATE --to DATE",
		Short: "Run a workflow for the intervals of a range that have had no success", Args: cobra.ExactArgs(1),
		Long: `Selects the intervals that start at or after --from and before --to, so December is
--from 2026-12-01 --to 2027-01-01. Dates are in the time zone of the workflow's schedule.
The runs start as others end, --limit at a time.`,
		Example: "  perigee workflow backfill growth/prod/report --from 2026-01-01 --to 2026-02-01 " +
			"--limit 5 --plan",
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			zone, err := scheduleZone(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			b.From, err = parseTimeIn("--from", from, zone)
			if err != nil {
				return err
			}
			b.To, err = parseTimeIn("--to", to, zone)
			if err != nil {
				return err
			}
			return backfill(cmd.Context(), a.output, c, args[0], b, f)
		}),
	}
	c.Flags().StringVar(&from, "from", "", "cover intervals that start at this `time` or later, such as 2026-01-01")
	c.Flags().StringVar(&to, "to", "", "cover intervals that start before this `time`")
	c.Flags().IntVar(&b.Limit, "limit", 1, "how many runs are active at a time")
	c.Flags().BoolVar(&b.Again, "again", false, "also cover intervals that have had a successful run")
	f.add(c)
	c.Flags().BoolVar(&b.IgnoreAfter, "ignore-after", false, ignoreAfterUsage)
	must(c.MarkFlagRequired("from"))
	must(c.MarkFlagRequired("to"))
	return c
}

// backfill starts or plans a backfill, prints it, and waits for its runs if the flags say so.
func backfill(ctx context.Context, o *output, c *client.Client, job string, b api.Backfill, f repeatFlags) (err error) {
	var w *eventWatch
	if f.wait {
		if w, err = openWatch(ctx, c, client.EventFilter{Job: job}); err != nil {
			return err
		}
		defer w.close()
	}
	b.Plan = f.plan
	resp, err := c.Backfill(ctx, job, b, client.WriteOptions{})
	if err != nil {
		return err
	}
	if f.wait && o.isJSON() && len(resp.Runs)+resp.Complete+resp.Unfinished > 0 {
		o.warn(resp.Warnings...) // stdout is for the list of runs
	} else if err := printBackfill(o, job, b, resp); err != nil || !f.wait {
		return err
	}
	ctx, cancel := withOptionalTimeout(ctx, f.timeout)
	defer cancel()
	return awaitRuns(ctx, o, w, job, resp.Runs, runFlags{timeout: f.timeout})
}

// printBackfill prints the response to a backfill. A range without any interval is an error.
func printBackfill(o *output, job string, b api.Backfill, resp *api.Backfilled) error {
	n := len(resp.Intervals)
	err := o.show(resp, func() {
		switch {
		case n > 0 && b.Plan:
			printList(o, resp.Intervals, "", []string{"DATE", "INTERVAL"}, func(i api.RunInterval) []string {
				return []string{i.Date, i.Describe()}
			})
			o.printf("%s would run.\n", english.Count(n, "interval"))
		case n > 0:
			dates := slices.Compact([]string{resp.Intervals[0].Label(), resp.Intervals[n-1].Label()})
			o.printf("Started %s, for %s. `perigee run list %s --group %s --watch` follows them.\n",
				english.Count(n, "run"),
				strings.Join(dates, " through "), job, resp.Group)
		}
		if resp.Complete > 0 {
			o.printf("Left out %s with a successful run; --again includes them.\n",
				english.Count(resp.Complete, "interval"))
		}
		if resp.Unfinished > 0 {
			o.printf("Left out %s with an unfinished run.\n", english.Count(resp.Unfinished, "interval"))
		}
		for _, warning := range resp.Warnings {
			o.warn(warning)
		}
	})
	if err == nil && n+resp.Complete+resp.Unfinished == 0 {
		return failuref("nothing to run: no elapsed interval of %s starts at or after %s and before %s", job,
			b.From.Format(time.RFC3339), b.To.Format(time.RFC3339))
	}
	return err
}

func gapsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "gaps JOB", Short: "List the intervals without a successful run, and the commands that fill them",
		Args: cobra.ExactArgs(1),
		Long: "Intervals with an unfinished run are not listed. A backfill starts over; " +
			"`perigee workflow rerun` continues a failed run.",
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			page, err := c.Gaps(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.show(page.Items, func() {
				printGaps(a.output, args[0], page.Items, len(page.Items))
				if len(page.Items) == 0 {
					a.printf("%s has no gaps between its first run and its latest.\n", args[0])
				}
			})
		}),
	}
}

// maxGapsShown is how many gaps other commands print.
const maxGapsShown = 3

// printGaps prints the latest gaps of a workflow.
func printGaps(o *output, job string, gaps []api.Gap, limit int) {
	earlier := max(len(gaps)-limit, 0)
	for _, gap := range gaps[earlier:] {
		o.printf("No successful run covers %s:\n  %s\n", gap.Describe(), gap.Command)
	}
	if earlier > 0 {
		o.printf("`perigee workflow gaps %s` lists %s.\n", job, english.Count(earlier, "earlier gap"))
	}
}

// scheduleZone returns the time zone of a workflow's schedule, in which people think about its intervals.
func scheduleZone(ctx context.Context, c *client.Client, job string) (*time.Location, error) {
	j, err := c.Job(ctx, job)
	if err != nil {
		return nil, err
	}
	if j.Spec == nil || j.Spec.Schedule == nil {
		return nil, failuref("%s has no schedule, so its runs cover no intervals", job)
	}
	return time.LoadLocation(j.Spec.Schedule.Zone)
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
