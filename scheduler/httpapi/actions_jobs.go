package httpapi

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// rulesOf returns the rules for a job, which may be nil. ok is false if it accepts no changes.
func (f actionFinder) rulesOf(r *record.Job) (rules allow.Job, ok bool) {
	if r == nil || r.OneOff != "" || allow.Change(r) != nil || f.quarantineOf(r) != nil {
		return rules, false
	}
	current := f.v.Deploy(r.Key, r.Deploy)
	p := f.specs.Get(current)
	if p == nil {
		return rules, false
	}
	return allow.Job{Job: r, Current: current, Spec: &p.Spec, IsDeploying: deployInProgress(f.v, r.Key) != 0}, true
}

func (f actionFinder) ofJob(r *record.Job) api.Actions {
	isOwn := r.Workflow == ""
	j, ok := f.rulesOf(r)
	if !ok {
		return f.permitted(states{
			"remove-job":         isOwn && allow.Change(r) == nil,
			"release-quarantine": f.quarantineOf(r) != nil,
		}, f.forJobs(r.Key))
	}
	return f.permitted(states{
		"put-job":            isOwn,
		"start-deploy":       isOwn,
		"remove-job":         isOwn,
		"roll-back":          f.canRollBack(j, 0),
		"pause-job":          j.Pause() == nil,
		"resume-job":         j.Resume() == nil,
		"scale-job":          j.Scale() == nil,
		"scale-job-for":      j.Scale() == nil,
		"resume-autoscaling": j.ResumeAutoscaling() == nil,
		"skip-health":        j.IgnoreHealth() == nil && j.Spec.HasChecks(),
		"heed-health":        j.HeedHealth() == nil,
		"bounce-job":         j.Bounce() == nil && !f.isHeld(api.WorkBounces),
		"start-runs":         f.canStartRun(j) && f.isLastIntervalFree(j),
		"backfill":           cmp.Or(j.Backfill(j.Spec.Schedule != nil), j.StartWork()) == nil,
		"create-webhook":     true,
	}, func(p permission) bool {
		if p.scope == ofBody {
			return f.caller.mayOperate(api.JobKey(r.Key).Team(), r.Key)
		}
		return f.forJobs(r.Key)(p)
	})
}

// canStartRun reports whether a job accepts one more run from a user.
func (f actionFinder) canStartRun(j allow.Job) bool {
	if cmp.Or(j.HaveRuns(), j.StartWork()) != nil {
		return false
	}
	owner := f.specs.Get(f.v.Deploy(j.Workflow, f.v.Job(j.Workflow).GetDeploy()))
	if owner != nil && j.RunAlone(&owner.Spec) != nil {
		return false
	}
	isUnfinished := func(r *record.Run) bool { return !r.State.Terminal() }
	return j.Overlap(2) == nil || !exists(f.runsOf(j.Key), isUnfinished)
}

// isLastIntervalFree reports whether a new run of a scheduled workflow can cover the last interval that has ended.
func (f actionFinder) isLastIntervalFree(j allow.Job) bool {
	schedule := f.specs.Get(j.Current).Schedule
	if j.Spec.Kind != api.KindWorkflow || schedule == nil {
		return true
	}
	return !exists(f.runsOf(j.Key), func(r *record.Run) bool {
		if r.State.Terminal() || r.Instant == 0 {
			return false
		}
		return schedule.Next(time.Unix(r.Instant, 0)).UnixMilli() > f.now
	})
}

// runsOf yields the live runs of a job, the newest first.
func (f actionFinder) runsOf(job string) iter.Seq[*record.Run] {
	return func(yield func(*record.Run) bool) { f.v.RunsDescending(job, "", yield) }
}

