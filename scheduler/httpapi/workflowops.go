package httpapi

import (
	"context"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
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
	for i, id := range b.Runs {
		again, err := s.continuing(ctx, *in, fmt.Sprintf("body.runs[%d]", i), id, b.From)
		if err != nil {
			return nil, err
		}
		op.Runs, all[i] = append(op.Runs, again.run), again.told()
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

// continuation is a run of a workflow that continues an earlier one, with the newest definition.
type continuation struct {
	run   core.NewRun
	tasks []*flow.Task // of the earlier run
}

// continuing returns the run that repeats the tasks in from of an earlier one, with everything after them; or without any, those that
// did not succeed. at is where the request names the earlier one.
func (s *common) continuing(ctx context.Context, job JobPath, at, id string, from []string) (*continuation, error) {
	w, tasks, err := s.flowReader(s.Scheduler.View(), job.key()).run(ctx, id)
	if err != nil {
		return nil, err
	}
	return continuationOf(at, w, tasks, from)
}

// continuationOf is continuing for a run that has been read.
func continuationOf(at string, w *record.Run, tasks []*flow.Task, from []string) (*continuation, error) {
	id := w.Id
	if !w.State.Terminal() {
		return nil, wrongInput(at, id, "has not ended yet: cancel it first, or wait for its end")
	}
	if tasks == nil {
		return nil, wrongInput(at, id, "is too old, since it is no longer known what its tasks did: start a new run for its interval")
	}
	for _, name := range from {
		if err := hasTask("body.from", tasks, name); err != nil {
			return nil, err
		}
	}
	kept := flow.Keep(id, tasks, from)
	if len(kept) == len(tasks) {
		return nil, wrongInput(at, id, "has succeeded, so nothing has to run again: name a task in from, or start a new run")
	}
	parameters := make(map[string]string, len(w.Given))
	for _, name := range w.Given {
		parameters[name] = w.Parameters[name]
	}
	return &continuation{core.NewRun{Parameters: parameters, Group: w.Group, RerunOf: w.Id,
		Flow: core.Flow{Instant: w.Instant, Unawaited: w.StartedAt != 0, Settled: kept}}, tasks}, nil
}

// told says which tasks run again.
func (c *continuation) told() api.Rerunning {
	out, keeps := api.Rerunning{Run: c.run.RerunOf, Tasks: []string{}}, map[string]bool{}
	for _, k := range c.run.Settled {
		keeps[k.Task] = true
	}
	for _, t := range c.tasks {
		if keeps[t.Name] {
			out.Keeps = append(out.Keeps, t.Name)
		} else {
			out.Tasks = append(out.Tasks, t.Name)
		}
	}
	return out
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
	again, err := continuationOf("path.run", w, tasks, nil)
	if err != nil {
		return nil, err
	}
	if err := hasTask("path.task", again.tasks, in.Task); err != nil {
		return nil, err
	}
	again.run.Settled = append(slices.DeleteFunc(again.run.Settled, func(k *record.Settled) bool { return k.Task == in.Task }),
		&record.Settled{Task: in.Task, State: record.RunState_RUN_STATE_SUCCEEDED, Values: flow.Values(b.Values).Text(), By: writingOf(ctx).actor})
	return s.do(ctx, core.StartRuns{Job: in.key(), Runs: []core.NewRun{again.run}})
}
