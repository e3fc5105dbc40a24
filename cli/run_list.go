package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/cli/paging"
)

func runNoun(a *app) *cobra.Command {
	c := alsoVerb(runCommand(a))
	c.AddCommand(runListCommand(a), runShowCommand(a))
	return c
}

func runShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show JOB/RUN", Short: "Show a run with its parameters and result", Args: cobra.ExactArgs(1),
		ValidArgsFunction: completeJobs(a, api.KindBatch, api.KindCron, api.KindWorkflow),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := parseTarget(args[0])
			if err != nil {
				return err
			}
			if !t.isRun() {
				return exit.Usagef("%s is not a run: write JOB/RUN; `perigee run list JOB` lists them", args[0])
			}
			run, err := c.Run(cmd.Context(), t.job, t.rest)
			if err != nil {
				return err
			}
			return a.show(run, func() {
				printPastRun(a.output, run, nil)
				if run.Task != "" {
					a.printf("\n`perigee task show %s` shows its latest attempt.\n", run.Task)
				} else if isWorkflow(cmd.Context(), c, t.job) {
					a.printf("\n`perigee workflow show %s` shows its tasks.\n", args[0])
				}
			})
		}),
	}
}

func runListCommand(a *app) *cobra.Command {
	var f client.RunFilter
	var limit int
	var watch bool
	c := &cobra.Command{
		Use: "list JOB...", Short: "List the runs of a cron or batch job, or a workflow, newest first",
		Long: "Lists runs, newest first. Several names, or patterns such as 'web/prod/*', " +
			"select several jobs.",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeJobs(a, api.KindBatch, api.KindCron, api.KindWorkflow),
		RunE: a.withJobs(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if jobpattern.SelectsSeveral(args) {
				if watch {
					return exit.Usagef("--watch follows a group of one job: name that job")
				}
				return listRunsOfSeveral(cmd.Context(), a.output, c, args, f, limit)
			}
			if watch && f.Group == "" {
				return exit.Usagef("--watch follows a group of runs: name it with --group. " +
					"`perigee logs -f JOB/RUN` follows a single run")
			}
			if watch {
				return newRunGroupWatch(a.output, c, args[0], f.Group).follow(cmd.Context())
			}
			return listRuns(cmd.Context(), a.output, c, args[0], f, limit)
		}),
	}
	c.Flags().StringVar(&f.State, "state", "",
		"only this state: waiting, active, succeeded, failed, cancelled, skipped or missed")
	c.Flags().StringVar(&f.Group, "group", "", "only runs in this group")
	c.Flags().BoolVarP(&watch, "watch", "w", false,
		"with --group: follow the group until all its runs have ended; the exit status is 0 if all have succeeded")
	addLimitFlag(c, &limit)
	return c
}

// listRuns lists a job's runs: those in the live state, and then those in history.
func listRuns(ctx context.Context, o *output, c *client.Client, job string, f client.RunFilter, n int) error {
	j, err := c.Job(ctx, job)
	if err != nil {
		return err
	}
	runs, err := fetchRuns(ctx, c, j, f, n)
	if err != nil {
		return err
	}
	emptyMsg := fmt.Sprintf("No matching runs of %[1]s. `perigee run %[1]s` starts one.", job)
	if j.Kind == api.KindService {
		emptyMsg = fmt.Sprintf("%[1]s is a service, which has tasks and no runs: `perigee task list %[1]s` lists them.",
			job)
	}
	return showList(o, runs, emptyMsg, func() {
		noteServiceDeploys(ctx, c, job, runs.Items)
		printRuns(o, runs.Items)
	})
}

func fetchRuns(
	ctx context.Context, c *client.Client, j *api.Job, f client.RunFilter, n int,
) (paging.List[api.Run], error) {
	return paging.First(n, func(limit int, cursor string) (*api.Page[api.Run], error) {
		f.Limit, f.Cursor = limit, cursor
		page, err := c.RunsAndPast(ctx, j.Job, f, j.CreatedAt)
		if err != nil {
			return nil, err
		}
		return &page.Page, paging.HistoryUnavailable(page.HistoryErr)
	})
}

func listRunsOfSeveral(
	ctx context.Context, o *output, c *client.Client, args []string, f client.RunFilter, n int,
) error {
	runs, err := readNewest(ctx, c, args, n, func(r *api.Run) time.Time { return r.CreatedAt },
		func(ctx context.Context, j *api.Job) (paging.List[api.Run], error) {
			if j.Kind == api.KindService {
				return paging.List[api.Run]{}, nil
			}
			return fetchRuns(ctx, c, j, f, n)
		})
	if err != nil {
		return err
	}
	return showList(o, runs, "No matching runs.", func() {
		named := slices.Clone(runs.Items)
		for i, r := range named {
			named[i].ID = r.Job + "/" + r.ID
		}
		printRuns(o, named)
	})
}

// printRuns prints runs as a table. Intervals, parameters and resources have a column if a run has any.
func printRuns(o *output, runs []api.Run) {
	header := []string{"RUN", "STATE", "DEPLOY", "ATTEMPTS", "BEGAN", "TOOK", "BY", "NOTE"}
	parameters := slices.ContainsFunc(runs, func(r api.Run) bool { return len(r.Parameters) > 0 })
	if parameters {
		header = slices.Insert(header, len(header)-1, "PARAMETERS")
	}
	resources := slices.ContainsFunc(runs, func(r api.Run) bool { return r.Resources != nil })
	if resources {
		header = slices.Insert(header, len(header)-1, "RESOURCES")
	}
	intervals := slices.ContainsFunc(runs, func(r api.Run) bool { return r.Interval != nil })
	if intervals {
		header[3] = "DATE" // a workflow's run has no attempts
	}
	printList(o, runs, "", header, func(r api.Run) []string {
		note := r.Reason
		if r.Missed > 1 {
			note = fmt.Sprintf("%d times; %s", r.Missed, note)
		}
		if r.RerunOf != "" {
			note = joinNonEmpty("; ", "repeats "+r.RerunOf, note)
		}
		if r.Part != nil && r.Part.Item > 0 {
			note = joinNonEmpty(": ", r.Part.Label(), note)
		}
		began := ""
		if r.StartedAt != nil {
			began = o.ago(*r.StartedAt) + " ago"
		}
		row := []string{r.ID, o.state(r.State), fmt.Sprint(r.Deploy), fmt.Sprint(r.Attempts), began,
			o.elapsed(r.StartedAt, r.EndedAt), r.RequestedBy, note}
		if intervals {
			row[3] = intervalLabel(r.Interval)
		}
		if parameters {
			row = slices.Insert(row, len(row)-1, formatPairs(r.Parameters))
		}
		if resources {
			row = slices.Insert(row, len(row)-1, r.Resources.String())
		}
		return row
	})
}

// intervalLabel returns when an interval starts, in the zone of its schedule. i may be nil.
func intervalLabel(i *api.RunInterval) string {
	if i == nil {
		return ""
	}
	return i.Label()
}

// runStatePhrase returns a verb phrase for the state of a run, such as "is waiting" or "was cancelled".
func runStatePhrase(state string) string {
	switch state {
	case "waiting", "active":
		return "is " + state
	case "cancelled", "skipped", "missed":
		return "was " + state
	}
	return state
}
