package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/rerun"
	"github.com/perigee-sched/perigee/scheduler/core/rungroup"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// runHandlers handles operations on runs.
type runHandlers struct{ *handlerDeps }

func (s runHandlers) startRuns(
	ctx context.Context, in *JobPath, start *api.StartRuns,
) (*opResponse[api.Written], error) {
	if err := checkRuns(start.Runs); err != nil {
		return nil, err
	}
	op := core.StartRuns{Job: in.key(), Runs: make([]core.NewRun, len(start.Runs)), Plan: start.Plan,
		Continues: start.Continues}
	switch {
	case start.SkipRepeated && start.Again:
		return nil, invalidInput("body.again", true, "contradicts skip_repeated: set only one of them")
	case start.SkipRepeated:
		op.Repeat = rungroup.RepeatNever
	case start.Again:
		op.Repeat = rungroup.RepeatAlways
	}
	var budget rerun.Budget
	var rerunWarnings []string
	reader := s.newRerunReader(s.Scheduler.View(), in.key())
	for i, r := range start.Runs {
		op.Runs[i] = coreRunOf(r)
		if r.RerunOf != "" {
			location := fmt.Sprintf("body.runs[%d].rerun_of", i)
			warnings, err := reader.prepare(ctx, location, &op.Runs[i], r.AfterCleanup, &budget)
			if err != nil {
				return nil, err
			}
			rerunWarnings = append(rerunWarnings, warnings...)
		}
	}
	if start.SkipRepeated {
		op.Runs = slices.DeleteFunc(op.Runs, func(run core.NewRun) bool { return run.Replaces.GetOutputsLost() })
	}
	out, err := s.submitRuns(ctx, reader, op)
	if err == nil {
		out.Body.Warnings = append(out.Body.Warnings, core.JoinWarnings(rerunWarnings)...)
	}
	return out, err
}

func coreRunOf(r api.NewRun) core.NewRun {
	return core.NewRun{
		Parameters: r.Parameters,
		Group:      r.Group,
		Priority:   r.Priority,
		Retries:    r.Retries,
		Deploy:     r.Deploy,
		RerunOf:    r.RerunOf,
		Env:        r.Env,
		Resources:  r.Resources.Or(nil),
	}
}

// submitRuns does the remaining lookups for runs, and starts them.
func (s runHandlers) submitRuns(
	ctx context.Context, reader *rerunReader, op core.StartRuns,
) (*opResponse[api.Written], error) {
	s.addRunVariables(reader.v, op)
	if v := s.Scheduler.View(); !isRetry(ctx, v) {
		if err := s.resolver.Runs(ctx, v, &op); err != nil {
			return nil, err
		}
	}
	out, err := s.executeJobWrite(ctx, op)
	if err == nil {
		out.Body.Warnings = append(out.Body.Warnings, s.taskJobWarnings(s.Scheduler.View(), op)...)
	}
	return out, err
}

// addRunVariables gives runs with resources of their own the variables of Options.RunVariables. They replace those
// that a rerun has inherited.
func (s runHandlers) addRunVariables(v *engine.View, op core.StartRuns) {
	for i := range op.Runs {
		run := &op.Runs[i]
		if s.RunVariables == nil || run.Resources == nil {
			continue
		}
		p := s.specs.Get(v.Deploy(op.Job, cmp.Or(run.Deploy, v.Job(op.Job).GetDeploy())))
		if p == nil {
			continue // core reports the error
		}
		if added := s.RunVariables(p.Spec.Labels, run.Resources); len(added) > 0 {
			env := map[string]string{}
			maps.Copy(env, run.Env)
			maps.Copy(env, added)
			run.Env = env
		}
	}
}

// taskJobWarnings describes how a run of a task job differs from one that its workflow or service starts.
func (s runHandlers) taskJobWarnings(v *engine.View, op core.StartRuns) []string {
	job := op.Job
	owner := v.Job(job).GetWorkflow()
	p := s.specs.Get(v.Deploy(owner, v.Job(owner).GetDeploy()))
	if p == nil {
		return nil
	}
	if p.Spec.Kind == api.KindService {
		var warnings []string
		for _, run := range op.Runs {
			warning := "this runs " + beforeVersion(v, job, run.Deploy) + ", and no deploy counts the result"
			if !slices.Contains(warnings, warning) {
				warnings = append(warnings, warning)
			}
		}
		return core.JoinWarnings(warnings)
	}
	var warnings []string
	if t := p.Spec.Tasks[strings.TrimPrefix(job, api.PartKey(owner, ""))]; t != nil && t.Pool != "" {
		warnings = append(warnings,
			"this run takes no slot of the pool "+t.Pool+": only runs of the workflow "+owner+" do")
	}
	if len(p.Spec.Teardowns()) > 0 {
		warnings = append(warnings, "this run is not part of a run of the workflow "+owner+
			", so no teardown follows it, and the variables PERIGEE_WORKFLOW_* are not set")
	}
	return warnings
}

