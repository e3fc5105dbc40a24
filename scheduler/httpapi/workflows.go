package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// workflowHandlers handles operations on the runs of workflows.
type workflowHandlers struct{ *common }

type listWorkflowRunsInput struct {
	JobPath
	Reading
	Paging
}

// listWorkflowRuns lists the runs with their tasks, but without the values of these, which may be large.
func (s workflowHandlers) listWorkflowRuns(ctx context.Context, v *engine.View, in *listWorkflowRunsInput) (*answer[api.Page[api.WorkflowRun]], error) {
	if err := s.isWorkflow(v, in.JobPath); err != nil {
		return nil, err
	}
	reader := s.flowReader(v, in.key())
	runs, err := reader.page(ctx, in.Paging)
	if err != nil {
		return nil, err
	}
	tasks, _ := reader.tasks(ctx, runs.Items) // without history, some runs have no tasks; the others still help
	out := api.Page[api.WorkflowRun]{Items: make([]api.WorkflowRun, len(runs.Items)), Next: runs.Next}
	for i, w := range runs.Items {
		out.Items[i] = workflowRun(v, w, tasks[w.Id])
	}
	return reply(out), nil
}

type workflowRunInput struct {
	JobPath
	Reading
	Run string `path:"run" maxLength:"255" doc:"ID of the run"`
}

func (s workflowHandlers) getWorkflowRun(ctx context.Context, v *engine.View, in *workflowRunInput) (*answer[api.WorkflowRun], error) {
	w, tasks, err := s.flowReader(v, in.key()).run(ctx, in.Run)
	if err != nil {
		return nil, err
	}
	out := workflowRun(v, w, tasks)
	for i, t := range tasks {
		out.Tasks[i].Values = t.Values()
		if t.State == flow.Running && out.Tasks[i].Reason == "" {
			out.Tasks[i].Reason = s.whyNoAgent(ctx, v, t)
		}
	}
	return reply(out), nil
}

// whyNoAgent returns why a run of a task that has started has no agent, "" if all have one or the reason is not known yet.
func (s *common) whyNoAgent(ctx context.Context, v *engine.View, t *flow.Task) string {
	for _, r := range t.Runs {
		task := v.Task(r.Task)
		if task.GetState() != record.TaskState_TASK_STATE_PENDING {
			continue
		}
		if at := millis(task.NotBefore); at.After(time.Now()) {
			return fmt.Sprintf("attempt %d starts at %s", task.Attempt, at.Format("2006-01-02 15:04:05 UTC"))
		}
		if p := s.whyPending(ctx, v, task); p != nil {
			return "waits for an agent: " + p.Summary
		}
	}
	return ""
}

func (s *common) isWorkflow(v *engine.View, at JobPath) error {
	r, err := at.in(v)
	if err != nil {
		return err
	}
	if p := s.specs.Of(v.Deploy(r.Key, r.Deploy)); p != nil && p.Spec.Kind != api.KindWorkflow {
		return newProblem(http.StatusConflict, "%s is a %s job, not a workflow", r.Key, p.Spec.Kind)
	}
	return nil
}

func workflowRun(v *engine.View, w *record.Run, tasks []*flow.Task) api.WorkflowRun {
	out := api.WorkflowRun{Run: runOf(w), Tasks: []api.TaskProgress{}}
	out.Archived = v.Run(w.Job, w.Id) == nil
	for _, t := range tasks {
		out.Tasks = append(out.Tasks, taskProgress(v, w, t))
	}
	return out
}

func taskProgress(v *engine.View, w *record.Run, t *flow.Task) api.TaskProgress {
	p := api.TaskProgress{Name: t.Name, Needs: t.Needs(), When: t.Spec.When, State: t.State.String(), Reason: t.Reason,
		ReadyAt: moment(t.ReadyAt), Job: t.Spec.Run}
	if p.Job == "" {
		p.Job = api.PartKey(w.Job, t.Name)
	}
	if t.Settled != nil {
		p.Earlier, p.MarkedBy = t.Settled.Run, t.Settled.By
	}
	if main := t.Main(); main != nil {
		p.Run = main.Id
		if p.Reason == "" {
			p.Reason = main.Reason
		}
	}
	if t.Spec.Each != nil && t.Settled == nil && (t.Items > 0 || len(t.Runs) > 0) {
		p.Items = countItems(v, t)
	}
	queued, started := int64(0), int64(0)
	for _, r := range t.Runs {
		queued = earliest(queued, r.CreatedAt)
		started = earliest(started, r.StartedAt)
	}
	p.QueuedAt, p.StartedAt = moment(queued), moment(started)
	if t.State.Ended() {
		p.EndedAt = moment(t.EndedAt())
	}
	return p
}

// earliest returns the earlier of two times, where 0 is none.
func earliest(a, b int64) int64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

func countItems(v *engine.View, t *flow.Task) *api.RunCounts {
	c := &api.RunCounts{Total: max(t.Items, len(t.Runs))}
	for _, r := range t.Runs {
		switch task := v.Task(r.Task); {
		case r.State == record.RunState_RUN_STATE_SUCCEEDED:
			c.Succeeded++
		case r.State == record.RunState_RUN_STATE_FAILED:
			c.Failed++
		case r.State.Terminal():
			c.Cancelled++
		case task != nil && task.State == record.TaskState_TASK_STATE_RUNNING:
			c.Running++
		}
	}
	c.Waiting = c.Total - c.Finished() - c.Running
	return c
}

// hasTask returns an error if a workflow's run has no such task.
func hasTask(at string, tasks []*flow.Task, name string) error {
	if !slices.ContainsFunc(tasks, func(t *flow.Task) bool { return t.Name == name }) {
		names := make([]string, len(tasks))
		for i, t := range tasks {
			names[i] = t.Name
		}
		return wrongInput(at, name, "is not a task of this run: it has %v", names)
	}
	return nil
}
