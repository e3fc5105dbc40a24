package core

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// An orphaned volume does not count for the placement rules, so others may take its place. It therefore stays orphaned
// until its instance meets these rules on its agent. Nothing is reserved with it or launched on it until then. The same
// check applies when a rollback begins to use a volume that was kept for it.

// tryReturn gives an orphaned volume back to an instance that wants it, or records why it cannot.
func (vs *volumes) tryReturn(j *job, v *volume) {
	cl := vs.returningClass(j, v)
	if cl == nil {
		return
	}
	v.refusal = vs.refusalOf(cl, v)
	if v.refusal != "" {
		v.set.refused = append(v.set.refused, v)
		return
	}
	if v.rec.Orphaned != "" {
		vs.editVolume(v).Orphaned = ""
	}
	vs.updateResident(v, cl) // the next instance has to see it
	if j.rec.Wait != nil {
		vs.touch(j)
	}
}

// returningClass returns the class for which the instance of a volume wants it back, or nil. The volume is
// orphaned, or kept for a rollback.
func (vs *volumes) returningClass(j *job, v *volume) *class {
	if j != nil && v.rec.IsAttached() && (v.rec.Orphaned != "" || v.isForRollback) {
		for cl, use := range vs.classesOf(j, v) {
			if cl.hasVolume(v.rec.Name) && (use != useFallback || !v.isForRollback) {
				return cl
			}
		}
	}
	return nil
}

// isOnlyForRollback reports whether no spec but the one that a rollback would restore has volumes for v's instance.
func (vs *volumes) isOnlyForRollback(v *volume) bool {
	if j := vs.jobByKey[v.rec.Job]; j != nil {
		for _, use := range vs.classesOf(j, v) {
			return use == useFallback
		}
	}
	return false
}

// refusalOf returns why a volume stays orphaned although a class wants it, or "".
func (vs *volumes) refusalOf(cl *class, v *volume) string {
	if v.rec.HalfDone {
		return "a command on it " + halfDone + ": repair or check the data with `perigee volume exec " + v.rec.Id + "`"
	}
	if !vs.hasCensus() && !v.isForRollback { // the rules need the agents' attributes
		return v.rec.Orphaned
	}
	if rule := vs.returnObstacle(cl, v); rule != "" {
		return validText(fmt.Sprintf("instance %d cannot return to it: %s; change the rule or move the other tasks, "+
			"or `perigee volume abandon %s` gives the instance an empty one", v.rec.Instance, rule, v.rec.Id))
	}
	return ""
}

// returnObstacle describes the rule that an instance would break on the agent of a volume, or returns "". An instance
// that is there already may stay.
func (vs *volumes) returnObstacle(cl *class, v *volume) string {
	isThere := func(other *volume) bool {
		return other.isNeeded() && !other.isForRollback && other.rec.Agent == v.rec.Agent
	}
	if slices.ContainsFunc(v.set.attached(v.rec.Instance), isThere) {
		return ""
	}
	var replaced []*record.Task
	if i := int(v.rec.Instance); i < len(cl.job.slots) {
		for _, t := range cl.job.slots[i].live {
			if t.launched() && !t.class.isStateful() {
				replaced = append(replaced, t.rec)
			}
		}
	}
	return vs.placer.ReturnObstacle(cl.placing, v.rec, replaced)
}

// retryReturns schedules the reconciliation of a set if the obstacle to one of its volumes has changed.
func (vs *volumes) retryReturns(set *volumeSet, j *job) {
	for _, v := range set.refused {
		if cl := vs.returningClass(j, v); cl == nil || vs.refusalOf(cl, v) != v.refusal {
			vs.storage.touch(set.key)
			return
		}
	}
}

// returnWait returns why a task cannot use a volume that is still orphaned, or "".
func (vs *volumes) returnWait(set *volumeSet, cl *class, instance uint32) string {
	for _, v := range set.attached(instance) {
		switch {
		case v.isForRollback && cl.hasVolume(v.rec.Name) && !cl.job.isOneOff():
			if refusal := vs.refusalOf(cl, v); refusal != "" { // a stop may be checked before tryReturn
				return v.describe("cannot be used, since " + refusal)
			}
		case v.isNeeded(), !cl.hasVolume(v.rec.Name), cl.job.isOneOff():
		case v.refusal != "":
			return v.describe("stays orphaned, since " + v.refusal)
		default:
			return v.describe("is about to be used again")
		}
	}
	return ""
}
