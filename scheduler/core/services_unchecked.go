package core

import "fmt"

// A user may let a stop go without its preflight. That is recorded with the rollout, restart or drain, and ends with
// it.

// uncheckPendingStop lets the task of an instance that is already marked for replacement stop without a preflight.
func (s *state) uncheckPendingStop(instance *slot) (changed bool) {
	for _, t := range instance.live {
		isWaiting := t.rec.Replace && !t.stopping() || t.isKillHeld
		if isWaiting && !t.rec.UncheckedRestart {
			s.editTask(t).UncheckedRestart = true
			s.touch(t.job)
			changed = true
		}
	}
	return changed
}

// setUncheckedDrain mirrors hold.State.Unchecked.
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

// skipPreflight reports whether a user has asked that a task stop for a replacement without a preflight.
func (sv *services) skipPreflight(old *task, next *class) bool {
	if old.stopsForRollout(next) && old.job.rollout.rec.Unchecked {
		return true
	}
	if old.draining && sv.uncheckedDrains[old.rec.Host] && !old.rec.UncheckedRestart {
		sv.editTask(old).UncheckedRestart = true // for holdKill; cancelReplace undoes it
	}
	return old.rec.UncheckedRestart
}

func (t *task) stopsForRollout(next *class) bool {
	return t.job.inProgress() != nil && t.class.version() != next.version()
}

// uncheckCommand returns the command that stops a task without a preflight.
func uncheckCommand(old *task, next *class) string {
	switch {
	case !old.job.rec.HasInstance(old.rec.Instance): // a surplus task has no restart
		return "perigee kill " + old.rec.Id
	case old.stopsForRollout(next):
		return fmt.Sprintf("perigee resume %s --unchecked", old.job.rec.Key)
	case old.draining:
		return fmt.Sprintf("perigee agent drain %s --unchecked", old.rec.Host)
	}
	return fmt.Sprintf("perigee restart %s/%d --unchecked", old.job.rec.Key, old.rec.Instance)
}
