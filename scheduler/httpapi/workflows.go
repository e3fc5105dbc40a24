package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// workflowHandlers handles operations on the runs of workflows.
type workflowHandlers struct{ *handlerDeps }

type listWorkflowRunsInput struct {
	JobPath
	ReadParams
	Paging
}

// listWorkflowRuns lists the runs with their tasks, but without the tasks' values, which may be large.
func (s workflowHandlers) listWorkflowRuns(
	ctx context.Context, v *engine.View, in *listWorkflowRunsInput,
) (*opResponse[api.Page[api.WorkflowRun]], error) {
	if err := s.checkWorkflow(v, in.JobPath); err != nil {
		return nil, err
	}
	actions := s.newRunActionFinder(ctx, v, in.key())
	reader := actions.reader.workflowReader
	runs, err := reader.page(ctx, in.Paging)
	if err != nil {
		return nil, err
	}
	out := api.Page[api.WorkflowRun]{Items: make([]api.WorkflowRun, len(runs.Items)), Next: runs.Next}
	for i, w := range runs.Items {
		out.Items[i] = reader.apiRun(ctx, w, reader.outcomes(ctx, w))
		actions.addToRow(&out.Items[i].Run, w)
	}
	return reply(out), nil
}

type workflowRunInput struct {
	JobPath
	ReadParams
	Run string `path:"run" maxLength:"255" doc:"ID of the run"`
}

func (s workflowHandlers) getWorkflowRun(
	ctx context.Context, v *engine.View, in *workflowRunInput,
) (*opResponse[api.WorkflowRun], error) {
	actions := s.newRunActionFinder(ctx, v, in.key())
	reader := actions.reader.workflowReader
	w, err := reader.find(ctx, in.Run)
	if err != nil {
		return nil, err
	}
	tasks, err := reader.tasks(ctx, w)
	if err != nil {
		return nil, err
	}
	if tasks == nil { // the values are gone with the child runs
		out := reader.apiRun(ctx, w, reader.outcomes(ctx, w))
		s.addTeardownRepairs(ctx, v, w, &out)
		actions.addToWorkflowRun(&out, w)
		return reply(out), nil
	}
	out := reader.apiRun(ctx, w, tasks)
	s.addTeardownRepairs(ctx, v, w, &out)
	actions.addToWorkflowRun(&out, w)
	holders := sync.OnceValue(func() map[string][]*record.Run { return s.poolHolders(v) })
	for i, t := range tasks {
		out.Tasks[i].Values = t.Values()
		pool := v.Pool(api.JobKey(w.Job).Team() + "/" + t.Task.Pool)
		if pool != nil && awaitsPool(v, w, t, time.Now().UnixMilli()) && len(holders()[pool.Name]) >= int(pool.Slots) {
			out.Tasks[i].Reason = fmt.Sprintf("waits for the pool %s, held by %s",
				t.Task.Pool, callerOf(ctx).describeHolders(holders()[pool.Name]))
		}
		if t.State == flow.Running && out.Tasks[i].Reason == "" {
			out.Tasks[i].Reason = s.childPendingReason(ctx, v, t)
		}
	}
	return reply(out), nil
}

// childPendingReason returns why a child run of a started task does not run, or "" if all do or the reason is not
// known yet.
func (s *handlerDeps) childPendingReason(ctx context.Context, v *engine.View, t *flow.Task) string {
	for _, r := range t.Runs {
		task := v.Task(r.Task)
		if task != nil && task.AwaitsCredentials() {
			return task.Message
		}
		if task.GetState() != record.TaskState_TASK_STATE_PENDING {
			continue
		}
		if v.Job(r.Job).GetPaused() {
			return "waits until " + r.Job + " is resumed"
		}
		if at := millis(task.NotBefore); at.After(time.Now()) {
			return fmt.Sprintf("attempt %d starts at %s", task.Attempt, at.Format("2006-01-02 15:04:05 UTC"))
		}
		if p := s.taskPendingReason(ctx, v, task); p != nil {
			return "waits for an agent: " + p.Summary
		}
	}
	return ""
}

