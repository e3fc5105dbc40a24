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
	"github.com/perigee-sched/perigee/internal/rungrid"
)

func workflowGridCommand(a *app) *cobra.Command {
	var limit int
	c := &cobra.Command{
		Use: "grid JOB", Short: "Show the latest runs of a workflow with the state of each task",
		Args: cobra.ExactArgs(1),
		Long: `Shows a column for each date with the run that counts, the newest on the right, and a row
for each task. An older date is shown too if its run needs attention.
` + "`perigee run list JOB` lists all runs with their IDs.",
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if limit == 0 {
				limit = gridRuns(a.output)
			}
			return showGrid(cmd.Context(), a.output, c, args[0], limit)
		}),
	}
	c.Flags().IntVarP(&limit, "limit", "n", 0, "show at most this many; -1 for all (default: as many as fit)")
	return c
}

// minGridExamined is how many runs a grid reads at least, since a date may have several.
const minGridExamined = 100

// showGrid shows the latest n dates of a workflow, or as JSON its latest n runs.
func showGrid(ctx context.Context, o *output, c *client.Client, job string, n int) error {
	examined := n
	if !o.isJSON() && n > 0 {
		examined = max(n, minGridExamined)
	}
	runs, err := paging.First(examined, func(limit int, cursor string) (*api.Page[api.WorkflowRun], error) {
		return c.WorkflowRuns(ctx, job, cursor, limit)
	})
	if err == nil && !o.isJSON() {
		runs, err = gridColumns(ctx, c, job, runs, n)
	}
	if err != nil {
		return err
	}
	emptyMsg := fmt.Sprintf("%[1]s has no runs yet. `perigee run %[1]s` starts one.", job)
	return showList(o, runs, emptyMsg, func() { printGrid(o, runs.Items) })
}

// gridColumns returns the runs that count for the latest n dates and for older ones that need attention, oldest first.
func gridColumns(
	ctx context.Context, c *client.Client, job string, runs paging.List[api.WorkflowRun], n int,
) (paging.List[api.WorkflowRun], error) {
	columns := paging.List[api.WorkflowRun]{HasMore: runs.Omitted > 0, Advice: paging.RaiseLimit, Missing: runs.Missing}
	j, err := c.Job(ctx, job)
	if err != nil {
		return columns, err
	}
	byID, needsAttention := map[string]api.WorkflowRun{}, map[string]bool{}
	for _, r := range runs.Items {
		byID[r.ID] = r
	}
	for _, id := range runsNeedingAttention(ctx, c, j) {
		needsAttention[id] = true
		if _, isKnown := byID[id]; isKnown {
			continue
		}
		if r, err := c.WorkflowRun(ctx, job, id); err == nil {
			byID[r.ID] = *r
		} else {
			columns.Missing = append(columns.Missing,
				fmt.Sprintf("run %s needs attention, but cannot be read: %v", id, err))
		}
	}
	var known []api.Run
	for _, r := range byID {
		known = append(known, r.Run)
	}
	dates := len(rungrid.Columns(known, len(known), needsAttention))
	if n == paging.NoLimit {
		n = dates
	}
	for _, column := range rungrid.Columns(known, n, needsAttention) {
		columns.Items = append(columns.Items, byID[column.Run.ID])
	}
	columns.Omitted = dates - len(columns.Items)
	return columns, nil
}

// runsNeedingAttention returns the IDs of a workflow's unresolved failures. The problem of a backfill names only its
// newest.
func runsNeedingAttention(ctx context.Context, c *client.Client, j *api.Job) (ids []string) {
	for _, a := range j.Attention {
		if a.Run != "" {
			ids = append(ids, a.Run)
		}
		if a.Group == "" {
			continue
		}
		if group, err := c.RunGroup(ctx, j.Job, a.Group); err == nil { // otherwise the newest stands for all
			for _, r := range group.Failures {
				ids = append(ids, r.ID)
			}
		}
	}
	return ids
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
