package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

// writeDeploy executes a write of a deploy. A repeated request returns the same deploy in its current
// state.
func (s deployHandlers) writeDeploy(ctx context.Context, op core.Op) (*opResponse[api.WrittenDeploy], error) {
	result, v, err := s.execute(ctx, op)
	if err != nil {
		return nil, err
	}
	out := replyToWrite(result, result.Began, api.WrittenDeploy{
		Deploy:  api.Deploy{Job: result.Job, Number: result.Deploy}, // in case it is gone by now
		Changed: result.Changed, Created: result.Created, Revision: result.Revision, Warnings: result.Warnings,
		Outcome: s.outcomeOf(v, result),
	})
	if r, d := v.Job(result.Job), v.Deploy(result.Job, result.Deploy); r != nil && d != nil {
		out.Body.Deploy = s.apiDeploy(v, d, r, s.finder.FactsOf(v, r).Tasks)
	}
	_, isSpec := op.(core.PutJob)
	if isSpec && !result.Began {
		out.Body.Scaling = scalingOf(v.Job(result.Job))
	}
	if scaling := out.Body.Scaling; scaling != nil && scaling.State == api.DeploySucceeded && scaling.Reason != "" {
		out.Body.Warnings = append(slices.Clip(out.Body.Warnings), scaling.Reason)
	}
	if out.Body.Scaling != nil || (!result.Began && out.Body.State == api.DeployFailed) {
		out.Body.Failures = s.deployFailures(v, result.Job)
	}
	if result.Repeated {
		replayOf(ctx, v).correctDeploy(&out.Body, op, result.Began)
	}
	return out, nil
}

func notesOf(n api.DeployNotes) core.Notes {
	return core.Notes{Author: n.Author, Message: n.Message, Links: n.Links}
}

type startDeployInput struct{ JobChange }

// read implements bodyReader: the path has the name of the spec's job.
func (in *startDeployInput) read(ctx context.Context, body []byte) (*api.DeployRequest, error) {
	return parseDeployRequest(ctx, in.key(), body)
}

func (s deployHandlers) startDeploy(
	ctx context.Context, in *startDeployInput, body *api.DeployRequest,
) (*opResponse[api.WrittenDeploy], error) {
	pools, err := s.permittedPools(ctx, body.Pools)
	if err != nil {
		return nil, err
	}
	job, warnings, err := s.resolveJob(ctx, body.Spec, admit.Deploy, pools)
	if err != nil {
		return nil, inSpec(err)
	}
	out, err := s.writeDeploy(ctx, core.PutJob{
		Job: job, IfMatch: in.revision, Notes: notesOf(body.DeployNotes), Supersede: body.Replace, Resume: body.Resume,
		DeployPools: pools, BasedOn: body.BasedOn, Unchecked: body.Unchecked,
		Variables: storedVariables(body.Variables), Fleet: body.Fleet,
	})
	if err == nil && out.Body.Changed {
		out.Body.Warnings = core.JoinWarnings(out.Body.Warnings, warnings)
	}
	return out, inSpec(err)
}

func (s deployHandlers) rollBack(
	ctx context.Context, in *JobChange, body *api.RollbackRequest,
) (_ *opResponse[api.WrittenDeploy], err error) {
	op := core.RollBack{
		Job: in.key(), To: body.To, IfMatch: in.revision, Notes: notesOf(body.DeployNotes), Supersede: body.Replace,
		BasedOn: body.BasedOn, Unchecked: body.Unchecked,
	}
	var warnings []string
	if v := s.Scheduler.View(); !isRetry(ctx, v) {
		if warnings, err = s.resolver.Rollback(ctx, v, &op); err != nil {
			return nil, err
		}
	}
	out, err := s.writeDeploy(ctx, op)
	if err == nil && out.Body.Changed {
		out.Body.Warnings = core.JoinWarnings(warnings, out.Body.Warnings)
	}
	return out, err
}

func (s deployHandlers) bounce(
	ctx context.Context, in *JobChange, body *api.BounceRequest,
) (*opResponse[api.WrittenDeploy], error) {
	return s.writeDeploy(ctx, core.Bounce{
		Job: in.key(), Incremental: body.Incremental, IfMatch: in.revision, Notes: notesOf(body.DeployNotes),
		Unchecked: body.Unchecked,
	})
}

