package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/rerun"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func (s workflowHandlers) backfill(
	ctx context.Context, in *JobPath, b *api.Backfill,
) (*opResponse[api.Backfilled], error) {
	switch {
	case b.From.IsZero():
		return nil, invalidInput("body.from", nil,
			"is missing: when the first interval starts, such as 2026-01-01T00:00:00Z")
	case !b.To.After(b.From):
		return nil, invalidInput("body.to", b.To, "must be after from: the range includes from, but not to")
	case b.Limit < 0 || b.Limit > api.MaxItems:
		return nil, invalidInput("body.limit", b.Limit, "is %d: it must be from 1 to %d", b.Limit, api.MaxItems)
	}
	result, v, err := s.execute(ctx,
		core.Backfill{Job: in.key(), From: b.From.Unix(), To: b.To.Unix(), MaxParallel: b.Limit,
			IncludeSucceeded: b.Again, Split: b.Split, Plan: b.Plan, SkipUpstreamWait: b.IgnoreAfter})
	if err != nil {
		return nil, err
	}
	out := api.Backfilled{Group: result.Group, Runs: result.Runs,
		Intervals: make([]api.RunInterval, len(result.Instants)),
		Complete:  result.Complete, Unfinished: result.Unfinished, Warnings: result.Warnings}
	if timeline := s.timelineOf(v, v.Job(in.key())); timeline != nil {
		if b.Split { // a plan has not recorded it
			for _, loss := range timeline.Losses(b.From.Unix(), b.To.Unix()) {
				timeline = timeline.Split(loss, nil)
			}
		}
		for i, end := range result.Instants {
			start := timeline.Before(end)
			out.Intervals[i] = runInterval(start, end, timeline.Zone(start))
		}
	}
	return reply(out), nil
}

// rerun starts new runs that repeat the unsuccessful tasks of ended runs.
func (s workflowHandlers) rerun(
	ctx context.Context, in *JobPath, b *api.Rerun,
) (*opResponse[api.Page[api.Rerunning]], error) {
	if n := len(b.Runs); n == 0 || n > api.MaxRunsPerCall {
		return nil, invalidInput("body.runs", n, "has %d runs: name 1 to %d", n, api.MaxRunsPerCall)
	}
	if err := checkAfterCleanup("body.after_cleanup", b.AfterCleanup); err != nil {
		return nil, err
	}
	op, all := core.StartRuns{Job: in.key()}, make([]api.Rerunning, len(b.Runs))
	reader, seen := s.newChainReader(s.Scheduler.View(), in.key()), map[string]bool{}
	if err := s.checkWorkflow(reader.v, *in); err != nil {
		return nil, err
	}
	slices.Sort(b.From)
	b.From = slices.Compact(b.From)
	var budget rerun.Budget
	for i, id := range b.Runs {
		location := fmt.Sprintf("body.runs[%d]", i)
		run, preview, err := planRerun(ctx, reader, location, id, b)
		if err != nil {
			return nil, err
		}
		if seen[run.RerunOf] {
			return nil, invalidInput(location, id, "is named twice, or together with its rerun: name each run once")
		}
		if err := budget.Add(run, len(preview.Tasks)+len(preview.Keeps)+len(preview.Skips)); err != nil {
			return nil, invalidInput(location, id, "%v", err)
		}
		seen[run.RerunOf], run.SkipUpstreamWait = true, run.SkipUpstreamWait || b.IgnoreAfter
		op.Runs, all[i] = append(op.Runs, run), preview
	}
	if b.Plan {
		return singlePage(all), nil
	}
	rerun.ShareQueue(op.Runs)
	result, _, err := s.execute(ctx, op)
	if err != nil {
		return nil, err
	}
	for i, id := range result.Runs {
		all[i].New = id
	}
	return singlePage(all), nil
}

// planRerun returns the rerun of a workflow run, and a preview of it. location is the request field that names the run.
func planRerun(
	ctx context.Context, reader *chainReader, location, id string, b *api.Rerun,
) (run core.NewRun, preview api.Rerunning, err error) {
	w, err := reader.latest(ctx, id)
	if err != nil {
		return run, preview, err
	}
	request, err := reader.loadRerun(ctx, w, 0)
	if err != nil {
		return run, preview, err
	}
	for _, name := range b.From {
		if _, err := findTask("body.from", request.Graph, name); err != nil {
			return run, preview, err
		}
	}
	request.From, request.AfterCleanup = b.From, b.AfterCleanup
	if run, preview, err = request.Plan(); err != nil {
		return run, preview, rerunProblem(location, id, w, err)
	}
	preview.Interval = intervalOf(w)
	return run, preview, nil
}

type succeedInput struct {
	JobPath
	Run  string `path:"run" maxLength:"255" doc:"ID of the workflow's run"`
	Task string `path:"task" maxLength:"63" doc:"Name of the task"`
}

