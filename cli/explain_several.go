package cli

import (
	"context"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

// explainSeveral explains the jobs that some names and patterns select. Its text only names those without problems.
func explainSeveral(ctx context.Context, o *output, c *client.Client, args []string) error {
	jobs, err := jobsOf(ctx, c, args)
	if err != nil {
		return err
	}
	all, err := readJobs(ctx, jobs, func(ctx context.Context, j *api.Job) (*explanation, error) {
		e, err := explainJob(ctx, c, j.Job)
		if err == nil && e.needsExplaining() && !o.isJSON() {
			e.readFailureOutput(ctx, c)
		}
		return e, err
	})
	if err != nil {
		return err
	}
	return o.show(all, func() {
		for _, e := range all {
			if e.needsExplaining() {
				printExplanation(o, e)
				o.println()
			}
		}
		if fine := slices.DeleteFunc(slices.Clone(all), (*explanation).needsExplaining); len(fine) > 0 {
			o.printf("%s no problems: %s.\n", english.Plural(len(fine), "job has", "jobs have"),
				english.ListFunc(fine, maxJobsNamed, func(e *explanation) string { return e.Job.Job }))
		}
	})
}

// needsExplaining reports whether anything about a job is unfinished or wrong.
func (e *explanation) needsExplaining() bool {
	return e.hasProblems() || len(e.Job.Attention)+len(e.TaskJobs)+len(e.Gaps) > 0 || e.Job.WaitingRuns > 0 ||
		hasActiveDeploy(e.Job)
}
