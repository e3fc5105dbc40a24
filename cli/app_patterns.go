package cli

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/cli/paging"
)

// matchingJobs returns the jobs that match a pattern, without internal ones. It fails if there are none.
func matchingJobs(ctx context.Context, c *client.Client, pattern string) ([]api.Job, error) {
	return jobpattern.Expand(pattern, func(f client.JobFilter) ([]api.Job, error) { return listJobs(ctx, c, f) })
}

// jobsOf returns each job that some names and patterns select once, in their order.
func jobsOf(ctx context.Context, c *client.Client, args []string) (jobs []api.Job, err error) {
	isTaken := map[string]bool{}
	for _, arg := range args {
		selected, err := jobsOfArgument(ctx, c, arg)
		if err != nil {
			return nil, err
		}
		for _, j := range selected {
			if !isTaken[j.Job] {
				isTaken[j.Job] = true
				jobs = append(jobs, j)
			}
		}
	}
	return jobs, nil
}

func jobsOfArgument(ctx context.Context, c *client.Client, arg string) ([]api.Job, error) {
	if jobpattern.Begins(arg) {
		return matchingJobs(ctx, c, arg)
	}
	if err := checkJob(arg); err != nil {
		return nil, err
	}
	j, err := c.Job(ctx, arg)
	if err != nil {
		return nil, err
	}
	return []api.Job{*j}, nil
}

// withTaskJobs returns jobs with the jobs of a workflow's tasks in its place.
func withTaskJobs(ctx context.Context, c *client.Client, jobs []api.Job) (all []api.Job, err error) {
	for _, j := range jobs {
		var ofTasks []api.Job
		if j.Kind == api.KindWorkflow {
			if ofTasks, err = listJobs(ctx, c, client.JobFilter{Workflow: j.Job}); err != nil {
				return nil, err
			}
		}
		if len(ofTasks) == 0 {
			all = append(all, j)
		}
		all = append(all, ofTasks...)
	}
	return all, nil
}

// maxParallelReads is how many jobs a command reads at a time.
const maxParallelReads = 8

// readJobs returns the result of read for each job, in their order. It leaves out jobs that are removed meanwhile.
func readJobs[T any](
	ctx context.Context, jobs []api.Job, read func(context.Context, *api.Job) (T, error),
) ([]T, error) {
	results := make([]*T, len(jobs))
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(maxParallelReads)
	for i := range jobs {
		readers.Go(func() error {
			result, err := read(ctx, &jobs[i])
			if err == nil {
				results[i] = &result
			}
			if isNotFound(err) {
				return nil
			}
			return err
		})
	}
	if err := readers.Wait(); err != nil {
		return nil, err
	}
	found := make([]T, 0, len(jobs))
	for _, result := range results {
		if result != nil {
			found = append(found, *result)
		}
	}
	return found, nil
}

// readNewest returns the newest n items of the jobs that some arguments select, where n is the value of -n.
func readNewest[T any](
	ctx context.Context, c *client.Client, args []string, n int, createdAt func(*T) time.Time,
	read func(context.Context, *api.Job) (paging.List[T], error),
) (paging.List[T], error) {
	jobs, err := jobsOf(ctx, c, args)
	if err != nil {
		return paging.List[T]{}, err
	}
	lists, err := readJobs(ctx, jobs, read)
	if err != nil {
		return paging.List[T]{}, err
	}
	return paging.Merge(n, lists, func(a, b T) int { return createdAt(&b).Compare(createdAt(&a)) })
}

// combinedExitCode returns the exit status that several errors share, or else exit.Failed.
func combinedExitCode(errs []error) int {
	code := exitCode(errs[0])
	if slices.ContainsFunc(errs, func(err error) bool { return exitCode(err) != code }) {
		return exit.Failed
	}
	return code
}

// withJobs is like withJob for a command that also takes several jobs, or patterns.
func (a *app) withJobs(
	run func(cmd *cobra.Command, c *client.Client, args []string) error,
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		for _, arg := range args {
			if err := checkJob(arg); err != nil && !jobpattern.Begins(arg) {
				return err
			}
		}
		return a.withClient(run)(cmd, args)
	}
}
