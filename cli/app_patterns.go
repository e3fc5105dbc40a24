package cli

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// hasJobPattern reports whether an argument starts with a pattern of jobs. JOB/RUN/TASK[ITEM] does not.
func hasJobPattern(arg string) bool {
	parts := strings.Split(arg, "/")
	return slices.ContainsFunc(parts[:min(len(parts), 3)], isJobPattern)
}

// selectsSeveral reports whether arguments can stand for more than one job.
func selectsSeveral(args []string) bool { return len(args) > 1 || hasJobPattern(args[0]) }

// matchingJobs returns the jobs that match a pattern, without internal ones. It fails if there are none.
func matchingJobs(ctx context.Context, c *client.Client, pattern string) ([]api.Job, error) {
	if err := api.CheckJobPattern(pattern); err != nil {
		return nil, usageErrorf("%w", err)
	}
	if _, err := path.Match(pattern, ""); err != nil {
		return nil, usageErrorf("%q is not a job pattern: %w", pattern, err)
	}
	team, stage, name := api.JobKey(pattern).Split()
	filter := client.JobFilter{Name: name, Limit: 1000}
	if !isJobPattern(team) {
		filter.Team = team
	}
	if !isJobPattern(stage) {
		filter.Stage = stage
	}
	jobs, err := listJobs(ctx, c, filter)
	if err != nil {
		return nil, err
	}
	jobs = slices.DeleteFunc(withoutTaskJobs(jobs), func(j api.Job) bool {
		matches, _ := path.Match(pattern, j.Job)
		return !matches
	})
	if len(jobs) == 0 {
		return nil, notFoundf("no job matches %s: `perigee job list` shows all that you may see", pattern)
	}
	return jobs, nil
}

// combinedExitCode returns the exit status that several errors share, or else codeFailed.
func combinedExitCode(errs []error) int {
	code := exitCode(errs[0])
	if slices.ContainsFunc(errs, func(err error) bool { return exitCode(err) != code }) {
		return codeFailed
	}
	return code
}

// withJobs is like withJob for a command that also takes several jobs, or patterns.
func (a *app) withJobs(
	run func(cmd *cobra.Command, c *client.Client, args []string) error,
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		for _, arg := range args {
			if err := checkJob(arg); err != nil && !hasJobPattern(arg) {
				return err
			}
		}
		return a.withClient(run)(cmd, args)
	}
}