func (s *handlerDeps) checkWorkflow(v *engine.View, job JobPath) error {
	r, err := job.lookup(v)
	if err != nil {
		return err
	}
	if p := s.specs.Get(v.Deploy(r.Key, r.Deploy)); p != nil && p.Spec.Kind != api.KindWorkflow {
		return newProblem(http.StatusConflict, "%s is a %s job, not a workflow", r.Key, p.Spec.Kind)
	}
	return nil
}

// apiRun returns the API's form of a run and its tasks.
func (f *workflowReader) apiRun(ctx context.Context, w *record.Run, tasks []*flow.Task) api.WorkflowRun {
	if d := f.definitionOf(ctx, w); d != nil {
		w = migrate.WithZone(d.graph.Spec, w)
	}
	out := api.WorkflowRun{Run: runOf(w), Tasks: make([]api.TaskProgress, len(tasks))}
	out.Archived = f.v.Run(w.Job, w.Id) == nil
	paused := f.v.Job(w.Job).GetPaused()
	for i, t := range tasks {
		out.Tasks[i] = taskProgress(f.v, w, t)
		out.Tasks[i].Reason = t.Reason(w, tasks)
		if t.IsQueued() && paused {
			out.Tasks[i].Reason = "waits until the workflow is resumed"
		}
	}
	return out
}

func taskProgress(v *engine.View, w *record.Run, t *flow.Task) api.TaskProgress {
	d := t.Detail
	p := api.TaskProgress{Name: t.Name, Job: cmp.Or(t.Task.Run, api.PartKey(w.Job, t.Name)), When: t.Task.When,
		Undoes: t.Task.Undoes, State: t.State.String(), Run: d.Run, Earlier: t.Settled.GetRun(),
		MarkedBy: t.Settled.GetBy(), ReadyAt: record.OptionalTime(d.ReadyAt), QueuedAt: record.OptionalTime(d.QueuedAt),
		StartedAt: record.OptionalTime(d.StartedAt)}
	for _, n := range t.Needs {
		p.Needs = append(p.Needs, n.Name)
	}
	if t.IsQueued() {
		p.State = flow.Waiting.String()
	} else if t.State == flow.Waiting && t.IsCancelledBy(w.Stop) {
		// A cancelled run records no outcomes of the tasks that it has not reached.
		p.State = flow.Cancelled.String()
	}
	if t.State.Ended() {
		p.EndedAt = record.OptionalTime(d.EndedAt)
	}
	if t.Task.Each != nil && d.Items > 0 && p.MarkedBy == "" {
		p.Items, p.KeptItems = countItems(v, w, t), int(d.Kept)
		for _, item := range d.FailedItems {
			p.FailedItems = append(p.FailedItems, api.ItemProgress{Number: int(item.Number),
				Name: cmp.Or(item.Name, fmt.Sprint("#", item.Number)), State: flow.Failed.String(), Run: item.Run})
		}
	}
	return p
}

func countItems(v *engine.View, w *record.Run, t *flow.Task) *api.RunCounts {
	c := &api.RunCounts{Total: int(t.Detail.Items), Succeeded: int(t.Detail.Succeeded), Failed: int(t.Detail.Failed)}
	if t.State.Ended() {
		c.Cancelled = c.Total - c.Succeeded - c.Failed
		return c
	}
	for _, r := range t.Runs {
		if r.State == record.RunState_RUN_STATE_CANCELLED {
			c.Cancelled++
		} else if isRunning(v, r) {
			c.Running++
		}
	}
	if t.StartsNoMore(w) {
		c.Cancelled += c.Total - int(t.Detail.Kept) - len(t.Runs)
	}
	c.Waiting = c.Total - c.Finished() - c.Running
	return c
}

func isRunning(v *engine.View, r *record.Run) bool {
	return !r.State.Terminal() && r.StartedAt != 0 && v.Task(r.Task).GetState() == record.TaskState_TASK_STATE_RUNNING
}

// findTask returns a task of the definition that will run. location is the request field that names it.
func findTask(location string, g *flow.Graph, name string) (*flow.Node, error) {
	if n := g.Node(name); n != nil {
		return n, nil
	}
	return nil, invalidInput(location, name, "is not a task of this workflow: it has %v", g.Spec.TaskNames())
}
