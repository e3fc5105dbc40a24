package core

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// maintainInstance reconciles an instance that no deploy moves: a running task stays on its spec, and a new one uses
// the job's current spec.
func (sv *services) maintainInstance(j *job, s *slot, instance uint32) {
	if len(s.live) == 0 {
		sv.startInstance(j.target().class, s, instance)
		return
	}
	if t := s.newest(); t != nil && t.class.isStateful() && !t.launched() && s.countActive() > 1 && s.replaced() == nil {
		sv.tasks.stop(t, "its deploy has ended") // nothing would stop the old task for it
	}
	sv.replaceMarked(s, instance)
	sv.stopReplaced(s)
}

// restartReason returns the reason why a task is replaced outside a deploy.
func (sv *services) restartReason(t *task) string {
	if t.draining && !t.isPinned() {
		return "its machine is " + sv.placer.HoldReason(t.rec.Host)
	}
	return "restarted"
}

// replaceMarked starts a new task next to one that is marked for replacement. The old task stops first if the job is
// stop-first, if the task does not serve, or if there is no capacity for both. It reports whether it stopped a serving
// task.
func (sv *services) replaceMarked(s *slot, instance uint32) (stoppedServing bool) {
	t := s.newest()
	switch {
	case t == nil:
	case !t.rec.Replace:
		old := s.replaced()
		switch {
		case old == nil, !old.isEstablished(), !sv.needsCapacityOf(t, old):
		case old.rec.Moves:
			sv.cancelReplace(old)
			sv.tasks.stop(t, "not moved: there is no capacity while the old task runs")
		default:
			return sv.stopMarked(old, t.class, sv.restartReason(old)+"; its new task does not fit while this one runs")
		}
	case s.agent != "" && t.rec.Ready: // only a deploy may run two on one agent, and no other stands in for it
		return sv.stopFirst(t, t.successorClass(), 1, "restarted")
	case s.agent != "":
		sv.tasks.stop(t, "restarted")
	case t.draining && t.rec.State == taskUnreachable && (t.class.spec.Update.StopFirst || t.class.replaceAfter < 0):
		// It may still be running, and no other task may run beside it. It is given up when its job allows.
	case t.class.spec.Update.StopFirst && t.awaitsReplacement():
		return sv.stopMarked(t, t.successorClass(), sv.restartReason(t))
	case !t.awaitsReplacement() && (!t.draining || t.isPinned()):
		sv.tasks.stop(t, sv.restartReason(t))
		if len(s.live) == 0 {
			sv.startInstance(t.class, s, instance)
		}
	case !t.awaitsReplacement() && t.rec.State != taskUnreachable: // it may yet serve here
		sv.stopFirst(t, t.successorClass(), 1, sv.restartReason(t))
	case len(s.live) == 1:
		sv.startInstance(t.class, s, instance)
		sv.scheduleCapacityCheck(t.class)
	}
	return false
}

// awaitsReplacement reports whether a marked task is worth keeping for now. An unready one is if it only has to move.
func (t *task) awaitsReplacement() bool {
	return t.rec.Ready || t.rec.IsUnready() && (t.rec.Moves || t.draining && !t.isPinned())
}

// stopMarked stops an established task first if its job can spare it, and reports whether it stopped a serving one.
func (sv *services) stopMarked(t *task, next *class, reason string) bool {
	wasServing := t.rec.Ready
	return sv.stopFirst(t, next, t.spareForStop(), reason) && wasServing
}

// successorClass returns the class on which an instance restarts once a task has ended. After a failed deploy, that
// is not the task's own.
func (t *task) successorClass() *class {
	if t.job.rollout == nil {
		return t.job.target().class
	}
	return t.class
}

// cancelReplace removes a task's mark for replacement.
func (sv *services) cancelReplace(t *task) {
	rec := sv.editTask(t)
	rec.Replace, rec.Moves = false, false
}

// stopReplaced stops the other tasks of an instance once the newest one serves.
func (sv *services) stopReplaced(s *slot) {
	t := s.newest()
	if t == nil || !t.rec.Ready {
		return
	}
	for _, old := range slices.Clone(s.live) {
		if old != t {
			reason := fmt.Sprintf("replaced by %s of deploy %d", t.rec.Id, t.rec.Deploy)
			if old.draining {
				reason += "; " + sv.restartReason(old)
			}
			sv.tasks.stop(old, reason)
		}
	}
}

// startInstance creates the next task of an instance, unless that has to wait for a later step.
func (sv *services) startInstance(cl *class, s *slot, instance uint32) {
	if cl.job.roster != nil && (s.agent == "" || cl.job.roster.stale) {
		return // the next update of the roster decides where it runs
	}
	if !sv.takeInstanceChange(cl.job) {
		return
	}
	rec := &record.Task{
		Instance: instance, Attempt: s.attempts + 1, Priority: sv.priority(cl.job, int32(cl.spec.Priority)),
		Pin: s.agent,
	}
	if last := s.lastOn(cl.gen); last != nil && s.onGen(cl.gen) == nil && last.rec.Pin == s.agent {
		rec.NotBefore, rec.QuickFailures = sv.tasks.backoff(last)
		rec.Avoid, rec.Home = last.agentToAvoid(), last.homeAgent()
		sv.checkCrashLoop(cl.job, rec, last)
	}
	sv.tasks.newTask(cl, nil, rec)
}
