package cli

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/paging"
)

// isWorkflow reports whether a job exists and is a workflow.
func isWorkflow(ctx context.Context, c *client.Client, job string) bool {
	j, err := c.Job(ctx, job)
	return err == nil && j.Kind == api.KindWorkflow
}

// resolveRun is parseTarget that also takes the date of a workflow's run in place of its ID.
func resolveRun(ctx context.Context, c *client.Client, arg string) (target, error) {
	t, err := parseTarget(arg)
	day, dateErr := time.Parse(time.DateOnly, t.rest)
	if err != nil || dateErr != nil {
		return t, err
	}
	runs, err := latestRuns(ctx, c, t.job, day.AddDate(0, 0, -1), func(i *api.RunInterval) bool {
		return i.Date == t.rest
	})
	switch {
	case err != nil:
		return t, err
	case len(runs) == 0:
		lost, _ := lostDates(ctx, c, t.job) // they only explain the error
		for _, gap := range lost {
			if slices.Contains(gap.Lost.Dates, t.rest) {
				return t, exit.NotFoundf("%s", gap.Lost.Warning)
			}
		}
		return t, exit.NotFoundf(
			"%s has no run with the date %s: `perigee run list %[1]s` lists its runs", t.job, t.rest)
	case len(runs) > 1:
		return t, exit.Usagef("%s has %d intervals with the date %s: name a run by its ID, "+
			"which `perigee run list %[1]s` lists", t.job, len(runs), t.rest)
	}
	t.rest = runs[0].ID
	return t, nil
}

// runTarget is resolveRun for an argument that has to be a run.
func runTarget(ctx context.Context, c *client.Client, arg string) (target, error) {
	t, err := resolveRun(ctx, c, arg)
	if err == nil && !t.isRun() {
		err = exit.Usagef("%q is not a run: write it as JOB/RUN", arg)
	}
	return t, err
}

// resolveWorkflowRun returns the run in an argument, or the newest of a workflow.
func resolveWorkflowRun(ctx context.Context, c *client.Client, arg string) (*api.WorkflowRun, error) {
	t, err := resolveRun(ctx, c, arg)
	switch {
	case err != nil:
		return nil, err
	case t.job == "" || t.rest != "" && !t.isRun():
		return nil, exit.Usagef("%q is not a workflow or one of its runs: write it as JOB or JOB/RUN", arg)
	case t.isRun():
		return c.WorkflowRun(ctx, t.job, t.rest)
	}
	page, err := c.WorkflowRuns(ctx, t.job, "", 1)
	if err != nil {
		return nil, err
	}
	if len(page.Items) == 0 {
		return nil, exit.NotFoundf("%[1]s has no runs yet. `perigee run %[1]s` starts one", t.job)
	}
	return c.WorkflowRun(ctx, t.job, page.Items[0].ID) // list items lack task values and pending reasons
}

// latestRuns returns the latest run of each matching interval, oldest interval first. None of them starts before from.
func latestRuns(
	ctx context.Context, c *client.Client, job string, from time.Time, match func(*api.RunInterval) bool,
) ([]api.Run, error) {
	latest := map[time.Time]api.Run{} // by the start of the interval
	for r, err := range paging.Each(func(_ int, cursor string) (*api.Page[api.WorkflowRun], error) {
		return c.WorkflowRuns(ctx, job, cursor, 0)
	}) {
		if err != nil {
			return nil, err
		}
		if r.Archived && r.EndedAt.Before(from) {
			break // history is sorted by end time, and a run ends after its interval
		}
		if i := r.Interval; i != nil && match(i) && r.CreatedAt.After(latest[i.Start].CreatedAt) {
			latest[i.Start] = r.Run
		}
	}
	return slices.SortedFunc(maps.Values(latest), func(a, b api.Run) int {
		return a.Interval.Start.Compare(b.Interval.Start)
	}), nil
}
