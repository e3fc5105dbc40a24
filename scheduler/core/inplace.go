package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// isInPlaceChange reports whether a spec differs from that of a deploy only in fields that do not affect its tasks.
func isInPlaceChange(d *deploy, u *admit.Unit) bool {
	return u.Spec.Kind == api.KindService && steps.AllowsInPlace(d.rec) &&
		equalExcept(*d.class.unit.Full, *u.Full, (*api.Spec).ClearInPlace)
}

// deployInPlace ends a deploy that replaces no task, unless instances are missing. Then its rollout waits for them.
func (ds *deploys) deployInPlace(j *job, d *deploy, rec *record.Rollout) {
	const reason = "changed in place: no task is replaced"
	tally := j.tallyInstances()
	switch missing := int(j.rec.Instances) - tally.ready; {
	case j.rec.Paused, missing == 0:
		ds.succeedImmediately(j, d, reason)
	case tally.isComplete() && tally.optional == 0:
		ds.succeedImmediately(j, d, fmt.Sprintf("%s; %d of %d instances are not ready, such as instance %d, "+
			"which is tolerated", reason, missing, j.rec.Instances, tally.example.rec.Instance))
	default:
		ds.rollouts.beginRollout(j, d, rec)
	}
}

// hasReplacedNothing reports whether a deploy that is being rolled back shares all tasks with the earlier one.
func (r *rollout) hasReplacedNothing() bool {
	return r.deploy.class.gen == r.fallback().class.gen && !r.job.runsOtherGens()
}

// keepsUnready reports whether a change in place finds an instance that has served, and fails its readiness check. It
// runs the spec, and a rollback would not repair it.
func (r *rollout) keepsUnready(instance uint32) bool {
	if r.deploy.rec.Kind != record.DeployKind_DEPLOY_KIND_IN_PLACE {
		return false
	}
	return r.job.slot(instance).find(func(t *task) bool { return t.rec.IsUnready() }) != nil
}

// unreadyNote describes the instances that a change in place has not waited for; "" if there are none.
func (r *rollout) unreadyNote(n int) string {
	var unready []uint32
	for i := range n {
		if instance := r.job.rec.InstanceAt(i); r.keepsUnready(instance) {
			unready = append(unready, instance)
		}
	}
	if len(unready) == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d instances fail their readiness check, such as instance %d",
		len(unready), n, unready[0])
}
