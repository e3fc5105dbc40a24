package cli

import (
	"context"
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
			start, err := parseLocalTime("--from", from)
			if err != nil {
				return err
			}
			end, err := parseLocalTime("--to", to)
			if err != nil {
				return err
			}
			b.From, b.To = start.in(zone), end.in(zone)
			return backfill(cmd.Context(), a.output, c, args[0], b, f)
		}),
	}
	c.Flags().StringVar(&from, "from", "", "cover intervals that start at this `time` or later, such as 2026-01-01")
	c.Flags().StringVar(&to, "to", "", "cover intervals that start before this `time`")
	c.Flags().IntVar(&b.Limit, "limit", 1, "how many runs are active at a time")
	c.Flags().BoolVar(&b.Again, "again", false, "also cover intervals that have had a successful run")
	c.Flags().BoolVar(&b.Split, "split", false, "give dates that a change of schedule has lost their own intervals")
	f.add(c)
	c.Flags().BoolVar(&b.IgnoreAfter, "ignore-after", false, ignoreAfterUsage)
	must(c.MarkFlagRequired("from"))
	must(c.MarkFlagRequired("to"))
	return c
}

// backfill starts or plans a backfill, prints it, and waits for its runs if the flags say so.
func backfill(ctx context.Context, o *output, c *client.Client, job string, b api.Backfill, f repeatFlags) (err error) {
	var w *await.Watch
	if f.wait {
		if w, err = await.Open(ctx, c, client.EventFilter{Job: job}); err != nil {
			return err
		}
		defer w.Close()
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
	ctx, cancel := await.WithTimeout(ctx, f.timeout)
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
		o.warn(resp.Warnings...)
		o.warn(otherZoneWarnings(b.From.Location(), resp.Intervals)...)
	})
	if err == nil && n+resp.Complete+resp.Unfinished == 0 {
		return exit.Failf("nothing to run: no elapsed interval of %s starts at or after %s and before %s", job,
			b.From.Format(time.RFC3339), b.To.Format(time.RFC3339))
	}
	return err
}

// otherZoneWarnings warns if the dates of a backfill were read in another zone than that of its intervals.
func otherZoneWarnings(zone *time.Location, intervals []api.RunInterval) []string {
	for _, i := range intervals {
		if i.Zone != "" && i.Start.In(zone).Format(time.DateOnly) != i.Date {
			return []string{"the interval that starts at " + i.Start.In(zone).Format(time.RFC3339) + " has the date " +
				i.Date + ", since the schedule's zone was " + i.Zone + " then"}
		}
	}
	return nil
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
			lost, err := lostDates(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			for _, gap := range lost {
				a.warn(gap.Lost.Warning + prefixed("; first ", gap.Prerequisite))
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

// lostDates returns the intervals of a workflow with lost dates.
func lostDates(ctx context.Context, c *client.Client, job string) ([]api.Gap, error) {
	page, err := c.LostDates(ctx, job)
	if err != nil {
		return nil, err
	}
	return page.Items, nil
}

// maxGapsShown is how many gaps other commands print.
const maxGapsShown = 3

// printGaps prints the latest gaps of a workflow.
func printGaps(o *output, job string, gaps []api.Gap, limit int) {
	earlier := max(len(gaps)-limit, 0)
	for _, gap := range gaps[earlier:] {
		o.printf("No successful run covers %s:\n  %s\n", gap.Describe(), gap.Command)
	}
	if len(gaps) > 0 && gaps[0].Prerequisite != "" {
		o.printf("Before a backfill, %s.\n", gaps[0].Prerequisite)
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
		return nil, exit.Failf("%s has no schedule, so its new runs cover no intervals: deploy it with one first", job)
	}
	return time.LoadLocation(j.Spec.Schedule.Zone)
}

// localTime is a time from a flag. Without an offset, it depends on the zone of a schedule.
type localTime struct {
	time      time.Time
	hasOffset bool
}

func parseLocalTime(flag, text string) (localTime, error) {
	t, err := parseTime(flag, text)
	_, offsetErr := time.Parse(time.RFC3339, text)
	return localTime{t, offsetErr == nil}, err
}

func (l localTime) in(zone *time.Location) time.Time {
	t := l.time
	if l.hasOffset || t.IsZero() {
		return t
	}
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), 0, zone)
}
