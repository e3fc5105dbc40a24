package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// A rollback protects the version that it leaves only while some of that is ready. Otherwise its tasks may be what
// keeps the new ones from becoming ready, for example by using up the connections of a database.

// isRollback reports whether a rollout, which may be nil, is returning its job to an earlier spec.
func (r *rollout) isRollback() bool {
	if r == nil || r.rec.Phase == phaseKeeping {
		return false
	}
	return r.rec.Phase == phaseRollingBack || r.deploy.rec.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK
}

// watchOldVersion reports whether a rollback has tasks left to replace, of which none is ready. It records that for
// when the rollback has stopped them all.
func (ro *rollouts) watchOldVersion(j *job) (isDown bool) {
	r := j.rollout
	if !r.isRollback() {
		return false
	}
	unready, hasReady := j.findOldTasks()
	if len(unready) == 0 && !hasReady {
		return false
	}
	isDown = !hasReady
	if r.rec.Phase == phaseRollingBack {
		return isDown
	}
	if r.rec.OldIsDown != isDown {
		ro.editRollout(r).OldIsDown = isDown
	}
	if r.isBlueGreen() && !r.rec.Paused && slices.ContainsFunc(unready, ro.services.countsAsBroken) {
		ro.editRollout(r).SkipsStandby = true
		ro.editJob(j).Withheld = 0
		ro.endSwitch(j)
	}
	return isDown
}

// findOldTasks returns the tasks of other versions than the job's that are not stopping, unless one of them is ready.
func (j *job) findOldTasks() (unready []*task, hasReady bool) {
	target := j.target().class.version()
	for number, s := range j.slots {
		if version, isSteady := j.steadyOn(uint32(number)); isSteady && version == target {
			continue
		}
		for t := range s.withPresumedLost {
			if t.class.version() == target || t.stopping() {
				continue
			}
			if t.rec.Ready || t.rec.Proven || t.rec.IsUnconfirmedEndpoint() {
				return nil, true
			}
			if t.rec.State != taskUnreachable { // which says nothing about its version
				unready = append(unready, t)
			}
		}
	}
	return unready, false
}

// failWithoutUndoing ends a failed rollback from a version with nothing ready. Neither a new instance nor the failure
// of a later deploy returns to that version.
func (ro *rollouts) failWithoutUndoing(r *rollout, cause string) {
	j := r.job
	if source := j.deploy(r.deploy.rec.Of); source != nil && source.rec.State == deploySucceeded {
		ro.editJob(j).Stable = source.rec.Number
	}
	ro.endDeploy(j, r.deploy, deployFailed, cause+"; the rollback is not undone, since the old version had nothing ready")
}
