package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/english"
)

// logTarget parses the argument of logs. It resolves a workflow's JOB/RUN/TASK and JOB/RUN/TASK[ITEM] to the run of
// that task or item.
func logTarget(ctx context.Context, o *output, c *client.Client, arg string) (target, error) {
	parts := strings.SplitN(arg, "/", 5)
	if len(parts) < 5 {
		return resolveRun(ctx, c, arg)
	}
	t, err := runTarget(ctx, c, strings.Join(parts[:4], "/"))
	if err != nil {
		return t, err
	}
	name, item, hasItem := strings.Cut(parts[4], "[")
	for id := t.rest; ; { // a rerun may have kept it from an earlier run
		task, err := fetchWorkflowTask(ctx, c, t.job, id, name)
		if err != nil {
			return t, err
		}
		found := api.ItemProgress{State: task.State, Reason: task.Reason, Run: task.Run, Earlier: task.Earlier}
		if task.Earlier == "" && (hasItem || task.Items != nil) {
			if found, err = findItem(ctx, c, t.job, id, name, strings.TrimSuffix(item, "]")); err != nil {
				return t, err
			}
			if !hasItem && found.Run != "" {
				o.notice("%s (%s), one of %s",
					api.ItemLabel(name, found.Name), found.State, english.Count(task.Items.Total, "item"))
			}
		}
		if found.Run != "" {
			return target{job: task.Job, rest: found.Run}, nil
		}
		if id = found.Earlier; id == "" {
			return t, exit.NotFoundf("%s has no log, since it has not run: %s",
				arg, joinNonEmpty(": ", strings.ReplaceAll(found.State, "_", " "), found.Reason))
		}
	}
}

// notice prints a remark about the output to stderr, unless the format is JSON or YAML.
func (o *output) notice(format string, args ...any) {
	if !o.isJSON() {
		fmt.Fprintln(o.Err, o.paint(dim, plain.Line(fmt.Sprintf(format, args...))))
	}
}

func fetchWorkflowTask(ctx context.Context, c *client.Client, job, run, name string) (*api.TaskProgress, error) {
	w, err := c.WorkflowRun(ctx, job, run)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(w.Tasks, func(t api.TaskProgress) bool { return t.Name == name }); i >= 0 {
		return &w.Tasks[i], nil
	}
	return nil, exit.NotFoundf("run %s of %s has no task %s: `perigee workflow show %[2]s/%[1]s` lists its tasks",
		run, job, name)
}

// findItem returns an item by its name, or by its number as #3. Without either, it returns the first failure, if any.
func findItem(ctx context.Context, c *client.Client, job, run, task, name string) (api.ItemProgress, error) {
	page, err := c.TaskItems(ctx, job, run, task, client.ItemFilter{Name: name, Limit: 1})
	if err != nil {
		return api.ItemProgress{}, err
	}
	if len(page.Items) > 0 {
		return page.Items[0], nil
	}
	if number, ok := strings.CutPrefix(name, "#"); ok {
		items, err := allItems(ctx, c, job, run, task)
		if err != nil {
			return api.ItemProgress{}, err
		}
		if i := slices.IndexFunc(items,
			func(item api.ItemProgress) bool { return strconv.Itoa(item.Number) == number }); i >= 0 {
			return items[i], nil
		}
	}
	return api.ItemProgress{}, exit.NotFoundf("%s has no item %q: `perigee workflow items %s/%s %[1]s` lists them",
		task, name, job, run)
}

func allItems(ctx context.Context, c *client.Client, job, run, task string) ([]api.ItemProgress, error) {
	return paging.All(func(limit int, cursor string) (*api.Page[api.ItemProgress], error) {
		return c.TaskItems(ctx, job, run, task, client.ItemFilter{Cursor: cursor, Limit: limit})
	})
}

// failureLogsHint returns the command that shows why a workflow's run has failed, "" if no task has a log for that.
func failureLogsHint(w *api.WorkflowRun) string {
	for _, t := range w.Tasks {
		if t.State == "failed" && t.Run != "" {
			return fmt.Sprintf("`perigee logs %s/%s/%s` shows the output of %s",
				w.Job, w.ID, t.Name, failureLabel(t))
		}
	}
	return ""
}

// failureLabel names a task with its first failed item.
func failureLabel(t api.TaskProgress) string {
	if len(t.FailedItems) == 0 {
		return t.Name
	}
	return api.ItemLabel(t.Name, t.FailedItems[0].Name)
}

