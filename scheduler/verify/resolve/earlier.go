package resolve

import (
	"context"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file resolves the specs of earlier deploys, for rollbacks and runs.

// Rollback completes op with the lookups for the deploy that it returns to. Unless op is unchecked, it also checks
// that the deploy's artifacts and images still exist, and pins op to that deploy. It returns warnings about what it
// could not check.
func (r *Resolver) Rollback(ctx context.Context, v *engine.View, op *core.RollBack) (warnings []string, err error) {
	job, rollout := v.Job(op.Job), v.Rollout(op.Job)
	if job == nil {
		return nil, nil // core reports the error
	}
	decision := v.Rollback(job, op.To)
	undoes := decision.Action == record.RollbackReverses
	target := v.Deploy(op.Job, decision.To)
	if target == nil {
		return nil, nil // core changes nothing, and says why
	}
	parsed := r.Specs.Get(target)
	if parsed == nil {
		return []string{
			fmt.Sprintf("the spec of deploy %d was written by a newer version: "+
				"its artifacts and image were not checked", target.Number),
		}, nil
	}
	if !op.Unchecked {
		op.To = target.Number
	}
	if !undoes { // otherwise core starts no deploy, and so admits nothing
		op.Resolved, err = r.reverify(ctx, v, target)
		if err != nil {
			return nil, err
		}
	}
	warnings = append(r.bypassWarnings(v, target), r.removedKeyWarnings(v, &parsed.Spec, target)...)
	// Its instances are still running.
	if op.Unchecked || undoes && rollout.Phase == record.RolloutPhase_ROLLOUT_PHASE_KEEPING {
		return warnings, nil
	}
	problems, unknown := r.findGone(ctx, v, &parsed.Spec, target)
	if len(problems) > 0 {
		return nil, &Error{Kind: ArtifactGone, Fields: problems, Detail: fmt.Sprintf(
			"deploy %d of %s can't be rolled back to: %s; nothing was changed. To skip this check, set unchecked",
			target.Number, op.Job, problems[0].Message)}
	}
	return append(warnings, unknown...), nil
}

// Runs completes op with the lookups for the older deploys that its runs are pinned to.
func (r *Resolver) Runs(ctx context.Context, v *engine.View, op *core.StartRuns) error {
	for _, run := range op.Runs {
		if _, done := op.Older[run.Deploy]; done || run.Deploy == 0 || run.Deploy == v.Job(op.Job).GetDeploy() {
			continue
		}
		d := v.Deploy(op.Job, run.Deploy)
		if d == nil {
			return nil // core reports the error
		}
		job, err := r.reverify(ctx, v, d)
		if err != nil {
			return err
		}
		if op.Older == nil {
			op.Older = map[uint32]*admit.Job{}
		}
		op.Older[run.Deploy] = job
	}
	return nil
}

// reverify looks up the required signatures that an earlier deploy lacks. Its stored signatures count without a
// request, even if their key was removed since. It returns nil if the spec cannot be read, which core reports.
func (r *Resolver) reverify(ctx context.Context, v *engine.View, d *record.Deploy) (*admit.Job, error) {
	spec, err := api.ParseSpec(d.Spec)
	if err != nil {
		return nil, nil
	}
	units := admit.Units(spec)
	units[0].Workflow = v.Job(d.Job).GetWorkflow()
	if rejection := admit.Screen(r.Policy, units); rejection != nil {
		return nil, rejection
	}
	results, err := resolveUnits(ctx, units, func(ctx context.Context, u *admit.Unit, out *unitResult) error {
		stored := d
		if u.Task != "" {
			stored = v.Deploy(u.Spec.Job, d.TaskDeploys[u.Task])
		}
		u.Signatures, out.Signatures = stored.GetSignatures(), stored.GetSignatures()
		if !r.Policy.RequiresSignatures(u.Names()...) || u.IsSigned() {
			return nil
		}
		return r.verify(ctx, v, u, imagesOf(u.Spec), out)
	})
	if err != nil {
		return nil, err
	}
	lookups := admit.Lookups{}
	for i, u := range units {
		lookups[u.Task] = results[i].Lookup
	}
	return admit.Restore(d.Spec, units[0].Workflow, lookups)
}