// beforeVersion names the version of update.before that a deploy of its task job has. 0 stands for the newest.
func beforeVersion(v *engine.View, job string, deploy uint32) string {
	service := v.Job(job).GetWorkflow()
	if deploy == 0 || deploy == v.Job(job).GetDeploy() {
		return "the newest update.before of " + service + ", even if its deploy has failed"
	}
	for n := v.Job(service).GetLastDeploy(); v.Deploy(service, n) != nil; n-- {
		if v.Deploy(service, n).TaskDeploys[api.BeforeTask] == deploy {
			return fmt.Sprintf("the update.before of deploy %d of %s, not the newest", n, service)
		}
	}
	return "an earlier update.before of " + service + ", not the newest"
}

// checkRuns checks everything that does not depend on the spec. The core checks the parameters.
func checkRuns(runs []api.NewRun) error {
	switch {
	case len(runs) == 0:
		return invalidInput("body.runs", nil,
			"is missing or empty: name the runs to start; {} is one with all defaults")
	case len(runs) > api.MaxRunsPerCall:
		return invalidInput("body.runs", len(runs), "has %d runs: at most %d start in one call",
			len(runs), api.MaxRunsPerCall)
	}
	for i, r := range runs {
		location := fmt.Sprintf("body.runs[%d].", i)
		if p := r.Priority; p != nil && (*p < -1000 || *p > 1000) {
			return invalidInput(location+"priority", *p, "is %d: it must be from -1000 to 1000", *p)
		}
		if n := r.Retries; n != nil && (*n < 0 || *n > 1000) {
			return invalidInput(location+"retries", *n, "is %d: it must be from 0 to 1000", *n)
		}
		if err := checkAfterCleanup(location+"after_cleanup", r.AfterCleanup); err != nil {
			return err
		}
		if err := checkPlainText(location+"group", r.Group); err != nil {
			return err
		}
	}
	return nil
}

type runInput struct {
	JobPath
	ReadParams
	Run string `path:"run" maxLength:"255" doc:"ID of the run"`
}

func (s runHandlers) getRun(ctx context.Context, v *engine.View, in *runInput) (*opResponse[api.Run], error) {
	r := v.Run(in.key(), in.Run)
	if r == nil && s.History != nil {
		return historyHandlers(s).getPastRunWithActions(ctx, &pastRunInput{JobPath: in.JobPath, Run: in.Run})
	}
	if _, err := in.lookup(v); err != nil {
		return nil, err
	}
	if r == nil {
		return nil, newProblem(http.StatusNotFound, "%s has no run %s, or it is no longer kept",
			in.key(), in.Run).withKind("not-found")
	}
	out := runOf(r)
	out.State, out.Reason = s.runState(v, r)
	s.newRunActionFinder(ctx, v, r.Job).addToRun(&out, r)
	return reply(out), nil
}

type cancelRunInput struct {
	JobPath
	Run           string `path:"run" maxLength:"255" doc:"ID of the run"`
	SkipTeardowns bool   `query:"skip_teardowns" doc:"Also stop or skip the teardowns of a workflow's run"`
}

func (s runHandlers) cancelRun(ctx context.Context, in *cancelRunInput) (*opResponse[api.Written], error) {
	return s.executeJobWrite(ctx, core.CancelRun{Job: in.key(), Run: in.Run, SkipTeardowns: in.SkipTeardowns})
}

type listRunsInput struct {
	JobPath
	ReadParams
	Paging
	State string `query:"state" enum:"waiting,active,succeeded,failed,cancelled,skipped,missed" doc:"State of the runs"`
	Group string `query:"group" doc:"Build or batch that the runs belong to"`
}

func (s runHandlers) listRuns(
	ctx context.Context, v *engine.View, in *listRunsInput,
) (*opResponse[api.Page[api.Run]], error) {
	if _, err := in.lookup(v); err != nil {
		return nil, err
	}
	bytes, actions := 0, s.newRunActionFinder(ctx, v, in.key())
	out, err := pageUntil(in.Paging, func(from string, yield func(string, *record.Run) bool) {
		v.RunsDescending(in.key(), from, func(r *record.Run) bool { return yield(r.Id, r) })
	}, func(r *record.Run) (api.Run, bool) {
		state, reason := s.runState(v, r)
		if in.State != "" && in.State != state || in.Group != "" && in.Group != r.Group {
			return api.Run{}, false
		}
		r = v.Resolve(r)
		bytes += proto.Size(r)
		run := runOf(r)
		run.State, run.Reason = state, reason
		actions.addToRow(&run, r)
		return run, true
	}, func() bool { return bytes >= maxPageBytes })
	if err == nil {
		linkHistory(s.handlerDeps, out, "runs", in.key())
	}
	return out, err
}
