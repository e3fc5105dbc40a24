package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/retry"
)

// topInterval is the refresh interval.
const topInterval = 2 * time.Second

func topCommand(a *app) *cobra.Command {
	f := client.UsageFilter{Limit: 1000}
	var once, jobs, wasted bool
	c := &cobra.Command{
		Use: "top [JOB]", Short: "Show how much CPU, memory and disk tasks use", Args: cobra.MaximumNArgs(1),
		Long: `Shows how much of the requested CPU, memory and disk tasks use, largest first: now, and at
the peak of the last hour. JOB may be a pattern, such as 'web/prod/*'. A terminal is
refreshed until you press Ctrl-C. Disk is shown where the agents measure it, with the
isolator disk/du or disk/xfs. Agents that respond slowly are measured less often.

The peak of memory includes a spike between two measurements if that spike is the highest
since a service's task started. The advice of --wasted counts the spikes of runs too.

With --wasted, it lists the jobs that request much more than they use: the resources line to
write in the job file, what that would free, and how much data the advice rests on. Services
are judged by the last 7 days, and other jobs by the last 30.`,
		Example: "  perigee top\n  perigee top web/prod/shop --sort memory\n" +
			"  perigee top --jobs --team web --once\n  perigee top --wasted",
		ValidArgsFunction: completeJobs(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if len(args) == 1 {
				f.Job = args[0]
			}
			if wasted {
				w, err := c.Waste(cmd.Context(), f)
				if err != nil {
					return err
				}
				if err := checkUsageFilter(cmd.Context(), c, f.Team, f.Job, len(w.Items)+w.Unmeasured); err != nil {
					return err
				}
				return showWaste(a.output, w)
			}
			if jobs {
				f.By = "job"
			}
			u, err := c.Usage(cmd.Context(), f)
			if err == nil && len(u.Items)+u.Unmeasured == 0 {
				if err := checkUsageFilter(cmd.Context(), c, "", f.Job, 0); isGone(err) {
					return err
				}
			}
			if !once && a.terminal && !a.isJSON() {
				return watchUsage(cmd.Context(), a.output, c, f)
			}
			if err != nil {
				return err
			}
			return a.showPart(u, usageExtent(u.More), func() { a.printLines(usageLines(a.output, u, jobs)) })
		}),
	}
	c.Flags().StringVar(&f.Team, "team", "", "only this team")
	c.Flags().StringVar(&f.Stage, "stage", "", "only this stage")
	c.Flags().StringVar(&f.Host, "host", "", "only tasks on this agent")
	c.Flags().StringVar(&f.Sort, "sort", "cpus", "cpus, memory or disk")
	c.Flags().BoolVar(&jobs, "jobs", false, "add up the tasks of each job")
	c.Flags().IntVarP(&f.Limit, "limit", "n", f.Limit, "how many lines at most, up to 1000")
	c.Flags().BoolVar(&wasted, "wasted", false, "list the jobs that request much more than they use")
	for _, other := range []string{"host", "sort", "jobs"} {
		c.MarkFlagsMutuallyExclusive("wasted", other)
	}
	c.Flags().BoolVar(&once, "once", false, "print once instead of refreshing")
	return c
}

// watchUsage refreshes the terminal until ctx ends.
func watchUsage(ctx context.Context, o *output, c *client.Client, f client.UsageFilter) error {
	s := newScreen(o)
	for {
		u, err := c.Usage(ctx, f)
		var rejected *api.Problem
		switch {
		case ctx.Err() != nil:
			s.KeepFrame()
			return nil
		case errors.As(err, &rejected) && rejected.Status < 500:
			return err
		case err != nil: // the leader may be changing
			s.Draw([]string{o.paint(red, err.Error())})
		default:
			s.Draw(append(usageLines(o, u, f.By == "job"), usageExtent(u.More).Notes()...))
		}
		retry.Sleep(ctx, topInterval)
	}
}

func usageLines(o *output, u *api.UsageReport, jobs bool) []string {
	if len(u.Items) == 0 && u.Unreported > 0 {
		return unreportedLines(u)
	}
	if len(u.Items) == 0 {
		return []string{
			"No task that matches has been measured. Agents are polled every 30 s, " +
				"unless mesos.usage_interval says otherwise.",
		}
	}
	total := u.Total
	summary := fmt.Sprintf("%s: %s of %s CPUs, %s of %s of memory",
		english.Count(total.Tasks, "task"), formatCores(total.Now.CPUs), formatNumber(total.Asked.CPUs),
		formatSize(total.Now.Memory), formatSize(total.Asked.Memory))
	switch {
	case total.Now.Disk == nil:
	case total.Asked.Disk == 0:
		summary += fmt.Sprintf(", %s of disk", formatSize(*total.Now.Disk))
	default:
		summary += fmt.Sprintf(", %s of %s of disk", formatSize(*total.Now.Disk), formatSize(total.Asked.Disk))
	}
	if pending := u.Unmeasured - u.Unreported; pending > 0 {
		summary += fmt.Sprintf("; %d more not measured yet", pending)
	}
	header := []string{"JOB", "INSTANCE", "HOST"}
	if jobs {
		header = []string{"JOB", "TASKS"}
	}
	t := o.table(append(header, "CPUS", "OF", "PEAK", "MEMORY", "OF", "PEAK", "DISK", "OF", "MEASURED")...)
	t.CutWidth = 0 // the screen clips lines
	for _, i := range u.Items {
		row := []string{i.Job, fmt.Sprint(i.Tasks)}
		if !jobs {
			row = []string{i.Job, instanceOrRun(i), i.Host}
		}
		disk, age := "", ""
		if i.At != nil {
			age = o.ago(*i.At) + " ago"
		}
		if i.Now.Disk != nil {
			disk = formatSize(*i.Now.Disk)
		}
		t.Add(append(row, paintUsage(o, formatCores(i.Now.CPUs), i.Now.CPUs, i.Asked.CPUs), formatNumber(i.Asked.CPUs),
			formatCores(i.Peak.CPUs),
			paintUsage(o, formatSize(i.Now.Memory), float64(i.Now.Memory), float64(i.Asked.Memory)),
			formatSize(i.Asked.Memory), formatSize(i.Peak.Memory),
			disk, formatSize(i.Asked.Disk), age)...)
	}
	return slices.Concat([]string{summary, ""}, t.Lines(), unreportedLines(u))
}

// usageExtent returns what a report of usage or waste leaves out.
func usageExtent(hasMore bool) paging.Extent {
	return paging.Extent{HasMore: hasMore,
		Advice: "-n lists up to 1000, and --team or a pattern of jobs selects others"}
}

// unreportedLines explains the tasks that waiting will not get measured.
func unreportedLines(u *api.UsageReport) []string {
	if u.Unreported == 0 {
		return nil
	}
	return []string{
		fmt.Sprintf("Agents respond, but report no usage for %s.", english.Count(u.Unreported, "task")),
		"clusterd 0.9.0 reports none for Docker containers on cgroups v1: use cgroups v2, or containerizer: mesos.",
	}
}

func formatCores(n float64) string { return fmt.Sprintf("%.2f", n) }

func instanceOrRun(u api.Usage) string {
	if u.Instance != nil {
		return fmt.Sprint(*u.Instance)
	}
	return u.Run
}

// paintUsage colours a value that is close to or above the requested amount.
func paintUsage(o *output, text string, used, requested float64) string {
	switch {
	case requested <= 0 || used < .8*requested:
		return text
	case used < requested:
		return o.paint(yellow, text)
	}
	return o.paint(red, text)
}
