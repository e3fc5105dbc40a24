// Package jobpattern recognizes arguments such as web/prod/* and expands them to jobs. Commands change what a pattern
// selects, so it matches exactly, unlike the name filter of a list.
package jobpattern

import (
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

// Begins reports whether an argument begins with a pattern of jobs. JOB/RUN/TASK[ITEM] does not.
func Begins(arg string) bool {
	parts := strings.Split(arg, "/")
	return slices.ContainsFunc(parts[:min(len(parts), 3)], api.IsJobPattern)
}

// SelectsSeveral reports whether arguments can stand for more than one job.
func SelectsSeveral(args []string) bool { return len(args) > 1 || Begins(args[0]) }

// Expand returns the jobs that match a pattern, without those of workflows' tasks. It fails if there are none. list
// returns all jobs that pass a filter.
func Expand(pattern string, list func(client.JobFilter) ([]api.Job, error)) ([]api.Job, error) {
	if err := api.CheckJobPattern(pattern); err != nil {
		return nil, exit.Usagef("%w", err)
	}
	if _, err := path.Match(pattern, ""); err != nil {
		return nil, exit.Usagef("%q is not a job pattern: %w", pattern, err)
	}
	team, stage, name := api.JobKey(pattern).Split()
	filter := client.JobFilter{Name: name}
	if !api.IsJobPattern(team) {
		filter.Team = team
	}
	if !api.IsJobPattern(stage) {
		filter.Stage = stage
	}
	jobs, err := list(filter)
	if err != nil {
		return nil, err
	}
	jobs = slices.DeleteFunc(jobs, func(j api.Job) bool {
		matches, _ := path.Match(pattern, j.Job)
		return !matches || j.Workflow != ""
	})
	if len(jobs) == 0 {
		return nil, exit.NotFoundf("no job matches %s: `perigee job list` shows all that you may see", pattern)
	}
	return jobs, nil
}

// Covering returns a pattern for all jobs of the teams and stages of some jobs, or "" without any.
func Covering(jobs []string) string {
	if len(jobs) == 0 {
		return ""
	}
	team, stage, _ := api.JobKey(jobs[0]).Split()
	for _, job := range jobs {
		if api.JobKey(job).Team() != team {
			team = "*"
		}
		if api.JobKey(job).Stage() != stage {
			stage = "*"
		}
	}
	return team + "/" + stage + "/*"
}
