package httpapi

import (
	"context"
	"errors"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// commitTimeout is how long a write may take to become durable.
const commitTimeout = 30 * time.Second

// execute performs a write and returns once it is durable, with a view that includes it. If a deploy in
// progress prevents the write, the error contains that deploy.
func (s *handlerDeps) execute(ctx context.Context, op core.Op) (core.Result, *engine.View, error) {
	if start, ok := op.(core.StartRuns); ok {
		if err := s.reviveGroups(ctx, &start); err != nil {
			return core.Result{}, nil, err
		}
		op = start
	}
	in := writeRequestOf(ctx)
	waitCtx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	result, view, err := s.Scheduler.Do(waitCtx, core.Request{
		Actor:          in.actor,
		IdempotencyKey: in.key,
		KeyOwner:       in.keyOwner,
		Digest:         in.digest,
		By:             in.by,
		Caller:         callerOf(ctx).forAdmission(),
		Op:             op,
	})
	if view == nil {
		view = s.Scheduler.View()
	}
	if err != nil {
		p := problemOf(err)
		var rejected *core.Error
		if errors.As(err, &rejected) && rejected.Deploy != 0 {
			p.Deploy = s.blockingDeploy(view, op, rejected.Deploy)
		}
		return result, nil, p
	}
	writerOf(ctx).setIndex(view)
	return result, view, nil
}

// dryRun checks whether core would admit jobs, and returns the view that the check used. A rejection is an error only
// if it is Fatal; a plan reports the others.
func (s *handlerDeps) dryRun(ctx context.Context, op core.PlanJobs) (*core.Planned, *engine.View, error) {
	waitCtx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	result, v, err := s.Scheduler.Do(waitCtx, core.Request{Caller: callerOf(ctx).forAdmission(), Op: op})
	if err != nil {
		return nil, nil, err
	}
	if rejection := result.Planned.Rejection; rejection != nil && rejection.Fatal {
		return nil, nil, rejection
	}
	writerOf(ctx).setIndex(v)
	return result.Planned, v, nil
}

// executeJobWrite performs a write whose whole result is an api.Written.
func (s *handlerDeps) executeJobWrite(ctx context.Context, op core.Op) (*opResponse[api.Written], error) {
	result, v, err := s.execute(ctx, op)
	if err != nil {
		return nil, err
	}
	var outcome api.Outcome
	switch op.(type) {
	case core.PutJob, core.ScaleJob:
		outcome = s.outcomeOf(v, result)
	}
	return replyToWrite(result, result.Created, api.Written{
		Job: result.Job, Revision: result.Revision, Deploy: result.Deploy, Created: result.Created,
		Changed: result.Changed, Runs: result.Runs, Task: result.Task, Warnings: result.Warnings, Outcome: outcome,
	}), nil
}

// executeChange performs a write whose only result is whether it changed anything.
func (s *handlerDeps) executeChange(ctx context.Context, op core.Op) (*opResponse[api.Changed], error) {
	result, _, err := s.execute(ctx, op)
	if err != nil {
		return nil, err
	}
	return reply(api.Changed{Changed: result.Changed}), nil
}

// blockingDeploy returns the deploy in progress that caused a write to be rejected.
func (s *handlerDeps) blockingDeploy(v *engine.View, op core.Op, number uint32) *api.Deploy {
	for _, job := range jobsOf(op) {
		r, d := v.Job(job), v.Deploy(job, number)
		if r != nil && d != nil && !d.State.Terminal() {
			out := s.apiDeploy(v, d, r, s.finder.FactsOf(v, r).Tasks)
			return &out
		}
	}
	return nil
}

// jobsOf returns the jobs whose deploys can block a write.
func jobsOf(op core.Op) []string {
	switch op := op.(type) {
	case core.PutJob:
		return []string{op.Job.Key()}
	case core.RollBack:
		return []string{op.Job}
	case core.Bounce:
		return []string{op.Job}
	case core.PutGroup:
		jobs := make([]string, len(op.Jobs))
		for i, job := range op.Jobs {
			jobs[i] = job.Key()
		}
		return jobs
	}
	return nil
}
