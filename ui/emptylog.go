package ui

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// explainLogTimeout is how long to wait for an agent when diagnosing an empty log.
const explainLogTimeout = 3 * time.Second

// explainLogs serves the reason why a log has no lines, for the log page's script.
func (s *Server) explainLogs(w http.ResponseWriter, r *http.Request) {
	v, err := s.newVisit(r)
	if err != nil {
		http.Error(w, problemText(err), httpStatus(err))
		return
	}
	o, err := v.logFilter()
	reason := ""
	if err != nil {
		reason = problemText(err)
	} else {
		reason = v.emptyLogReason(o)
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, reason) // ignore errors: the browser may have disconnected
}

// emptyLogReason explains why the log of the page's job has no lines with these filters.
func (v *visit) emptyLogReason(o client.JobLogOptions) string {
	tasks, isAll, err := v.loggedTasks(o)
	if err != nil {
		return problemText(err)
	}
	if len(tasks) == 0 && !isAll {
		return "No lines were found, but not all tasks of the job could be examined."
	}
	if len(tasks) == 0 {
		return v.noTasksReason(o)
	}
	if o.Grep != "" || o.Stream != "" || !o.From.IsZero() {
		all := client.JobLogOptions{Instances: o.Instances, Runs: o.Runs, Process: o.Process, Lines: 1}
		if v.hasLines(all) {
			return "The filters hide all lines: choose an earlier time, or another text or stream."
		}
	}
	return v.noOutputReason(tasks[0])
}

// loggedTasks returns the tasks that filters select, newest first, and whether it has examined all tasks of the job.
func (v *visit) loggedTasks(o client.JobLogOptions) (tasks []api.Task, isAll bool, err error) {
	const maxExamined = 1000
	tasks, isAll, err = readSample(maxExamined, v.taskReader(client.TaskFilter{Job: v.job(), Ended: true}))
	if err != nil && !isNotFound(err) {
		return nil, false, err
	}
	if len(tasks) == 0 {
		tasks, isAll = v.pastTasksOfJob(maxExamined)
	}
	tasks = slices.DeleteFunc(tasks, func(t api.Task) bool {
		return len(o.Instances) > 0 && (t.Instance == nil || !slices.Contains(o.Instances, *t.Instance)) ||
			len(o.Runs) > 0 && !slices.Contains(o.Runs, t.Run)
	})
	slices.SortStableFunc(tasks, func(a, b api.Task) int { return b.CreatedAt.Compare(a.CreatedAt) })
	return tasks, isAll, nil
}

// pastTasksOfJob returns the latest tasks of the page's job that history has, and whether they are all.
func (v *visit) pastTasksOfJob(limit int) (tasks []api.Task, isAll bool) {
	tasks, isAll, _ = readSample(limit, func(cursor string, limit int) (*api.Page[api.Task], error) {
		page, err := optional(v, v.PastTasks, api.HistoryFilter{Job: v.job(), Cursor: cursor, Limit: limit})
		if err != nil {
			return endWithoutHistory[api.Task](err)
		}
		return withoutExtent(page, nil)
	})
	return tasks, isAll
}

func (v *visit) noTasksReason(o client.JobLogOptions) string {
	if len(o.Instances)+len(o.Runs) > 0 {
		return "The job has no such instance or run: choose another, or none for all."
	}
	j, err := v.Job(v.ctx(), v.job())
	switch {
	case err != nil:
		return problemText(err)
	case j.Paused:
		return "The job is paused, and has no tasks."
	case j.Kind == api.KindService && j.Instances == 0:
		return "The job has no instances."
	case j.Kind == api.KindService:
		return "No task has started yet."
	}
	return "No run has started yet."
}

// noOutputReason explains why a task has no output.
func (v *visit) noOutputReason(t api.Task) string {
	if t.Host == "" {
		if full, err := v.Task(v.ctx(), t.ID); err == nil && full.Pending != nil {
			return sentence("The task has not started, and is waiting for an agent: " + full.Pending.Summary)
		}
		return cmp.Or(sentence(t.Message), "The task has not started.")
	}
	ctx, cancel := context.WithTimeout(v.ctx(), explainLogTimeout)
	defer cancel()
	dir := ""
	if t.Artifacts != nil && t.EndedAt == nil {
		dir = ".logs" // the agent serves it, also while the executor serves the rest
	}
	_, err := v.Files(ctx, t.ID, dir)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Sprintf("The agent %s is not responding, so the logs of its tasks cannot be read.", t.Host)
	case err != nil:
		return sentence(strings.TrimSpace(problemText(err)))
	}
	// The executor names log segments by their start offset: stdout.4096.
	segments, _ := v.Files(ctx, t.ID, ".logs")
	if slices.ContainsFunc(segments, func(f api.File) bool {
		offset, err := strconv.ParseInt(strings.TrimPrefix(path.Ext(f.Path), "."), 10, 64)
		return err == nil && offset > 0 && f.Size == 0
	}) {
		return "What was written has been rotated away, and nothing was written since."
	}
	if t.EndedAt != nil {
		return "The last task has ended, and wrote nothing."
	}
	return "Nothing has been written yet."
}

// hasLines reports whether a log has any lines.
func (v *visit) hasLines(o client.JobLogOptions) bool {
	log, err := v.ReadJobLog(v.ctx(), v.job(), o)
	if err != nil {
		return false
	}
	defer log.Close()
	for {
		line, err := log.Next()
		if err != nil {
			return false
		}
		if line.Note == "" {
			return true
		}
	}
}

// httpStatus returns the HTTP status of an API error.
func httpStatus(err error) int {
	var p *api.Problem
	if errors.As(err, &p) && p.Status >= http.StatusBadRequest {
		return p.Status
	}
	return http.StatusInternalServerError
}
