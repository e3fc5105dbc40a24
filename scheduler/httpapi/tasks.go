package httpapi

import (
	"context"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// taskHandlers handles operations on tasks.
type taskHandlers struct{ *handlerDeps }

// TaskFilter holds the parameters of lists of tasks.
type TaskFilter struct {
	State string `query:"state" enum:"pending,launching,staging,starting,running,killing,unreachable,finished,failed,killed,lost" doc:"State of the tasks, including those that have ended"`
	Agent string `query:"agent" doc:"ID of the agent that runs the tasks"`
	Host  string `query:"host" doc:"Host name of the agent that runs the tasks"`
	Ended bool   `query:"ended" doc:"Include finished tasks that are still in the live state"`
}

func (f *TaskFilter) matches(t *record.Task) bool {
	if f.State != "" {
		if f.State != enumName(taskStates, int32(t.State)) {
			return false
		}
	} else if t.State.Terminal() && !f.Ended {
		return false
	}
	return (f.Agent == "" || f.Agent == t.Agent) && (f.Host == "" || f.Host == t.Host)
}

type listJobTasksInput struct {
	JobPath
	ReadParams
	Paging
	TaskFilter
}

func (s taskHandlers) listJobTasks(
	ctx context.Context, v *engine.View, in *listJobTasksInput,
) (*opResponse[api.Page[api.Task]], error) {
	if _, err := in.lookup(v); err != nil {
		return nil, err
	}
	return s.pageOfTasks(ctx, v, in.Paging, in.matches, func(from string, yield func(*record.Task) bool) {
		v.JobTasks(in.key(), from, yield)
	})
}

type listTasksInput struct {
	ReadParams
	Paging
	TaskFilter
	Job   string `query:"job" doc:"Pattern of jobs: web/prod/*"`
	Team  string `query:"team" doc:"Team that owns the job"`
	Stage string `query:"stage" doc:"Stage of the job"`
}

func (s taskHandlers) listTasks(
	ctx context.Context, v *engine.View, in *listTasksInput,
) (*opResponse[api.Page[api.Task]], error) {
	job, err := jobGlob(in.Job)
	if err != nil {
		return nil, err
	}
	tasks, sees := v.Tasks, callerOf(ctx).sees
	if in.Agent != "" {
		tasks = func(from string, yield func(*record.Task) bool) { v.AgentTasks(in.Agent, from, yield) }
	}
	return s.pageOfTasks(ctx, v, in.Paging, func(t *record.Task) bool {
		if !in.matches(t) { // rejects most tasks if a host is given
			return false
		}
		team, stage, _ := api.JobKey(t.Job).Split()
		return (in.Team == "" || in.Team == team) && (in.Stage == "" || in.Stage == stage) && job(t.Job) && sees(t.Job)
	}, tasks)
}

// pageOfTasks returns a page of the matching tasks.
func (s taskHandlers) pageOfTasks(
	ctx context.Context, v *engine.View, in Paging, matches func(*record.Task) bool,
	tasks func(from string, yield func(*record.Task) bool),
) (*opResponse[api.Page[api.Task]], error) {
	return page(in, func(from string, yield func(string, *record.Task) bool) {
		tasks(from, func(t *record.Task) bool { return yield(t.Id, t) })
	}, func(t *record.Task) (out api.Task, matched bool) {
		if matches(t) {
			return s.apiTask(ctx, v, t), true
		}
		return out, false
	})
}

type taskInput struct {
	TaskPath
	ReadParams
}

func (s taskHandlers) getTask(ctx context.Context, v *engine.View, in *taskInput) (*opResponse[api.Task], error) {
	r, err := in.lookup(v)
	if err != nil && s.History != nil {
		return s.pastTask(ctx, in.TaskPath)
	}
	if err != nil {
		return nil, err
	}
	if !callerOf(ctx).sees(r.Job) {
		return nil, in.notFound()
	}
	t := s.apiTask(ctx, v, r)
	t.Timeline, t.Startup = timeline(callerOf(ctx), r), startupOf(r, time.Now())
	t.Diagnosis = taskDiagnosis(callerOf(ctx), r)
	t.Actions = s.newActionFinder(ctx, v).ofTask(r)
	return reply(t), nil
}

const maxKillGrace = 24 * time.Hour

type killTaskInput struct {
	TaskPath
	Reason string `query:"reason" maxLength:"1024" doc:"Reason, for people; it is kept with the task"`
	Grace  string `query:"grace" maxLength:"32" doc:"Skip stop.drain, and leave the task at most this long to exit, even if it is already stopping: 0s to 24h"`
}

func (s taskHandlers) killTask(ctx context.Context, in *killTaskInput) (*opResponse[api.Written], error) {
	op := core.KillTask{Task: in.Task, Reason: in.Reason}
	if in.Grace != "" {
		grace, err := parseDuration("query.grace", in.Grace, maxKillGrace)
		if err != nil {
			return nil, err
		}
		op.Grace = new(grace.Milliseconds())
	}
	return s.executeJobWrite(ctx, op)
}
