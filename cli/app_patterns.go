package cli

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/jobpattern"
)

// matchingJobs returns the jobs that match a pattern, without internal ones. It fails if there are none.
func matchingJobs(ctx context.Context, c *client.Client, pattern string) ([]api.Job, error) {
	return jobpattern.Expand(pattern, func(f client.JobFilter) ([]api.Job, error) { return listJobs(ctx, c, f) })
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