// succeed marks a task as succeeded. If its run has ended, another one continues from there.
func (s workflowHandlers) succeed(
	ctx context.Context, in *succeedInput, b *api.TaskValues,
) (*opResponse[api.Written], error) {
	if n := len(flow.Values(b.Values).Text()); n > api.MaxValues {
		return nil, invalidInput("body.values", n, "are %d bytes as JSON: at most %d are allowed", n, api.MaxValues)
	}
	if err := checkAfterCleanup("body.after_cleanup", b.AfterCleanup); err != nil {
		return nil, err
	}
	switch run, err := s.strandedTeardown(ctx, in); {
	case err != nil:
		return nil, err
	case run != "" && b.Plan:
		return reply(api.Written{Job: in.key()}), nil
	case run != "":
		return s.executeJobWrite(ctx, core.MarkTask{Job: in.key(), Run: run, Task: in.Task, Values: b.Values})
	}
	var tried *record.Run
	var failure error
	for {
		reader := s.newChainReader(s.Scheduler.View(), in.key())
		w, err := reader.latest(ctx, in.Run)
		if err != nil {
			return nil, err
		}
		if err := s.checkWorkflow(reader.v, in.JobPath); err != nil {
			return nil, err
		}
		// Retry only if the run has ended in the meantime, or another request has continued it.
		if tried != nil && tried.Id == w.Id && tried.State.Terminal() == w.State.Terminal() {
			return nil, failure
		}
		out, err := s.mark(ctx, reader, w, in, b)
		if err == nil {
			return out, nil
		}
		tried, failure = w, err
	}
}

// strandedTeardown returns the run in which the requested task failed as a teardown, if no rerun can record its mark;
// see rerun.Workflow.CanMarkTeardown. The mark then only resolves the problem.
func (s workflowHandlers) strandedTeardown(ctx context.Context, in *succeedInput) (run string, err error) {
	reader := s.newChainReader(s.Scheduler.View(), in.key())
	job := reader.v.Job(in.key())
	for _, t := range job.GetResults().GetFailedTeardowns() {
		if t.Task == in.Task && (t.Run == in.Run || t.FirstRun == in.Run) {
			run = t.Run
		}
	}
	if run == "" || job.Removing {
		return run, nil
	}
	var request rerun.Workflow
	w, err := reader.latest(ctx, run)
	if err == nil {
		request, err = reader.loadRerun(ctx, w, 0)
	}
	var p *problem
	isExpired := errors.As(err, &p) && p.Status == http.StatusNotFound
	if isExpired || err == nil && !request.CanMarkTeardown(in.Task) {
		return run, nil
	}
	return "", err
}

// mark makes one attempt to mark a task as succeeded: in place if w is still running, and otherwise by starting a
// rerun.
func (s workflowHandlers) mark(
	ctx context.Context, reader *chainReader, w *record.Run, in *succeedInput, b *api.TaskValues,
) (*opResponse[api.Written], error) {
	values := flow.Values(b.Values)
	if !w.State.Terminal() && b.Plan {
		return planMark(ctx, reader, w, in.Task, values)
	}
	if !w.State.Terminal() || isRetry(ctx, reader.v) {
		return s.executeJobWrite(ctx, core.MarkTask{Job: w.Job, Run: w.Id, Task: in.Task, Values: values})
	}
	request, err := reader.loadRerun(ctx, w, 0)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(request.Tasks,
		func(t *flow.Task) bool { return t.Name == in.Task && t.State == flow.Succeeded }) {
		// As for a run that has not ended.
		return reply(api.Written{Job: w.Job, Runs: []string{w.Id}, Warnings: flow.IgnoredValues(in.Task, values)}), nil
	}
	n, err := findTask("path.task", request.Graph, in.Task)
	if err != nil {
		return nil, err
	}
	request.Mark, err = flow.NewMark(n, values, writeRequestOf(ctx).actor)
	if err != nil {
		return nil, invalidInput("body.values", nil, "%v", err)
	}
	request.AfterCleanup = b.AfterCleanup
	run, preview, err := request.Plan()
	if err != nil {
		return nil, rerunProblem("path.run", in.Run, w, err)
	}
	out, err := s.executeJobWrite(ctx, core.StartRuns{Job: w.Job, Runs: []core.NewRun{run}, Plan: b.Plan})
	if err == nil {
		out.Body.Warnings = slices.Concat(out.Body.Warnings, preview.Warnings, flow.MarkWarnings(n, values))
	}
	return out, err
}

// planMark returns the refusal or the warnings of a mark in an unfinished run.
func planMark(
	ctx context.Context, reader *chainReader, w *record.Run, task string, values flow.Values,
) (*opResponse[api.Written], error) {
	if err := flow.CheckMarks(w); err != nil {
		return nil, newProblem(http.StatusConflict, "%v", err)
	}
	tasks, err := reader.tasks(ctx, w)
	if err != nil {
		return nil, err
	}
	byName := tasksByName(tasks)
	t := byName[task]
	switch {
	case t == nil:
		return nil, newProblem(http.StatusNotFound, "run %s of %s has no task %s", w.Id, w.Job, task).
			withKind("not-found")
	case t.State == flow.Succeeded || t.IsMarkedOrKept():
		return reply(api.Written{Job: w.Job, Warnings: flow.IgnoredValues(task, values)}), nil
	}
	statusOf := func(n *flow.Node) flow.TaskStatus { return byName[n.Name].Status() }
	if err := flow.CheckMark(w, t.Node, statusOf); err != nil {
		return nil, newProblem(http.StatusConflict, "%v", err)
	}
	if _, err := flow.NewMark(t.Node, values, writeRequestOf(ctx).actor); err != nil {
		return nil, invalidInput("body.values", nil, "%v", err)
	}
	return reply(api.Written{Job: w.Job, Warnings: flow.MarkWarnings(t.Node, values)}), nil
}
