package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

// attempts are tasks for the same instance or run, oldest first.
type attempts []api.Task

func (a attempts) newest() *api.Task { return &a[len(a)-1] }

// attempts returns the attempts of each instance or run that matches a target.
func (r *logReader) attempts(ctx context.Context, t target) ([]attempts, error) {
	n, instance := t.instance()
	switch {
	case t.task != "":
		task, err := r.client.Task(ctx, t.task)
		if isNotFound(err) {
			if past, pastErr := r.client.PastTask(ctx, t.task); pastErr == nil {
				return []attempts{{*past}}, nil
			}
			return nil, suggestJobs(ctx, r.client, t.task, err)
		}
		if err != nil {
			return nil, err
		}
		return []attempts{{*task}}, nil
	case instance:
		found, err := r.attemptsOfInstances(ctx, t.job)
		if err != nil {
			return nil, err
		}
		if len(found[n]) == 0 {
			return nil, exit.NotFoundf("%s has no instance %d with a task", t.job, n)
		}
		return []attempts{found[n]}, nil
	case t.isRun():
		run, err := r.client.Run(ctx, t.job, t.rest)
		if err != nil {
			return nil, err
		}
		if run.Task == "" && !r.follow {
			return nil, exit.NotFoundf("run %s of %s wrote nothing: it %s", run.ID, t.job, runStatePhrase(run.State))
		}
		return r.attemptsOfRun(ctx, run)
	}
	job, err := r.client.Job(ctx, t.job)
	if err != nil {
		return nil, err
	}
	if job.Kind == api.KindService {
		return r.attemptsOfService(ctx, job)
	}
	return r.attemptsOfRuns(ctx, job)
}

func (r *logReader) attemptsOfInstances(ctx context.Context, job string) (map[int]attempts, error) {
	tasks, err := tasksOfJob(ctx, r.client, job, true)
	if err != nil {
		return nil, err
	}
	found := map[int]attempts{}
	for _, t := range tasks {
		if t.Instance != nil {
			found[*t.Instance] = append(found[*t.Instance], t)
		}
	}
	for _, a := range found {
		// If two are live, put the one that will remain last.
		slices.SortStableFunc(a, func(x, y api.Task) int { return liveRank(&x) - liveRank(&y) })
	}
	return found, nil
}

// attemptsOfService returns the attempts of each instance of a service, omitting instances that no longer exist.
func (r *logReader) attemptsOfService(ctx context.Context, job *api.Job) ([]attempts, error) {
	found, err := r.attemptsOfInstances(ctx, job.Job)
	if err != nil {
		return nil, err
	}
	var all []attempts
	for _, n := range slices.Sorted(maps.Keys(found)) {
		if a := found[n]; n < job.Instances && (!job.PerAgent || job.Paused) || a.newest().EndedAt == nil {
			all = append(all, a)
		}
	}
	if len(all) == 0 && !r.follow {
		return nil, exit.NotFoundf("no task of %s has started yet; `perigee explain %s` shows why", job.Job, job.Job)
	}
	return all, nil
}

// attemptsOfRuns returns the attempts of the latest run, or with -f those of all runs in progress.
func (r *logReader) attemptsOfRuns(ctx context.Context, job *api.Job) ([]attempts, error) {
	page, err := r.client.RunsAndPast(ctx, job.Job, client.RunFilter{Limit: 20}, job.CreatedAt)
	if err != nil {
		return nil, err
	}
	if len(page.Items) > 0 && !r.follow {
		if item := r.failedSibling(ctx, page.Items[0].Part); item != nil {
			r.notice("%s of run %s, which has failed", item.Part.Label(), item.Part.Run)
			return r.attemptsOfRun(ctx, item)
		}
	}
	var found []attempts
	for i := range page.Items {
		run := &page.Items[i]
		if run.Task == "" || r.follow && run.Archived || len(found) > 0 && (!r.follow || terminalRunStates[run.State]) {
			continue
		}
		a, err := r.attemptsOfRun(ctx, run)
		if err != nil {
			return nil, err
		}
		found = append(found, a...)
	}
	if len(found) == 0 && !r.follow && page.HistoryErr != nil {
		return nil, fmt.Errorf("no recent run of %s has written anything, and the history is unavailable: %w",
			job.Job, page.HistoryErr)
	}
	if len(found) == 0 && !r.follow {
		return nil, exit.NotFoundf("no run of %s has written anything yet", job.Job)
	}
	return found, nil
}

// failedSibling returns the run of the first failed item of the mapped task that a run belongs to, or nil.
func (r *logReader) failedSibling(ctx context.Context, parent *api.RunPart) *api.Run {
	if parent == nil || parent.Item == 0 {
		return nil
	}
	task, err := fetchWorkflowTask(ctx, r.client, parent.Workflow, parent.Run, parent.Task)
	if err != nil || len(task.FailedItems) == 0 {
		return nil // the workflow may be gone
	}
	run, _ := r.client.Run(ctx, task.Job, task.FailedItems[0].Run)
	return run
}