// workflowLog prints the logs of a workflow's run, one task or item after the other, with its name on each line.
type workflowLog struct {
	*logReader
	job, run string
	printed  map[string]bool // by child run ID
}

// printWorkflow prints the logs of a workflow run. If any tasks failed, it prints only theirs. With follow, it prints
// the log of each task and item as it ends.
func (r *logReader) printWorkflow(ctx context.Context, w *api.WorkflowRun) error {
	once := *r
	once.follow = false
	l := &workflowLog{logReader: &once, job: w.Job, run: w.ID, printed: map[string]bool{}}
	if r.follow {
		return l.followTasks(ctx)
	}
	hasFailure := failureLogsHint(w) != ""
	if hasFailure {
		r.notice("only what has failed: `perigee logs %s/%s/TASK` shows another task", w.Job, w.ID)
	}
	err := l.printTasks(ctx, w, func(state string) bool {
		return state == "failed" || !hasFailure && state != "waiting"
	})
	if err == nil && len(l.printed) == 0 {
		return exit.NotFoundf("no task of run %s of %s has started: it %s", w.ID, w.Job, runStatePhrase(w.State))
	}
	return err
}

func (l *workflowLog) printTasks(ctx context.Context, w *api.WorkflowRun, want func(state string) bool) error {
	for _, t := range w.Tasks {
		items := []api.ItemProgress{{State: t.State, Run: t.Run}}
		if t.Items != nil {
			var err error
			if items, err = allItems(ctx, l.client, l.job, l.run, t.Name); err != nil {
				return err
			}
		}
		for _, item := range items {
			if item.Run != "" && want(item.State) {
				if err := l.printRun(ctx, t.Job, item.Run); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// printRun prints the log of a child run's last attempt, once, if it belongs to this workflow run.
func (l *workflowLog) printRun(ctx context.Context, job, id string) error {
	if l.printed[id] {
		return nil
	}
	run, err := l.client.Run(ctx, job, id)
	if err != nil || run.Part == nil || run.Part.Workflow != l.job || run.Part.Run != l.run {
		return err
	}
	l.printed[id] = true
	if run.StartedAt == nil && run.State != "failed" {
		return nil
	}
	w := l.writer(run.Task, job+"/"+id, false)
	label := plain.Line(run.Part.Label())
	if l.namesJobs {
		label = l.job + "/" + l.run + "/" + label
	}
	w.prefix = l.linePrefix(label)
	switch found, err := l.printTask(ctx, w); {
	case err != nil && ctx.Err() == nil:
		l.warn(fmt.Sprintf("the log of %s cannot be read: %v", run.Part.Label(), err))
	case !found && run.State == "failed":
		l.notice("%s has written nothing to %s: %s", run.Part.Label(), l.streamNames(), run.Reason)
	}
	return ctx.Err()
}

// followTasks prints the log of each workflow task and item as it ends, until the workflow run ends.
func (l *workflowLog) followTasks(ctx context.Context) error {
	events, err := await.Open(ctx, l.client, client.EventFilter{
		Job: api.JobKey(l.job).Scope() + "/*", Type: "run.succeeded,run.failed,run.cancelled",
	})
	if err != nil {
		return err
	}
	defer events.Close()
	for {
		w, err := l.client.WorkflowRun(ctx, l.job, l.run)
		if err != nil {
			return err
		}
		if err := l.printTasks(ctx, w, func(state string) bool { return terminalRunStates[state] }); err != nil ||
			w.EndedAt != nil {
			return err
		}
		if err := l.printEvents(ctx, events, w); err != nil {
			return err
		}
	}
}

// printEvents prints the logs of child runs as events report their end, until the workflow run ends or events were
// missed.
func (l *workflowLog) printEvents(ctx context.Context, events *await.Watch, w *api.WorkflowRun) error {
	for {
		switch e, missed, err := events.Next(ctx, await.PollInterval); {
		case err != nil, missed, e != nil && e.Data.Job == l.job && e.Data.Run == l.run:
			return err
		case e != nil && slices.ContainsFunc(w.Tasks, func(t api.TaskProgress) bool { return t.Job == e.Data.Job }):
			if err := l.printRun(ctx, e.Data.Job, e.Data.Run); err != nil {
				return err
			}
		}
	}
}
