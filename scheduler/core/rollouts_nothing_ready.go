package core

import (
	"slices"
)

// A rollback protects the version that it leaves only while some of that is ready. Otherwise its tasks may be what
// keeps the new ones from becoming ready, for example by using up the connections of a database.

// watchOldVersion reports whether a rollback has tasks left to replace, of which none is ready. A blue-green
// rollback then no longer withholds its own.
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
	if r.isBlueGreen() && !r.rec.IsPaused() && slices.ContainsFunc(unready, ro.services.countsAsBroken) {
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
