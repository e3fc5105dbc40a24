package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/rungrid"
)

func workflowGridCommand(a *app) *cobra.Command {
	var limit int
	c := &cobra.Command{
		Use: "grid JOB", Short: "Show the latest runs of a workflow with the state of each task",
		Args: cobra.ExactArgs(1),
		Long: `Shows a column for each date with the run that counts, the newest on the right, and a row
for each task. Up to 10 older dates are shown too if their runs need attention.
` + "`perigee run list JOB` lists all runs with their IDs.",
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if limit == 0 {
				limit = gridRuns(a.output)
			}
			return showGrid(cmd.Context(), a.output, c, args[0], limit)
		}),
	}
	c.Flags().IntVarP(&limit, "limit", "n", 0, "show this many of the latest dates; -1 for all (default: as many as fit)")
	return c
}

// showGrid shows the latest n dates of a workflow, or as JSON its latest n runs.
func showGrid(ctx context.Context, o *output, c *client.Client, job string, n int) (err error) {
	var runs paging.List[api.WorkflowRun]
	if o.isJSON() {
		runs, err = paging.First(n, func(limit int, cursor string) (*api.Page[api.WorkflowRun], error) {
			return c.WorkflowRuns(ctx, job, cursor, limit)
		})
	} else {
		runs, err = gridColumns(ctx, c, job, n)
	}
	if err != nil {
		return err
	}
	emptyMsg := fmt.Sprintf("%[1]s has no runs yet. `perigee run %[1]s` starts one.", job)
	return showList(o, runs, emptyMsg, func() { printGrid(o, runs.Items) })
}

// gridColumns returns the runs that count for the latest n dates and for older ones that need attention, oldest first.
func gridColumns(ctx context.Context, c *client.Client, job string, n int) (l paging.List[api.WorkflowRun], err error) {
	size, err := paging.Count(n)
	if err != nil {
		return l, err
	}
	workflow, err := c.Job(ctx, job)
	if err != nil {
		return l, err
	}
	grid, err := rungrid.Read(ctx, c, workflow, size)
	if err != nil {
		return l, err
	}
	l.Extent = paging.Extent{Omitted: grid.Omitted, HasMore: grid.HasMore, Advice: paging.RaiseLimit,
		Missing: paging.MissingHistory("runs", grid.HistoryErr)}
	if n := grid.OmittedFailures; n > 0 {
		l.Missing = append(l.Missing, fmt.Sprintf("%s attention: `perigee status %s` has all problems",
			english.Plural(n, "failure without a column needs", "failures without a column need"), job))
	}
	for _, column := range grid.Columns {
		l.Items = append(l.Items, *grid.WithTasks(ctx, column))
	}
	return l, nil
}

// gridCellWidth is the width of a run in the grid, with the space before the next.
const gridCellWidth = 18

// gridRuns returns how many runs fit on the terminal beside the names of the tasks.
func gridRuns(o *output) int {
	if width := o.width(); width > 0 {
		return max((width-20)/gridCellWidth, 1)
	}
	return 10
}

// printGrid prints runs, given oldest first, as columns.
func printGrid(o *output, runs []api.WorkflowRun) {
	var names []string
	states := map[string]map[string]string{}  // by task and run
	for _, r := range slices.Backward(runs) { // the newest has the current tasks in their order
		for _, t := range r.Tasks {
			if states[t.Name] == nil {
				states[t.Name], names = map[string]string{}, append(names, t.Name)
			}
			states[t.Name][r.ID] = t.State
		}
	}
	header, overall := []string{"TASK"}, []string{"whole run"}
	for i := range runs {
		header, overall = append(header, columnTime(o, &runs[i]).Format("01-02 15:04 MST")),
			append(overall, o.state(runs[i].State))
	}
	t := o.table(header...)
	t.Add(overall...)
	for _, name := range names {
		row := []string{name}
		for i := range runs {
			row = append(row, o.state(states[name][runs[i].ID]))
		}
		t.Add(row...)
	}
	t.print()
}

// columnTime returns the start of a run's interval in the zone of its schedule, or else the local time of its request.
func columnTime(o *output, r *api.WorkflowRun) time.Time {
	if r.Interval != nil {
		return r.Interval.Start.In(r.Interval.Location())
	}
	return r.CreatedAt.In(o.now().Location())
}
