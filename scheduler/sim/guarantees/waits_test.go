package guarantees

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// These are the waits that the guarantees allow, besides those for capacity and availability.

// isExclusive reports whether a task that stops has to end before the next one starts, in any case.
func (w *world) isExclusive(t *task) bool {
	versions := []version{t.version, w.target(), w.instances[t.Instance].lastServed}
	forbids := func(v version) bool { return v != noVersion && w.forbidsOverlap(v) }
	return slices.ContainsFunc(versions, forbids) || w.service.isPerAgent || w.neverReplaces()
}

// delaysStart reports whether the long grace period of a task may hold up another.
func (w *world) delaysStart(t *task) bool {
	return t.lingers() && (w.isExclusive(t) || !t.hasOverlapped || !w.hasSpareCapacity(t.Instance))
}

// awaitsAgent reports whether a task on a lost agent may hold up the next version of its instance.
func (w *world) awaitsAgent(t *task) bool {
	isWanted := t.version == w.target() && !t.isStopping()
	d := w.latest()
	isUntouched := d.State == rollingBack && isWanted && t.Deploy == w.job.Deploy && t.CreatedAt < d.CreatedAt
	if isUntouched && w.isRoomy && !w.stopsFirst() && !w.phase.isBlueGreen { // the others need none of its budget
		return false
	}
	return t.isCutOff() && (w.isExclusive(t) || isWanted)
}

func (w *world) isInTheWay(t *task) bool { return w.delaysStart(t) || w.awaitsAgent(t) }

// isStuckReplacement reports whether a restart has put a task that does not become ready beside one that serves. It keeps
// its room until a user cancels the restart.
func (w *world) isStuckReplacement(t *task) bool {
	isRestarted := func(old *task) bool { return old.mustRestart && old.serves && old.version == t.version }
	return t.failsCheck() && !t.hasServed && w.hasTask(t.Instance, isRestarted)
}

// mayWait reports whether an instance may get no further task for now.
func (w *world) mayWait(instance uint32) bool {
	holdsUp := func(t *task) bool { return w.isInTheWay(t) || t.isCutOff() && !t.isStopping() }
	return w.hasTask(instance, holdsUp) || w.awaitsReturn(instance)
}

// isSuspended reports whether a deploy is paused, or lacks its pulse.
func isSuspended(r *record.Rollout) bool {
	return r.IsPaused() || r.GetPulseMissed() && r.Phase != returning
}
