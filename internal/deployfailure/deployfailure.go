// Package deployfailure finds the tasks whose output shows why a deploy has failed, for the command line and the web
// interface. Why it has failed is the scheduler's decision, which the deploy's reason has.
package deployfailure

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

const (
	pageSize = 1000
	// stopMargin covers the tasks that end with their deploy, or shortly after it.
	stopMargin = time.Minute
)

// HasFailures reports whether a deploy has failed, or some of its instances have.
func HasFailures(d *api.Deploy) bool {
	hasFailedBefore := func(p api.InstanceProgress) bool { return p.Failures > 0 }
	return hasFailed(d) || d.Rollout != nil && slices.ContainsFunc(d.Rollout.Progress, hasFailedBefore)
}

func hasFailed(d *api.Deploy) bool {
	isPausedOnFailure := d.Rollout != nil && d.Rollout.Failed != ""
	return isPausedOnFailure || d.State == api.DeployFailed || d.State == api.DeployRollingBack ||
		d.State == api.DeployRolledBack
}

// Tasks returns the failed tasks of a deploy, the newest first. If the deploy has failed although no task has, it
// returns those that started but never became ready, or else all that started, as when a canary's check has failed.
// Healthy tasks are not to blame if others could not be placed.
func Tasks(ctx context.Context, c *client.Client, d *api.Deploy) ([]api.Task, error) {
	tasks, err := instanceTasks(ctx, c, d)
	if err != nil {
		return nil, err
	}
	return toBlame(d, tasks), nil
}

func toBlame(d *api.Deploy, tasks []api.Task) []api.Task {
	slices.Reverse(tasks)
	slices.SortStableFunc(tasks, func(a, b api.Task) int {
		return cmp.Or(b.EndedAt, &b.CreatedAt).Compare(*cmp.Or(a.EndedAt, &a.CreatedAt))
	})
	failed := filter(tasks, func(t *api.Task) bool { return t.Failed() || t.State == "finished" })
	if len(failed) > 0 || !hasFailed(d) {
		return failed
	}
	started := filter(tasks, func(t *api.Task) bool { return t.LaunchedAt != nil })
	if neverReady := filter(started, func(t *api.Task) bool { return t.ReadyAt == nil }); len(neverReady) > 0 {
		return neverReady
	}
	if len(started) < len(tasks) || d.EndedBy != "" {
		return nil
	}
	return started
}

// instanceTasks returns the tasks of a deploy's instances, from history if the scheduler no longer keeps any.
func instanceTasks(ctx context.Context, c *client.Client, d *api.Deploy) (tasks []api.Task, err error) {
	isOfDeploy := func(t *api.Task) bool { return t.Deploy == d.Number && t.Instance != nil }
	f := client.TaskFilter{Job: d.Job, Ended: true, Limit: pageSize}
	for {
		page, err := c.Tasks(ctx, f)
		var problem *api.Problem
		if errors.As(err, &problem) && problem.Status == http.StatusNotFound {
			break // the job was removed
		}
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, filter(page.Items, isOfDeploy)...)
		if page.Next == "" {
			break
		}
		f.Cursor = page.Next
	}
	if len(tasks) > 0 || d.EndedAt == nil {
		return tasks, nil
	}
	past, err := c.PastTasks(ctx, api.HistoryFilter{
		Job: d.Job, From: d.CreatedAt, To: d.EndedAt.Add(stopMargin), Limit: pageSize,
	})
	if err != nil {
		return nil, nil // history is optional
	}
	return filter(past.Items, isOfDeploy), nil
}

func filter(tasks []api.Task, keep func(*api.Task) bool) []api.Task {
	return slices.DeleteFunc(slices.Clone(tasks), func(t api.Task) bool { return !keep(&t) })
}
