package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func (s deployHandlers) rollBack(ctx context.Context, in *JobChange, body *api.RollbackRequest) (*answer[api.WrittenDeploy], error) {
	op := core.RollBack{Job: in.key(), To: body.To, IfMatch: in.revision, Notes: notesOf(body.DeployNotes), Supersede: body.Replace}
	warnings, err := s.readyToReturn(ctx, &op, body.Unchecked)
	if err != nil {
		return nil, err
	}
	out, err := s.writeDeploy(ctx, op)
	if err == nil && out.Body.Changed {
		out.Body.Warnings = append(warnings, out.Body.Warnings...)
	}
	return out, err
}

// readyToReturn checks that the artifacts and images of the deploy that a rollback returns to still
// exist, and pins the rollback to that deploy. It skips the check if the same request was answered before,
// or if the deploy's instances are still running and need neither. It returns warnings for artifacts that
// it could not check, and 409 if anything is gone.
func (s deployHandlers) readyToReturn(ctx context.Context, op *core.RollBack, unchecked bool) (warnings []string, err error) {
	v := s.Scheduler.View()
	if unchecked || answered(ctx, v) {
		return nil, nil
	}
	to := destination(v, op)
	if to == nil {
		return nil, nil // the core reports the error
	}
	spec := s.specs.Of(to)
	if spec == nil {
		return []string{fmt.Sprintf("the spec of deploy %d was written by a newer version: its artifacts and image were not looked for", to.Number)}, nil
	}
	op.To = to.Number
	if roll := v.Rollout(op.Job); roll != nil && roll.Phase == record.RolloutPhase_ROLLOUT_PHASE_KEEPING && roll.Back == to.Number {
		return nil, nil // its instances are still running
	}
	problems, warnings := s.gone(ctx, v, &spec.Spec, to.Number)
	if len(problems) == 0 {
		return warnings, nil
	}
	p := newProblem(http.StatusConflict, "deploy %d of %s can't be rolled back to: %s; nothing was changed. To skip this check, set unchecked",
		to.Number, op.Job, problems[0].Message).kind("artifact")
	p.Errors = problems
	return nil, p
}

// gone returns the artifacts and images of a deploy that no longer exist, and warnings for those that it could not check. It looks for
// each one once: the tasks of a workflow often have the same.
func (s deployHandlers) gone(ctx context.Context, v *engine.View, spec *api.Spec, deploy uint32) (problems []api.ProblemField, warnings []string) {
	seen := map[string]bool{}
	first := func(name string) bool {
		was := seen[name]
		seen[name] = true
		return !was
	}
	for at, program := range spec.Programs() {
		if first(fmt.Sprint(urisOf(program.Artifacts))) {
			logins, _, _ := s.loginsOf(v, program) // without them, the answers of the stores say what is wrong
			missing, unknown := s.stores.missing(ctx, program.Artifacts, deploy, logins)
			for _, p := range missing {
				p.Location = "spec." + at + strings.TrimPrefix(p.Location, "spec.")
				problems = append(problems, p)
			}
			warnings = append(warnings, unknown...)
		}
		for _, p := range program.InImages() {
			if !first(*p.Image) {
				continue
			}
			if err := s.Images.Look(ctx, spec.Job, *p.Image); err != nil {
				problems = append(problems, api.ProblemField{Location: "spec." + at + p.Path, Value: *p.Image, Message: fmt.Sprintf("image %s %v", *p.Image, err)})
			}
		}
	}
	return problems, warnings
}

func urisOf(artifacts []api.Artifact) (all []string) {
	for _, a := range artifacts {
		all = append(all, a.URI)
	}
	return all
}

// destination returns the deploy that the core would roll back to, or nil if it would refuse.
func destination(v *engine.View, op *core.RollBack) *record.Deploy {
	r := v.Job(op.Job)
	if r == nil {
		return nil
	}
	if op.To != 0 {
		return v.Deploy(op.Job, op.To)
	}
	if roll := v.Rollout(op.Job); roll != nil {
		return v.Deploy(op.Job, roll.Back)
	}
	now := v.Deploy(op.Job, r.Deploy)
	var to *record.Deploy
	v.Deploys(op.Job, func(d *record.Deploy) bool {
		if now != nil && d.Number < now.Number && d.State == record.DeployState_DEPLOY_STATE_SUCCEEDED && d.Digest != now.Digest {
			to = d
		}
		return true
	})
	return to
}
