package core

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// noRollbackReason describes the consequence of a job's first deploy ending without success.
func noRollbackReason(d *deploy) string {
	if d.rec.Group != "" && d.rec.Number == 1 {
		return "there is no earlier deploy to return to, so the rollback of its group removes the job"
	}
	return "there is no earlier deploy to return to, so its instances stay as they are"
}

// failDeploy applies the job's failure policy to a failed deploy.
func (ro *rollouts) failDeploy(r *rollout, cause string) {
	j, d := r.job, r.deploy
	switch {
	case r.rec.Resumed:
		ro.failAndPause(r, cause)
	case r.policy.OnFailure == api.FailurePauses:
		ro.pauseDeploy(r, "it failed: "+cause, cause)
	case r.rollsBackOnFailure():
		ro.beginRollback(r, deployRolledBack, cause)
	case r.policy.OnFailure == api.FailureRollsBack && !r.rec.AllAtOnce && !r.rec.OneByOne:
		ro.stopUnproven(r, "failed")
		ro.endDeploy(j, d, deployFailed, cause+"; "+noRollbackReason(d))
	default:
		ro.stopUnproven(r, "failed")
		ro.endDeploy(j, d, deployFailed, cause+"; "+j.describeMix(int(j.rec.Instances)))
	}
}

// failAndPause ends a failed deploy that had resumed its job, and pauses the job again.
func (ro *rollouts) failAndPause(r *rollout, cause string) {
	j, d := r.job, r.deploy
	if prev := r.fallback(); prev != nil {
		ro.editJob(j).Deploy = prev.rec.Number
		ro.restoreInstanceCount(r)
	}
	ro.endDeploy(j, d, deployFailed, cause+"; the job is paused again")
	ro.suspend(j, fmt.Sprintf("deploy %d failed", d.rec.Number), 0)
	ro.emit(&record.Event{Type: "job.paused", Job: j.rec.Key, Reason: j.rec.PauseReason, Actor: "perigee"})
}

// stopUnproven stops a deploy's tasks that run next to an established old task, if they are not ready or the deploy is
// blue-green.
func (ro *rollouts) stopUnproven(r *rollout, outcome string) {
	gen := r.deploy.class.gen
	for _, s := range r.job.slots {
		t, old := s.onGen(gen), s.onOtherGen(gen)
		if t != nil && old != nil && old.isEstablished() && (!t.rec.Ready || r.isBlueGreen()) {
			ro.tasks.stop(t, fmt.Sprintf("deploy %d %s", r.deploy.rec.Number, outcome))
		}
	}
}

// beginRollback starts rolling a deploy's instances back to the previous deploy. When they are back, the deploy ends
// with outcome.
func (ro *rollouts) beginRollback(r *rollout, outcome record.DeployState, cause string) {
	j, d := r.job, r.deploy
	if r.rec.IsBefore() && j.target() == r.fallback() && !j.runsOtherGens() {
		ro.endDeploy(j, d, outcome, cause+"; no instance was touched")
		return
	}
	ro.cancelBefore(r, cause)
	rec := ro.editRollout(r)
	rec.Outcome, rec.Cause = outcome, cause
	rec.Paused, rec.PauseReason = false, ""
	rec.StepAt, rec.ProgressAt, rec.MaxStable, rec.StableAt = ro.now, ro.now, 0, 0
	ro.editJob(j).Deploy = rec.Back
	j.rec.Stable = rec.Back
	if rec.Phase != phaseKeeping {
		ro.restoreInstanceCount(r)
	} else if !ro.trySwitchBack(r) {
		cause += fmt.Sprintf("; deploy %d serves until deploy %d is ready", d.rec.Number, rec.Back)
	}
	ro.setPhase(r, phaseRollingBack)
	ro.setDeployState(j, d, deployRollingBack, cause)
	if j.rec.Paused {
		ro.endPausedRollback(r)
	}
	ro.touch(j)
}

// restoreInstanceCount restores the number of instances if the deploy, or the autoscaling that it began, changed it.
func (ro *rollouts) restoreInstanceCount(r *rollout) {
	if r.rec.InstancesChanged || r.job.rec.Autoscaling != nil {
		ro.restoreInstances(r.job, r.rec.InstancesBefore, "perigee")
	}
}