// attemptsOfRun returns the attempts of a run. There is more than one only if the run was retried.
func (r *logReader) attemptsOfRun(ctx context.Context, run *api.Run) ([]attempts, error) {
	if run.Task == "" {
		return nil, nil
	}
	last, err := r.client.Task(ctx, run.Task)
	if err != nil {
		return nil, err
	}
	var a attempts
	if run.Attempts > 1 {
		tasks, err := tasksOfJob(ctx, r.client, run.Job, true)
		if err != nil {
			return nil, err
		}
		a = slices.DeleteFunc(tasks, func(t api.Task) bool { return t.Run != run.ID || t.ID == last.ID })
	}
	return []attempts{append(a, *last)}, nil
}

// chooseAttempt returns the attempt to show: the newest one with output, or with --previous the newest finished
// one. It prints a note if this is not the attempt that users would expect, and returns an error if there
// is none.
func (r *logReader) chooseAttempt(ctx context.Context, a attempts) (*api.Task, error) {
	for i := range slices.Backward(a) {
		t := &a[i]
		if r.previous && t.EndedAt == nil {
			continue
		}
		ok, err := r.hasLog(ctx, t)
		if err != nil {
			return nil, err
		}
		if ok {
			r.announceAttempt(a, t)
			return t, nil
		}
	}
	newest := a.newest()
	if r.follow {
		return newest, nil
	}
	if t := r.archivedAttempt(ctx, newest); t != nil {
		r.announceAttempt(a, t)
		return t, nil
	}
	if r.previous {
		return nil, exit.NotFoundf("%s has no finished attempt that is still kept", targetName(newest))
	}
	return nil, exit.NotFoundf("%s has written nothing yet: %s; `perigee explain %s` shows why",
		targetName(newest), r.noOutputReason(newest), newest.Job)
}

// archivedAttempt returns the newest attempt that is only in history, or nil. Its agent may still have the log,
// although schedulers no longer list the task.
func (r *logReader) archivedAttempt(ctx context.Context, newest *api.Task) *api.Task {
	page, err := r.client.PastTasks(ctx, api.HistoryFilter{Job: newest.Job, Run: newest.Run, Limit: 1000})
	if err != nil {
		return nil // history may be disabled
	}
	for i := range page.Items {
		if t := &page.Items[i]; targetName(t) == targetName(newest) && t.RunningAt != nil {
			return t
		}
	}
	return nil
}

// hasLog reports whether a task has a log. It has none until it is placed and has fetched its artifacts.
func (r *logReader) hasLog(ctx context.Context, t *api.Task) (bool, error) {
	if t.Host == "" || t.RunningAt != nil {
		return t.Host != "", nil
	}
	log, err := r.client.ReadLog(ctx, t.ID, client.LogOptions{Stream: r.streams[0]})
	var p *api.Problem
	if errors.As(err, &p) && (p.Status == http.StatusNotFound || p.Status == http.StatusConflict) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, log.Close()
}

// announceAttempt prints to stderr which attempt is shown, unless it is the one that users would expect.
func (r *logReader) announceAttempt(a attempts, shown *api.Task) {
	newest := a.newest()
	if r.isJSON() || shown == newest && (shown.EndedAt == nil || shown.Run != "") {
		return
	}
	text := fmt.Sprintf("%s: this is the output of task %s, which %s",
		targetName(shown), shown.ID, endStatePhrase(shown.State))
	if shown.EndedAt != nil {
		text += " " + r.since(shown.EndedAt) + " ago"
	}
	if shown.State == "failed" || shown.State == "lost" {
		text += ": " + endReason(shown)
	}
	if newest != shown && !r.previous {
		text += fmt.Sprintf("\nthe next attempt, task %s, has written nothing yet: %s",
			newest.ID, r.noOutputReason(newest))
	}
	fmt.Fprintln(r.Err, r.paint(dim, text))
}

func endStatePhrase(state string) string {
	if state == "killed" || state == "lost" {
		return "was " + state
	}
	return state
}

// noOutputReason returns why a task has no output yet.
func (r *logReader) noOutputReason(t *api.Task) string {
	switch {
	case t.NotBefore != nil && t.NotBefore.After(r.now()):
		return "it starts in " + shortDuration(t.NotBefore.Sub(r.now())+time.Second)
	case t.Pending != nil && t.Pending.Summary != "":
		return t.Pending.Summary
	case t.EndedAt != nil:
		return "it " + endStatePhrase(t.State) + ": " + endReason(t)
	}
	return "it is " + t.State
}
