package core

import "fmt"

// A user may let a stop go without its preflight. That is recorded with the rollout, restart or drain, and ends with
// it.

// uncheckRollout lets the remaining stops of a job's rollout, if it has one, go without a preflight.
func (s *state) uncheckRollout(j *job) (changed bool) {
	if j == nil { // a delayed write may have found it removed
		return false
	}
	r := j.inProgress()
	if r == nil || r.rec.Unchecked {
		return false
	}
	s.editRollout(r).Unchecked = true
	s.touch(j)
	return true
}

// uncheckPendingStop does the same for the task of an instance that is already marked for replacement.
func (s *state) uncheckPendingStop(instance *slot) (changed bool) {
	for _, t := range instance.live {
		if t.rec.Replace && !t.stopping() && !t.rec.UncheckedRestart {
			s.editTask(t).UncheckedRestart = true
			s.touch(t.job)
			changed = true
		}
	}
	return changed
}

// setUncheckedDrain mirrors record.Hold.Unchecked.
func (sv *services) setUncheckedDrain(host string, isUnchecked bool) {
	if !isUnchecked {
		delete(sv.uncheckedDrains, host)
		return
	}
	if sv.uncheckedDrains == nil {
		sv.uncheckedDrains = map[string]bool{}
	}
	sv.uncheckedDrains[host] = true
}

// isUnchecked reports whether a user has asked that a task stop for a replacement without a preflight.
func (sv *services) isUnchecked(old *task, next *class) bool {
	if old.stopsForRollout(next) && old.job.rollout.rec.Unchecked {
		return true
	}
	return old.rec.UncheckedRestart || old.draining && sv.uncheckedDrains[old.rec.Host]
}

func (t *task) stopsForRollout(next *class) bool {
	return t.job.inProgress() != nil && t.class.version() != next.version()
}

// uncheckCommand returns the command that makes isUnchecked true.
func uncheckCommand(old *task, next *class) string {
	switch {
	case old.stopsForRollout(next):
		return fmt.Sprintf("perigee resume %s --unchecked", old.job.rec.Key)
	case old.draining:
		return fmt.Sprintf("perigee agent drain %s --unchecked", old.rec.Host)
	}
	return fmt.Sprintf("perigee restart %s/%d --unchecked", old.job.rec.Key, old.rec.Instance)
}