// advanceRollback rolls instances back to the previous deploy, highest first, in batches as large as the deploy's
// largest. An updated instance that is serving keeps running until its old spec serves again.
func (ro *rollouts) advanceRollback(r *rollout, n int) {
	if r.awaitsSwitchBack() {
		ro.awaitOldSet(r, n)
		return
	}
	prev := r.fallback()
	size := r.policy.RollbackBatch(r.rec, n)
	m := &moveBudget{rollout: r, gen: prev.class.gen}
	m.surge, m.unavailable = r.policy.MoveLimits(n, size)
	for i := range n {
		instance := r.job.rec.InstanceAt(i)
		if _, isSteady := r.job.steadyOn(instance); isSteady {
			continue
		}
		s := r.job.slot(instance)
		if ro.isLeftBehind(r, s) {
			continue
		}
		if s.countActive() > 1 && s.onOtherGen(m.gen) != nil && s.onOtherGen(m.gen).rec.Ready {
			m.surge--
		}
		if s.serving() == nil {
			m.unavailable--
		}
		m.freeing = m.freeing || s.isFreeing()
	}
	stable := 0
	var behind []uint32
	for i := n - 1; i >= 0; i-- {
		instance := r.job.rec.InstanceAt(i)
		if gen, isSteady := r.job.steadyOn(instance); isSteady && gen == m.gen {
			stable++
			continue
		}
		s := r.job.slot(instance)
		ro.rollBackInstance(m, s, instance, n-1-i-stable < size)
		if s.ready(m.gen) != nil || r.isUntouchedAndUnready(s) {
			stable++
		} else if ro.isLeftBehind(r, s) {
			stable, behind = stable+1, append(behind, instance)
		}
	}
	if stable > int(r.rec.MaxStable) {
		rec := ro.editRollout(r)
		rec.MaxStable, rec.ProgressAt = uint32(stable), ro.now
		if r.rec.StepAt != ro.now { // do not report instances that never moved
			ro.emitDeploy(r.job, r.deploy, "deploy.progressed", fmt.Sprintf("%d of %d instances are back on deploy %d",
				stable-len(behind), n, r.rec.Back))
		}
	}
	if stable == n {
		reason := r.rec.Cause + fmt.Sprintf("; the instances are back on deploy %d", r.rec.Back)
		if len(behind) > 0 {
			reason += ", except: " + ro.describeBlocked(r.job, behind)
		}
		reason = strings.Join(append([]string{reason}, ro.dataWarnings(r.deploy, prev)...), "; ")
		ro.endDeploy(r.job, r.deploy, r.rec.Outcome, reason)
		return
	}
	ro.checkRollbackDeadline(r, n)
}

// isUntouchedAndUnready reports whether an instance has only its task from before the deploy, whose readiness check
// fails. A rollback cannot repair that, so it does not wait for it.
func (r *rollout) isUntouchedAndUnready(s *slot) bool {
	t := s.onGen(r.fallback().class.gen)
	return t != nil && s.countActive() == 1 && t.rec.CreatedAt <= r.deploy.rec.CreatedAt &&
		(t.rec.IsUnready() || t.rec.ReadyCheck != "")
}

// rollBackInstance rolls back one instance. If inBatch is true, the instance may leave the new spec now, even if it is
// serving.
func (ro *rollouts) rollBackInstance(m *moveBudget, s *slot, instance uint32, inBatch bool) {
	prev := m.fallback().class
	old, t := s.onGen(m.gen), s.onOtherGen(m.gen)
	reason := fmt.Sprintf("rolling back to deploy %d", m.rec.Back)
	switch {
	case old == nil && t == nil:
		if len(s.live) == 0 {
			ro.services.startInstance(prev, s, instance)
		}
	case t == nil:
	case old != nil && (old.rec.Ready || !t.rec.Ready):
		ro.tasks.stop(t, reason)
	case old != nil: // t serves until the old spec is ready
		ro.makeRoom(m, old, t, reason)
	case !t.rec.Ready:
		ro.tasks.stop(t, reason)
		if len(s.live) == 0 {
			ro.services.startInstance(prev, s, instance)
		}
	case s.countActive() > 1: // the failed deploy was replacing a task of yet another one
		if older := s.live[0]; !older.rec.Ready {
			t = older
		}
		ro.tasks.stop(t, reason)
	case inBatch:
		ro.replaceServing(m, t, prev, reason)
	}
}

// checkRollbackDeadline fails a rollback that has made no progress by its deadline.
func (ro *rollouts) checkRollbackDeadline(r *rollout, n int) {
	if !ro.mesos.subscribed {
		return // checked again on subscription
	}
	if due := r.policy.FailsAt(r.rec, steps.Step{}, ro.deadlineStart(r)); due > ro.now {
		ro.touchAt(r.job, due)
		return
	}
	wait := r.job.stopWait
	if wait == "" {
		wait = ro.describeUnready(r, r.fallback().class.gen, n, ro.offers.explainTask)
	}
	ro.endDeploy(r.job, r.deploy, deployFailed, fmt.Sprintf("%s; the rollback to deploy %d made no progress for %s: %s",
		r.rec.Cause, r.rec.Back, r.policy.Deadline, strings.TrimSuffix(r.job.describeMix(n)+"; "+wait, "; ")))
}
