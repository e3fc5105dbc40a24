package core

import (
	"maps"
	"reflect"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// isInPlaceChange reports whether a spec differs from that of a deploy only in fields that do not affect its tasks.
func isInPlaceChange(d *deploy, u *admit.Unit) bool {
	return u.Spec.Kind == api.KindService && steps.AllowsInPlace(d.rec) &&
		equalExcept(*d.class.unit.Full, *u.Full, (*api.Spec).ClearInPlace)
}

// needsNoNewTasks reports whether the job's tasks can stay for its next deploy d, which has the unit u.
func (ds *deploys) needsNoNewTasks(j *job, d *deploy, u *admit.Unit) bool {
	return isInPlaceChange(j.target(), u) && maps.Equal(d.rec.Secrets, j.target().rec.Secrets) &&
		!ds.changesMirror(u) && !j.isMixed()
}

// changesSection reports whether a section of the current spec differs from that of the deploy before it, or from that
// of the stable deploy back.
func (j *job) changesSection(back uint32, section func(*api.Spec) any) bool {
	d := j.target()
	differsFrom := func(number uint32) bool {
		earlier := j.deploy(number)
		return earlier != nil && !reflect.DeepEqual(section(earlier.class.spec), section(d.class.spec))
	}
	return differsFrom(d.rec.From) || differsFrom(back)
}

// deployInPlace ends a deploy that replaces no task, unless it has instances or routes to wait for.
func (ds *deploys) deployInPlace(j *job, d *deploy, rec *record.Rollout) {
	const reason = "changed in place: no task is replaced"
	tally := ds.tallyInstances(j, j.demandOfSpec(ds.now, rec.Resumed))
	switch {
	case j.awaitsBalancerSettings(rec.Back), ds.awaitsAnnouncement(j, rec):
		ds.rollouts.beginRollout(j, d, rec)
	case j.rec.Paused, tally.ready == int(j.rec.Instances) && tally.doubt == nil:
		ds.succeedImmediately(j, d, reason)
	case tally.isComplete() && tally.optional == 0:
		ds.succeedImmediately(j, d, reason+"; "+ds.describeMissing(j, tally))
	default:
		ds.rollouts.beginRollout(j, d, rec)
	}
}

// hasReplacedNothing reports whether a deploy that is being rolled back shares all tasks with the earlier one.
func (r *jobRollout) hasReplacedNothing() bool {
	return r.deploy.class.version() == r.fallback().class.version() && !r.job.runsOtherVersions()
}

// leavesAlone reports whether the deploy is a change in place that neither adds nor resumes an instance.
func (r *jobRollout) leavesAlone(number uint32) bool {
	position, _ := r.job.rec.PositionOf(number)
	return r.deploy.rec.IsInPlace() && !r.rec.Resumed && !r.adds(position)
}

// isBlameless reports whether a change in place cannot have caused the failures of an instance: it has served before,
// and its load balancer, whose settings change in place, has rejected nothing.
func (r *jobRollout) isBlameless(number uint32) bool {
	isRejected := r.job.upstreams != nil && r.job.upstreams.rec.Rejection() != ""
	return r.leavesAlone(number) && r.job.slot(number).state().Served != reconcile.None && !isRejected
}

// excusesDamage reports whether a change in place does not wait for an instance that is not ready.
func (ro *rollouts) excusesDamage(r *jobRollout, number uint32) bool {
	return r.leavesAlone(number) && ro.isDamaged(r.job, number)
}

// damageNote names the instances that a change in place has not waited for; "" if there are none.
func (ro *rollouts) damageNote(r *jobRollout) string {
	if !r.deploy.rec.IsInPlace() {
		return ""
	}
	tally := ro.tallyInstances(r.job, r.job.demandOfSpec(r.deploy.rec.CreatedAt, r.rec.Resumed))
	return ro.describeDamaged(r.job, tally.damaged)
}
