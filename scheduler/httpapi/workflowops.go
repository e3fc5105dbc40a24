package httpapi

import (
	"context"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/rerun"
)

func (s workflowHandlers) backfill(ctx context.Context, in *JobPath, b *api.Backfill) (*answer[api.Backfilled], error) {
	switch {
	case b.From.IsZero():
		return nil, wrongInput("body.from", nil, "is missing: when the first interval starts, such as 2026-01-01T00:00:00Z")
	case !b.To.After(b.From):
		return nil, wrongInput("body.to", b.To, "must be after from: when the last interval ends")
	case b.Limit < 0 || b.Limit > api.MaxItems:
		return nil, wrongInput("body.limit", b.Limit, "is %d: it must be from 1 to %d", b.Limit, api.MaxItems)
	}
	result, v, err := s.execute(ctx, core.Backfill{Job: in.key(), From: b.From.Unix(), To: b.To.Unix(), Abreast: b.Limit, Again: b.Again, Plan: b.Plan})
	if err != nil {
		return nil, err
	}
	out := api.Backfilled{Group: result.Group, Runs: result.Runs, Intervals: make([]api.RunInterval, len(result.Instants))}
	if r := v.Job(in.key()); r != nil {
		if p := s.specs.Of(v.Deploy(r.Key, r.Deploy)); p != nil && p.Schedule != nil {
			for i, at := range result.Instants {
				out.Intervals[i] = interval(core.Before(p.Schedule, at), at)
			}
		}
	}
	return reply(out), nil
}

// rerun repeats runs that have ended, as far as their tasks did not succeed.
func (s workflowHandlers) rerun(ctx context.Context, in *JobPath, b *api.Rerun) (*answer[api.Page[api.Rerunning]], error) {
	if n := len(b.Runs); n == 0 || n > api.MaxRunsPerCall {
		return nil, wrongInput("body.runs", n, "has %d runs: name 1 to %d", n, api.MaxRunsPerCall)
	}
	op, all := core.StartRuns{Job: in.key()}, make([]api.Rerunning, len(b.Runs))
	reader, seen := s.flowReader(s.Scheduler.View(), in.key()), map[string]bool{}
	var budget rerun.Budget
	for i, id := range b.Runs {
		at := fmt.Sprintf("body.runs[%d]", i)
		if seen[id] {
			return nil, wrongInput(at, id, "is named twice: name each run once")
		}
		seen[id] = true
		run, tasks, err := s.rerunOf(ctx, reader, at, id, b.From)
		if err != nil {
			return nil, err
		}
		if err := budget.Add(run, len(tasks)); err != nil {
			return nil, wrongInput(at, id, "%v", err)
		}
		op.Runs, all[i] = append(op.Runs, run), rerun.Describe(run, tasks)
	}
	if b.Plan {
		return whole(all), nil
	}
	result, _, err := s.execute(ctx, op)
	if err != nil {
		return nil, err
	}
	for i, id := range result.Runs {
		all[i].New = id
	}
	return whole(all), nil
}

// rerunOf reads a run of a workflow, and returns its rerun and its tasks. at is where the request names the run.
func (s *common) rerunOf(ctx context.Context, reader *flowReader, at, id string, from []string) (core.NewRun, []*flow.Task, error) {
	if err := ctx.Err(); err != nil {
		return core.NewRun{}, nil, err
	}
	w, tasks, err := reader.run(ctx, id)
	if err != nil {
		return core.NewRun{}, nil, err
	}
	for _, name := range from {
		if err := hasTask("body.from", tasks, name); err != nil && tasks != nil {
			return core.NewRun{}, nil, err
		}
	}
	run, err := rerun.Workflow(w, tasks, from)
	if err != nil {
		return run, nil, wrongInput(at, id, "%v", err)
	}
	return run, tasks, nil
}

type succeedInput struct {
	JobPath
	Run  string `path:"run" maxLength:"255" doc:"ID of the workflow's run"`
	Task string `path:"task" maxLength:"63" doc:"Name of the task"`
}

// succeed marks a task as succeeded. If its run has ended, another one continues from there.
func (s workflowHandlers) succeed(ctx context.Context, in *succeedInput, b *api.TaskValues) (*answer[api.Written], error) {
	if n := len(flow.Values(b.Values).Text()); n > api.MaxValues {
		return nil, wrongInput("body.values", n, "are %d bytes as JSON: at most %d are allowed", n, api.MaxValues)
	}
	if w := s.Scheduler.View().Run(in.key(), in.Run); w != nil && !w.State.Terminal() {
		return s.do(ctx, core.SettleTask{Job: in.key(), Run: in.Run, Task: in.Task, Values: b.Values})
	}
	w, tasks, err := s.flowReader(s.Scheduler.View(), in.key()).run(ctx, in.Run)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(tasks, func(t *flow.Task) bool { return t.Name == in.Task && t.State == flow.Succeeded }) {
		return reply(api.Written{Job: in.key(), Runs: []string{in.Run}}), nil // as for a run that has not ended
	}
	run, err := rerun.Workflow(w, tasks, nil)
	if err != nil {
		return nil, wrongInput("path.run", in.Run, "%v", err)
	}
	if err := hasTask("path.task", tasks, in.Task); err != nil {
		return nil, err
	}
	rerun.Mark(&run, in.Task, b.Values, writingOf(ctx).actor)
	return s.do(ctx, core.StartRuns{Job: in.key(), Runs: []core.NewRun{run}})
}
