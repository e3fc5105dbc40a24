package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/internal/english"
)

// maxFollowedLogs limits the jobs of `logs --follow`, each of which takes a connection.
const maxFollowedLogs = 500

// printSeveral prints the logs of several arguments: one after the other, or with --follow at the same time. One that
// fails does not stop the others.
func (r *logReader) printSeveral(ctx context.Context, args []string, o client.JobLogOptions) error {
	sources, err := expandLogSources(ctx, r.client, args)
	if err != nil {
		return err
	}
	if r.follow && len(sources) > maxFollowedLogs {
		return exit.Usagef("these are %d jobs, and --follow takes at most %d: choose a narrower pattern",
			len(sources), maxFollowedLogs)
	}
	r.namesJobs = true
	if !isTerminal(r.Err) { // a terminal is safe for concurrent use, and must stay recognizable
		r.Err = lockedWriter{new(sync.Mutex), r.Err}
	}
	// A pattern also matches jobs that have not run yet, or lack the process.
	isAbsent := func(source string, err error) bool {
		return exitCode(err) == exit.NotFound && !slices.Contains(args, source)
	}
	results := r.readAll(ctx, sources, o, func(source string, err error) {
		if isAbsent(source, err) {
			r.notice("%s: %v", source, err)
		} else {
			printJobError(r.output, source, err)
		}
	})
	if err := cmp.Or(ctx.Err(), r.writeErr()); err != nil {
		return err
	}
	var failed []string
	var errs []error
	hasAnyLog := slices.Contains(results, nil)
	for i, err := range results {
		if err != nil && (!hasAnyLog || !isAbsent(sources[i], err)) {
			failed = append(failed, sources[i])
			errs = append(errs, err)
		}
	}
	if len(errs) == 0 {
		return nil
	}
	return &exit.Error{Code: combinedExitCode(errs),
		Err: fmt.Errorf("cannot read the logs of %s", english.List(failed, maxJobsNamed))}
}

// readAll prints the sources, and returns the result of each. It reports a failure at once, since the others may be
// followed for hours.
func (r *logReader) readAll(
	ctx context.Context, sources []string, o client.JobLogOptions, report func(source string, err error),
) []error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make([]error, len(sources))
	var followers sync.WaitGroup
	for i, source := range sources {
		read := func() {
			results[i] = r.printSource(ctx, source, o)
			if r.writeErr() != nil {
				cancel()
			}
			if results[i] != nil && ctx.Err() == nil {
				report(source, results[i])
			}
		}
		if r.follow {
			followers.Go(read)
		} else if ctx.Err() == nil {
			read()
		}
	}
	followers.Wait()
	return results
}

// expandLogSources replaces the patterns among arguments with their jobs, and drops repetitions.
func expandLogSources(ctx context.Context, c *client.Client, args []string) (sources []string, err error) {
	seen := map[string]bool{}
	for _, arg := range args {
		names := []string{arg}
		if jobpattern.Begins(arg) {
			names, err = jobsWithLogs(ctx, c, arg)
		}
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if !seen[name] {
				seen[name] = true
				sources = append(sources, name)
			}
		}
	}
	return sources, nil
}

// jobsWithLogs returns the jobs that match a pattern, and in place of a workflow the jobs of its tasks.
func jobsWithLogs(ctx context.Context, c *client.Client, pattern string) (names []string, err error) {
	jobs, err := matchingJobs(ctx, c, pattern)
	if err != nil {
		return nil, err
	}
	jobs, err = withTaskJobs(ctx, c, jobs)
	for _, j := range jobs {
		names = append(names, j.Job)
	}
	return names, err
}