// canRollBack reports whether a rollback to a deploy acts, if it may supersede a deploy in progress. 0 is the default.
func (f actionFinder) canRollBack(j allow.Job, number uint32) bool {
	decision := f.v.Rollback(j.Job, number)
	if j.Workflow != "" || decision.ChangesNothing() {
		return false
	}
	to := f.v.Deploy(j.Key, decision.To)
	if decision.Action == record.RollbackReverses {
		return allow.Reverse(f.v.Rollout(j.Key), to) == nil
	}
	return allow.Redeploy(decision, to, func() bool { return f.isSettledOn(j, to) }) == nil
}

// isSettledOn reports whether a job has no rollout, and all its instances run what a deploy would start.
func (f actionFinder) isSettledOn(j allow.Job, d *record.Deploy) bool {
	isSame := d.Digest == j.Current.Digest && d.Defaults == j.Current.Defaults
	if !isSame || !maps.Equal(d.Secrets, j.Current.Secrets) || f.v.Rollout(j.Key) != nil || j.Current.AwaitsBefore() {
		return false
	}
	tasks := func(yield func(*record.Task) bool) { f.v.JobTasks(j.Key, "", yield) }
	return j.Spec.Kind != api.KindService || !exists(tasks, func(t *record.Task) bool {
		isStaying := !t.State.Terminal() && t.StopAt == 0
		return isStaying && service.VersionOf(f.v, j.Key, t.Deploy) != j.Current.TaskGeneration()
	})
}

func (f actionFinder) ofDeploy(r *record.Job, d *record.Deploy) api.Actions {
	j, ok := f.rulesOf(r)
	if !ok {
		return nil
	}
	all := states{"roll-back": d.Number == r.LastDeploy && f.canRollBack(j, 0)}
	rec, p := f.v.Rollout(r.Key), f.specs.Get(d)
	if deployInProgress(f.v, r.Key) == d.Number && p != nil && rollout.CheckSteering(rec) == nil {
		policy := steps.PolicyOf(&p.Spec, d, rec)
		all["promote-deploy"], _ = rollout.CheckPromotion(rec, policy.Step(rec.Step, int(r.Instances)), false)
		all["pause-deploy"] = !rec.IsPaused()
		all["resume-deploy"] = rec.IsPaused()
		all["pulse-deploy"] = policy.Pulse > 0
		all["cancel-deploy"] = true
	}
	actions := f.permitted(all, f.forJobs(r.Key))
	if d.State.Terminal() && f.permits("roll-back", f.forJobs(r.Key)) && f.canRollBack(j, d.Number) {
		actions = append(actions, api.ActionRollBackTo)
	}
	return actions
}

// getPastDeployWithActions returns a deploy from history, which has actions while the live state has it too.
func (s historyHandlers) getPastDeployWithActions(
	ctx context.Context, in *pastDeployInput,
) (*opResponse[api.Deploy], error) {
	out, err := s.getPastDeploy(ctx, in)
	v := s.Scheduler.View()
	if d := v.Deploy(in.key(), in.Number); err == nil && d != nil {
		out.Body.Actions = s.newActionFinder(ctx, v).ofDeploy(v.Job(in.key()), d)
	}
	return out, err
}

func (f actionFinder) ofDeployGroup(g *record.Group) api.Actions {
	jobs := make([]string, len(g.Members))
	for i, m := range g.Members {
		jobs[i] = m.Job
	}
	return f.permitted(states{"cancel-deploy-group": allow.CancelGroup(g) == nil}, f.forJobs(jobs...))
}

func (f actionFinder) ofTask(t *record.Task) api.Actions {
	job := f.v.Job(t.Job)
	if allow.Kill(t) != nil || f.quarantineOf(job) != nil {
		return nil
	}
	all := states{"kill-task": true}
	if j, ok := f.rulesOf(job); ok && t.Run == "" && j.HasInstance(t.Instance) && !f.isHeld(api.WorkBounces) {
		all["restart-instance"] = cmp.Or(j.RestartInstance(), allow.Restart(t, f.now)) == nil
	}
	return f.permitted(all, f.forJobs(t.Job))
}
