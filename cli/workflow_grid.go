package cli

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/paging"
)

func workflowGridCommand(a *app) *cobra.Command {
	var limit int
	c := &cobra.Command{
		Use: "grid JOB", Short: "Show the latest runs of a workflow with the state of each task",
		Args: cobra.ExactArgs(1),
		Long: `Shows a column for each run, the newest on the right, and a row for each task. ` +
			"`perigee run list JOB`" + ` lists
the runs with their IDs.`,
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if limit == 0 {
				limit = gridRuns(a.output)
			}
			runs, err := paging.First(limit, func(limit int, cursor string) (*api.Page[api.WorkflowRun], error) {
				return c.WorkflowRuns(cmd.Context(), args[0], cursor, limit)
			})
			if err != nil {
				return err
			}
			emptyMsg := fmt.Sprintf("%[1]s has no runs yet. `perigee run %[1]s` starts one.", args[0])
			return showList(a.output, runs, emptyMsg, func() { printGrid(a.output, runs.Items) })
		}),
	}
	c.Flags().IntVarP(&limit, "limit", "n", 0, "show at most this many; -1 for all (default: as many as fit)")
	return c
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

// printGrid prints runs, given newest first, as columns in the order of their intervals.
func printGrid(o *output, runs []api.WorkflowRun) {
	var names []string
	states := map[string]map[string]string{} // by task and run
	for _, r := range runs {                 // the newest has the current tasks in their order
		for _, t := range r.Tasks {
			if states[t.Name] == nil {
				states[t.Name], names = map[string]string{}, append(names, t.Name)
			}
			states[t.Name][r.ID] = t.State
		}
	}
	slices.Reverse(runs)
	slices.SortStableFunc(runs, func(a, b api.WorkflowRun) int {
		return cmp.Or(a.DueAt().Compare(b.DueAt()), a.CreatedAt.Compare(b.CreatedAt))
	})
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