type restartInput struct {
	JobPath
	Instance string `path:"instance" maxLength:"10" doc:"Number of the instance, from 0"`
}

func (s deployHandlers) restartInstance(
	ctx context.Context, in *restartInput, body *api.ProceedRequest,
) (*opResponse[api.Written], error) {
	n, err := strconv.ParseUint(in.Instance, 10, 32)
	if err != nil {
		return nil, invalidInput("path.instance", in.Instance, "is not an instance: they are numbered from 0")
	}
	return s.executeJobWrite(ctx, core.RestartInstance{
		Job: in.key(), Instance: uint32(n), Reason: body.Reason, Unchecked: body.Unchecked,
	})
}

// steer returns the handler of an action on a deploy.
func (s deployHandlers) steer(
	action core.Steer,
) func(context.Context, *DeployPath, *api.SteerRequest) (*opResponse[api.WrittenDeploy], error) {
	return func(ctx context.Context, in *DeployPath, body *api.SteerRequest) (*opResponse[api.WrittenDeploy], error) {
		number, err := in.number()
		if err != nil {
			return nil, err
		}
		return s.writeDeploy(ctx, core.SteerDeploy{Job: in.key(), Number: number, Action: action, Reason: body.Reason})
	}
}

func (s deployHandlers) resume(
	ctx context.Context, in *DeployPath, body *api.ProceedRequest,
) (*opResponse[api.WrittenDeploy], error) {
	number, err := in.number()
	if err != nil {
		return nil, err
	}
	return s.writeDeploy(ctx, core.SteerDeploy{
		Job: in.key(), Number: number, Action: core.SteerResume, Reason: body.Reason, Unchecked: body.Unchecked,
	})
}

func (s deployHandlers) promote(
	ctx context.Context, in *DeployPath, body *api.PromoteRequest,
) (*opResponse[api.WrittenDeploy], error) {
	number, err := in.number()
	if err != nil {
		return nil, err
	}
	return s.writeDeploy(ctx, core.SteerDeploy{
		Job: in.key(), Number: number, Action: core.SteerPromote, Full: body.Full, Step: body.Step,
	})
}

// redeploy deploys a job's stored spec like a submitted one, with the tags of its images resolved again.
func (s deployHandlers) redeploy(
	ctx context.Context, in *JobChange, body *api.RedeployRequest,
) (*opResponse[api.WrittenDeploy], error) {
	v, err := s.view(ctx, ReadParams{})
	if err != nil {
		return nil, err
	}
	r, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	if r.Workflow != "" {
		return nil, newProblem(http.StatusConflict, "%s is part of %s: redeploy that", r.Key, r.Workflow)
	}
	number := r.Deploy
	if v.Deploy(r.Key, r.LastDeploy).GetState() == record.DeployState_DEPLOY_STATE_IN_PROGRESS {
		number = r.LastDeploy // which may still await update.before
	}
	spec, err := api.ParseSpec(v.Deploy(r.Key, number).GetSpec())
	if err != nil {
		return nil, newProblem(http.StatusConflict,
			"the spec of deploy %d cannot be read: deploy the job's file", number)
	}
	resolve.Unpin(spec)
	job, warnings, err := s.resolveJob(ctx, spec, admit.Deploy, nil)
	if err != nil {
		return nil, err
	}
	out, err := s.writeDeploy(ctx, core.PutJob{
		Job: job, RedeployOf: number, IfMatch: in.revision, Notes: notesOf(body.DeployNotes), Supersede: body.Replace,
		BasedOn: cmp.Or(body.BasedOn, new(v.IntentRevision(r.Key))), Unchecked: body.Unchecked,
	})
	if err != nil {
		return nil, err
	}
	if !out.Body.Changed { // the same source may be back, or still be gone
		warnings = s.sourceWarnings(ctx, r.Key)
	}
	out.Body.Warnings = core.JoinWarnings(out.Body.Warnings, warnings)
	return out, nil
}
