package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/paging"
)

// maxOutputRequests is how many lists of outputs are fetched at a time.
const maxOutputRequests = 8

// runOutputs are the outputs of a run's last attempt that was launched.
type runOutputs struct {
	Run        string            `json:"run"`
	State      string            `json:"state"`
	Parameters map[string]string `json:"parameters,omitempty"`
	Task       string            `json:"task,omitempty"`
	Files      []api.Output      `json:"files"`
	Problem    string            `json:"problem,omitempty"`
}

// finishedRuns returns the finished runs of a group, failures first. A rerun replaces the run that it repeats.
// It also returns the state of the group, whose counts may include runs that are no longer kept.
func finishedRuns(
	ctx context.Context, c *client.Client, job, group string,
) (runs []api.Run, g *api.RunGroup, err error) {
	for g, err = range c.FollowRunGroup(ctx, job, group) {
		if err != nil {
			return nil, nil, err
		}
		if runs = append(runs, g.Ended...); len(runs) >= g.Runs.Finished() || g.LiveOnly {
			break
		}
	}
	if g == nil {
		return nil, nil, cmp.Or(ctx.Err(), io.ErrUnexpectedEOF)
	}
	rank := map[string]int{"failed": -1, "succeeded": 1}
	slices.SortFunc(runs, func(a, b api.Run) int {
		return cmp.Or(rank[a.State]-rank[b.State], cmp.Compare(a.ID, b.ID))
	})
	return runs, g, nil
}

// groupOutputs returns the outputs of a group's finished runs, and warns about those that are missing.
func (a *app) groupOutputs(ctx context.Context, c *client.Client, job, group string) ([]runOutputs, error) {
	runs, g, err := finishedRuns(ctx, c, job, group)
	if err != nil {
		return nil, err
	}
	missing := g.Runs.Finished() - len(runs)
	if missing > 0 {
		probe := api.HistoryFilter{Job: job, Group: group, Limit: 1}
		if _, err := c.PastRuns(ctx, probe); paging.IsHistoryUnavailable(err) {
			return nil, err
		}
		a.warn(fmt.Sprintf("the outputs of group %s are incomplete: %d of its runs are no longer kept", group, missing))
	}
	if n := g.Runs.Waiting + g.Runs.Running; n > 0 {
		a.warn(fmt.Sprintf("the outputs of group %s are incomplete: %d of its runs have not finished", group, n))
	}
	results := make([]runOutputs, len(runs))
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(maxOutputRequests)
	finder := newAttemptFinder(ctx, c, job)
	for i, run := range runs {
		results[i] = runOutputs{Run: run.ID, State: run.State, Parameters: run.Parameters, Task: run.Task,
			Files: []api.Output{}}
		if run.Task == "" {
			continue
		}
		requests.Go(func() error {
			task, err := finder.lastEnded(ctx, &run)
			if err != nil {
				return fmt.Errorf("run %s: %w", run.ID, err)
			}
			results[i].Task = task
			return results[i].fetch(ctx, c)
		})
	}
	if err := requests.Wait(); err != nil {
		return nil, err
	}
	for _, r := range results {
		if r.Problem != "" {
			a.warn("run " + r.Run + ": " + r.Problem)
		}
	}
	return results, nil
}

func (r *runOutputs) fetch(ctx context.Context, c *client.Client) error {
	outputs, err := c.Outputs(ctx, r.Task)
	var problem *api.Problem
	switch {
	case errors.As(err, &problem) && problem.Status == http.StatusNotFound:
		r.Problem = problem.Error()
	case err != nil:
		return fmt.Errorf("run %s: %w", r.Run, err)
	default:
		r.Files, r.Problem = outputs.Files, outputs.Problem
	}
	return nil
}

func (a *app) listGroupOutputs(runs []runOutputs) error {
	if a.isJSON() {
		return a.printJSON(runs)
	}
	var rows [][]string
	for _, r := range runs {
		run := []string{r.Run, a.state(r.State), formatPairs(r.Parameters)}
		if len(r.Files) == 0 {
			rows = append(rows, append(run, "", "", "no files"))
		}
		for _, f := range r.Files {
			rows = append(rows, slices.Concat(run,
				[]string{plain.Line(f.Path), formatSize(api.Bytes(f.Size)), prefixed("not uploaded: ", f.Error)}))
		}
	}
	return list(a.output, rows, "No run of the group has finished.",
		[]string{"RUN", "STATE", "PARAMETERS", "FILE", "SIZE", "NOTE"}, slices.Clone[[]string])
}

// downloadGroup downloads the selected outputs into a directory for each run. Each name must match in at least one run.
func (a *app) downloadGroup(
	ctx context.Context, c *client.Client, runs []runOutputs, s outputSelection, dest string,
) error {
	var outputs []api.Output
	for _, r := range runs {
		outputs = append(outputs, r.Files...)
	}
	if s.all {
		a.warnNotUploaded(outputs)
	}
	outputs, err := s.apply(outputs, "the group")
	if err != nil {
		return err
	}
	selected := map[string]bool{}
	for _, f := range outputs {
		selected[f.Path] = true
	}
	empty := 0
	var errs []error
	for _, r := range runs {
		dir := dest
		files := slices.DeleteFunc(slices.Clone(r.Files), func(f api.Output) bool {
			return f.Error != "" || !selected[f.Path]
		})
		switch {
		case len(files) == 0:
			empty++
			continue
		case !filepath.IsLocal(r.Run):
			return fmt.Errorf("the run ID %q cannot be the name of a directory", r.Run)
		case dest != "-":
			dir = filepath.Join(dest, r.Run)
		}
		if err := a.download(ctx, c, r.Task, files, dir); err != nil {
			errs = append(errs, fmt.Errorf("run %s: %w", r.Run, err))
			if dest == "-" || ctx.Err() != nil {
				break
			}
		}
	}
	if empty > 0 {
		a.warn(fmt.Sprintf("no matching outputs in %d of %d runs", empty, len(runs)))
	}
	return errors.Join(errs...)
}
