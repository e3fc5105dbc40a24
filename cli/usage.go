package cli

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/usagereport"
)

func usageCommand(a *app) *cobra.Command {
	var f client.TotalsFilter
	var from, to, since string
	var teams, asCSV bool
	c := &cobra.Command{
		Use: "usage [JOB]", Short: "Show the CPU-hours and GiB-hours that jobs requested and used",
		Args: cobra.MaximumNArgs(1),
		Long: `Shows the CPU-hours and GiB-hours that jobs requested and used, by default in the last 30
days, including jobs that have been removed. JOB may be a pattern, such as 'web/prod/*'.
MEASURED is the share of the tasks' time that the used amounts cover. Times are rounded
down to the resolution at which they are stored, and the output has the exact period.

For what tasks use now, and for advice on their resources, see perigee top.`,
		Example: "  perigee usage --team web --since 7d\n" +
			"  perigee usage --teams --from 2026-11-01 --to 2026-12-01 --csv",
		ValidArgsFunction: completeJobs(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			period, err := (&historyFlags{from: from, to: to, since: since}).
				filter(a.now())
			if err != nil {
				return err
			}
			if asCSV && a.isJSON() {
				return exit.Usagef("--csv and --output exclude each other: leave one out")
			}
			f.From, f.To = explicitTime(from, period.From), explicitTime(to, period.To)
			if len(args) == 1 {
				f.Job = args[0]
			}
			if teams {
				f.By = "team"
			}
			totals, err := c.UsageTotals(cmd.Context(), f)
			if err != nil {
				return err
			}
			if err := checkUsageFilter(cmd.Context(), c, f.Team, f.Job, len(totals.Items)); err != nil {
				return err
			}
			if !asCSV {
				return a.show(totals, func() { printTotals(a.output, totals, teams) })
			}
			if gaps := usagereport.Gaps(totals.Period, time.Local); gaps != "" {
				a.warn(gaps)
			}
			return usagereport.WriteCSV(a.Out, totals)
		}),
	}
	c.Flags().StringVar(&f.Team, "team", "", "only this team")
	c.Flags().StringVar(&f.Stage, "stage", "", "only this stage")
	c.Flags().BoolVar(&teams, "teams", false, "add up the jobs of each team")
	c.Flags().StringVar(&from, "from", "", "only usage at this `time` or later, such as 2026-11-01")
	c.Flags().StringVar(&to, "to", "", "only usage before this `time`")
	c.Flags().StringVar(&since, "since", "", "only usage within this `duration`: 3h, 7d")
	c.Flags().BoolVar(&asCSV, "csv", false, "print CSV, for a spreadsheet")
	return c
}

// explicitTime returns the time of a flag. The client omits the zero time, so 1970 stands in if the flag names it.
func explicitTime(flag string, t time.Time) time.Time {
	if flag != "" && t.IsZero() {
		return time.Unix(0, 0)
	}
	return t
}

// checkUsageFilter returns an error if nothing was found because a team or a job is unknown, or hidden from the caller.
// One that was removed is known for as long as it has usage. job may be a pattern.
func checkUsageFilter(ctx context.Context, c *client.Client, team, job string, found int) error {
	always := time.Unix(0, 0)
	switch {
	case found > 0:
	case checkJob(job) == nil:
		_, err := c.UsageHistory(ctx, job, always, time.Time{})
		return err
	case team != "":
		if _, err := c.Quota(ctx, team); !isGone(err) {
			return err
		}
		totals, err := c.UsageTotals(ctx, client.TotalsFilter{Team: team, By: "team", From: always})
		if err == nil && len(totals.Items) == 0 {
			return exit.NotFoundf("team %s does not exist, or you may not view it", team)
		}
		return err
	}
	return nil
}

func printTotals(o *output, totals *api.UsageTotals, teams bool) {
	p := totals.Period
	o.printf("From %s to %s.\n", usagereport.Time(p.From, time.Local), usagereport.Time(p.To, time.Local))
	if gaps := usagereport.Gaps(p, time.Local); gaps != "" {
		o.println(o.paint(yellow, gaps))
	}
	if p.Since == nil {
		return
	}
	o.println()
	header, rows := []string{"JOB", "CPU-HOURS", "USED", "GIB-HOURS", "USED", "MEASURED"}, totals.Items
	if teams {
		header[0] = "TEAM"
	}
	if len(rows) > 1 {
		rows = append(rows, totals.Total)
	}
	printList(o, rows, "No job that matches ran in this period.", header, func(t api.UsageTotal) []string {
		name := cmp.Or(t.Job, t.Team, "(total)")
		if t.Removed {
			name += " (removed)"
		}
		return append([]string{name}, usagereport.Cells(t)...)
	})
}
