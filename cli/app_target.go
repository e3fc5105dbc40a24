package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

// target is what a command acts on: a task, a job, or an instance or run of a job.
type target struct {
	task string
	job  string
	rest string // instance number or run ID
}

func parseTarget(s string) (target, error) {
	if s != "" && !strings.Contains(s, "/") {
		return target{task: s}, nil
	}
	t := target{job: s}
	if parts := strings.Split(s, "/"); len(parts) == 4 {
		t.job, t.rest = strings.Join(parts[:3], "/"), parts[3]
		if t.rest == "" {
			return target{}, exit.Usagef("%q ends with /: name an instance or a run after it, or leave it out", s)
		}
	}
	return t, checkJob(t.job)
}

// instance returns the number of the instance, if the target has one.
func (t target) instance() (int, bool) {
	// Run IDs are longer than instance numbers.
	n, err := strconv.Atoi(t.rest)
	return n, err == nil && n >= 0 && len(t.rest) <= 6
}

// isRun reports whether the target is a run.
func (t target) isRun() bool {
	_, instance := t.instance()
	return t.rest != "" && !instance
}

// instanceTask returns the newest task of an instance. If none is live, ended allows one that has ended.
func instanceTask(ctx context.Context, c *client.Client, t target, ended bool) (*api.Task, error) {
	tasks, err := instanceTasks(ctx, c, t, ended)
	if err != nil {
		return nil, err
	}
	return &tasks[len(tasks)-1], nil
}

// instanceTasks returns an instance's tasks, oldest first, and live ones after those that ended. It fails without any.
func instanceTasks(ctx context.Context, c *client.Client, t target, ended bool) ([]api.Task, error) {
	n, _ := t.instance()
	tasks, err := tasksOfJob(ctx, c, t.job, ended)
	if err != nil {
		return nil, err
	}
	tasks = slices.DeleteFunc(tasks, func(t api.Task) bool { return t.Instance == nil || *t.Instance != n })
	if len(tasks) == 0 {
		return nil, exit.NotFoundf("%s has no instance %d with a task", t.job, n)
	}
	slices.SortStableFunc(tasks, func(a, b api.Task) int { return liveRank(&a) - liveRank(&b) })
	return tasks, nil
}

// liveRank is a sort key that puts live tasks after those that ended.
func liveRank(t *api.Task) int {
	if t.EndedAt == nil {
		return 1
	}
	return 0
}

// tasksOfJob returns a job's tasks, oldest first.
func tasksOfJob(ctx context.Context, c *client.Client, job string, ended bool) ([]api.Task, error) {
	return listTasks(ctx, c, client.TaskFilter{Job: job, Ended: ended})
}

// targetName returns the name of what a task executes: team/stage/name/0 for an instance, or
// team/stage/name/ID for a run.
func targetName(t *api.Task) string {
	if t.Run != "" {
		return t.Job + "/" + t.Run
	}
	if t.Instance != nil {
		return fmt.Sprintf("%s/%d", t.Job, *t.Instance)
	}
	return t.Job
}

// wholeJobError returns an error for a job where an instance or run is required. The advice depends on the job's
// kind, and JOB in it is replaced with the name.
func wholeJobError(ctx context.Context, c *client.Client, job, serviceAdvice, runsAdvice string) error {
	j, err := c.Job(ctx, job)
	if err != nil { // the command line is invalid in any case
		return exit.Usagef("%s is a job: name one of its instances or runs", job)
	}
	advice := runsAdvice
	if j.Kind == api.KindService {
		advice = serviceAdvice
	}
	return exit.Usagef("%s is a %s job: %s", job, j.Kind, strings.ReplaceAll(advice, "JOB", job))
}

// requireJob returns an error if no job has a name, unless that is a pattern.
func requireJob(ctx context.Context, c *client.Client, name string) error {
	if api.IsJobPattern(name) || checkJob(name) != nil {
		return nil
	}
	_, err := c.Job(ctx, name)
	return err
}

// maxJobsSuggested limits the jobs that suggestJobs names.
const maxJobsSuggested = 3

// suggestJobs adds to the error for an unknown task the jobs that have word as their name, or else as their team.
func suggestJobs(ctx context.Context, c *client.Client, word string, notFound error) error {
	for _, f := range []client.JobFilter{{Name: word}, {Team: word}} {
		f.Limit = maxJobsSuggested
		page, err := c.Jobs(ctx, f)
		if err != nil || len(page.Items) == 0 {
			continue
		}
		var names []string
		for _, j := range page.Items {
			names = append(names, j.Job)
		}
		return fmt.Errorf("%w\nfor a job, write its full name, such as %s", notFound, strings.Join(names, " or "))
	}
	return notFound
}
