package httpapi

import (
	"context"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/rerun"
	"github.com/perigee-sched/perigee/scheduler/core/rungroup"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// rerunGroup repeats the unrepaired runs of a group. Core leaves out those that somebody else has repeated meanwhile.
func (s runHandlers) rerunGroup(
	ctx context.Context, in *JobPath, body *api.RerunGroup,
) (*opResponse[api.GroupRerun], error) {
	if body.Group == "" {
		return nil, invalidInput("body.group", nil, "is missing: name the group whose failures to repeat")
	}
	if err := checkAfterCleanup("body.after_cleanup", body.AfterCleanup); err != nil {
		return nil, err
	}
	reader := s.newRerunReader(s.Scheduler.View(), in.key())
	group, err := s.readRunGroup(ctx, reader.v, newGroupRuns(in.key(), body.Group))
	if err != nil {
		return nil, err
	}
	out := api.GroupRerun{Runs: []string{}}
	batches := []core.StartRuns{{}}
	if !isRetry(ctx, reader.v) { // or else core has the response
		if batches, err = reader.planGroupRerun(ctx, group, body, &out); err != nil {
			return nil, err
		}
	}
	continues := ""
	for i, op := range batches {
		op.Job, op.Plan, op.Repeat, op.Continues = in.key(), body.Plan, rungroup.RepeatNever, continues
		batchCtx := ctx
		if i < len(batches)-1 { // a retry has to continue unless the last batch has started
			batchCtx = withoutIdempotencyKey(ctx)
		}
		written, err := s.submitRuns(batchCtx, reader, op)
		if err != nil {
			return nil, explainPartialRerun(err, op.Runs, len(out.Runs))
		}
		out.Runs = append(out.Runs, written.Body.Runs...)
		out.Warnings = append(out.Warnings, written.Body.Warnings...)
		if len(out.Runs) > 0 {
			continues = out.Runs[0]
		}
	}
	out.Warnings = core.JoinWarnings(slices.Compact(out.Warnings))
	return reply(out), nil
}

// planGroupRerun returns the reruns of a group's unrepaired runs, in at least one batch. It adds to out what it leaves
// out, and for a plan the runs that it repeats.
func (c *rerunReader) planGroupRerun(
	ctx context.Context, group rungroup.Group, request *api.RerunGroup, out *api.GroupRerun,
) ([]core.StartRuns, error) {
	batches := []core.StartRuns{{}}
	var budget rerun.Budget
	out.Expired = group.Unsuccessful() - len(group.Unrepaired)
	for _, u := range group.Unrepaired {
		if u.OutputsLost && !request.LostOutputs {
			out.OutputsLost++
			continue
		}
		earlier, err := c.findRun(ctx, u.Id)
		if err != nil {
			return nil, err
		}
		if earlier == nil {
			out.Expired++
			continue
		}
		if isOutdated, err := c.isOutdated(ctx, earlier); err != nil {
			return nil, err
		} else if isOutdated {
			out.Superseded++
			continue
		}
		if len(batches[len(batches)-1].Runs) == api.MaxRunsPerCall || budget.IsHalfSpent() {
			batches, budget = append(batches, core.StartRuns{}), rerun.Budget{}
		}
		run := coreRunOf(api.NewRun{RerunOf: u.Id, Deploy: request.Deploy, Resources: request.Resources})
		warnings, err := c.inherit(ctx, "run "+u.Id, &run, earlier, request.AfterCleanup, &budget)
		if err != nil {
			return nil, err
		}
		last := &batches[len(batches)-1]
		last.Runs = append(last.Runs, run)
		out.Warnings = append(out.Warnings, warnings...)
		if request.Plan {
			out.Planned = append(out.Planned, u.Id)
		}
	}
	return batches, nil
}

// isOutdated reports whether a workflow's run has been continued in another group, or its interval has a later run.
func (c *rerunReader) isOutdated(ctx context.Context, w *record.Run) (bool, error) {
	if !c.isWorkflow {
		return false, nil
	}
	latest, err := c.latest(ctx, w.Id)
	if err != nil {
		return false, err
	}
	return latest.Id != w.Id || c.supersededBy(w) != "", nil
}

// explainPartialRerun adapts the error of a batch of reruns to a request that names only their group. started is how
// many runs the earlier batches have started.
func explainPartialRerun(err error, runs []core.NewRun, started int) error {
	p := problemOf(err)
	for i, field := range p.Errors {
		var n int
		var rest string
		if found, _ := fmt.Sscanf(field.Location, "body.runs[%d].%s", &n, &rest); found == 0 || n >= len(runs) {
			continue
		}
		p.Errors[i].Location = "run " + runs[n].RerunOf
		if rest != "" {
			p.Errors[i].Location += ", " + rest
		}
	}
	if started > 0 {
		p.Detail = fmt.Sprintf("%d reruns were started; the others were not: %s", started, p.Detail)
	}
	return p
}

// withoutIdempotencyKey returns the context of a write whose response core does not store.
func withoutIdempotencyKey(ctx context.Context) context.Context {
	request := *writeRequestOf(ctx)
	request.key = ""
	return context.WithValue(ctx, writeRequestKey{}, &request)
}
