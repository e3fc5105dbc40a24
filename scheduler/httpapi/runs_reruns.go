package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/rerun"
	"github.com/perigee-sched/perigee/scheduler/core/rungroup"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// rerunReader reads what the reruns of one request inherit.
type rerunReader struct {
	*chainReader
	isWorkflow bool

	// The reruns in history, of a job that is no workflow. Core knows those in the live state.
	past      rungroup.Reruns
	pastSince map[string]int64 // by group: past has the reruns that ended from then on
}

func (s *handlerDeps) newRerunReader(v *engine.View, job string) *rerunReader {
	p := s.specs.Get(v.Deploy(job, v.Job(job).GetDeploy()))
	return &rerunReader{chainReader: s.newChainReader(v, job), isWorkflow: p != nil && p.Spec.Kind == api.KindWorkflow,
		past: rungroup.Reruns{}, pastSince: map[string]int64{}}
}

// findRun returns a run from the live state or from history, or nil.
func (c *rerunReader) findRun(ctx context.Context, id string) (*record.Run, error) {
	if r := c.v.Run(c.job, id); r != nil || c.History == nil {
		return r, nil
	}
	r, err := c.History.FindRun(ctx, c.job, id)
	if err != nil {
		return nil, historyProblem(err)
	}
	return r, nil
}

// prepare loads the earlier run of a requested rerun, and fills in the inherited fields. With other inputs, the result
// is a new run. location is the request field that names the earlier run.
func (c *rerunReader) prepare(
	ctx context.Context, location string, run *core.NewRun, afterCleanup api.AfterCleanup, budget *rerun.Budget,
) (warnings []string, err error) {
	id := run.RerunOf
	earlier, err := c.findRun(ctx, id)
	if err != nil {
		return nil, err
	}
	if earlier == nil {
		return nil, invalidInput(location, id, "is not a run of %s, or it is no longer kept", c.job)
	}
	changed := rerun.ChangedInput(run, earlier, c.declaredParameters(run.Deploy))
	if changed == "" {
		if warnings, err = c.inherit(ctx, location, run, earlier, afterCleanup, budget); err != nil {
			return nil, err
		}
		return warnings, c.followPastReruns(ctx, run)
	}
	group := run.Group
	if err := rerun.Inherit(run, earlier, c.isKept); err != nil {
		return nil, invalidInput(location, id, "%v", err)
	}
	rerun.KeepDefaults(run, c.declaredParameters(run.Deploy))
	if err := rerun.Detach(run, group); err != nil {
		return nil, invalidInput(location, id, "%v", err)
	}
	if err := budget.Add(*run, 0); err != nil {
		return nil, invalidInput(location, id, "%v", err)
	}
	warning := fmt.Sprintf("this is a new run, since its %s differs: the result of run %s stands", changed, id)
	return []string{warning}, nil
}

// inherit fills in what a rerun inherits from the earlier run.
func (c *rerunReader) inherit(
	ctx context.Context, location string, run *core.NewRun, earlier *record.Run, afterCleanup api.AfterCleanup,
	budget *rerun.Budget,
) (warnings []string, err error) {
	id, tasks := run.RerunOf, 0
	if c.isWorkflow {
		if earlier, err = c.latest(ctx, id); err != nil {
			return nil, err
		}
	}
	if err := rerun.Inherit(run, earlier, c.isKept); err != nil {
		return nil, rerunProblem(location, id, earlier, err)
	}
	if c.isWorkflow {
		request, err := c.loadRerun(ctx, earlier, run.Deploy)
		if err != nil {
			return nil, err
		}
		request.Parameters, request.AfterCleanup = run.Parameters, afterCleanup
		continued, preview, err := request.Plan()
		if err != nil {
			return nil, rerunProblem(location, id, earlier, err)
		}
		run.RerunOf, run.Flow, tasks = earlier.Id, continued.Flow, len(request.Tasks)
		warnings = preview.Warnings
		if run.Group != earlier.Group {
			run.MaxParallel = 0 // the rerun is no longer in the backfill
		}
	} else {
		rerun.KeepDefaults(run, c.declaredParameters(run.Deploy))
	}
	if err := budget.Add(*run, tasks); err != nil {
		return nil, invalidInput(location, id, "%v", err)
	}
	return warnings, nil
}

func (c *rerunReader) isKept(deploy uint32) bool { return c.v.Deploy(c.job, deploy) != nil }

// declaredParameters returns the parameters of a deploy; 0 means the newest.
func (c *rerunReader) declaredParameters(deploy uint32) map[string]api.Parameter {
	if p := c.specs.Get(c.v.Deploy(c.job, cmp.Or(deploy, c.v.Job(c.job).GetDeploy()))); p != nil {
		return p.Spec.Parameters
	}
	return nil
}

// followPastReruns tells core the last of the earlier run's reruns that history has.
func (c *rerunReader) followPastReruns(ctx context.Context, run *core.NewRun) error {
	earlier := run.Replaces
	isLive := c.v.Run(c.job, earlier.Id) != nil // then so are its reruns, which end later
	if c.isWorkflow || isLive {
		return nil
	}
	if since, ok := c.pastSince[earlier.Group]; !ok || earlier.EndedAt < since {
		filter := api.HistoryFilter{Job: c.job, Group: earlier.Group, From: time.UnixMilli(earlier.EndedAt),
			Limit: 1000}
		if ok || earlier.Group != "" { // the request may name many older runs
			filter.From = time.UnixMilli(0)
		}
		for more := true; more; more = filter.Cursor != "" {
			past, next, err := c.History.Runs(ctx, filter)
			if err != nil {
				return historyProblem(err)
			}
			for _, r := range past {
				c.past.Add(r)
			}
			filter.Cursor = next
		}
		c.pastSince[earlier.Group] = filter.From.UnixMilli()
	}
	run.Replaces = c.past.Last(earlier)
	return nil
}
