package httpapi

import (
	"cmp"
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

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
	out, err := s.writeRedeploy(ctx, core.PutJob{
		Job: job, RedeployOf: number, IfMatch: in.revision, Notes: notesOf(body.DeployNotes), Supersede: body.Replace,
		BasedOn: cmp.Or(body.BasedOn, new(v.IntentRevision(r.Key))),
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
