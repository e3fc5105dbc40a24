package core

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// noRollbackReason describes the consequence of a job's first deploy ending without success.
func (ro *rollouts) noRollbackReason(d *deploy) string {
	if ro.groupDeploying(d) != nil { // the group says what becomes of the job
		return "there is no earlier deploy to return to"
	}
	return "there is no earlier deploy to return to, so its instances stay as they are"
}

// failDeploy applies the job's failure policy to a failed deploy. root is zero if cause says all that is known.
func (ro *rollouts) failDeploy(r *rollout, cause string, root api.Diagnosis) {
	j, d := r.job, r.deploy
	ro.recordFailure(d, cause, root)
	ro.endSwitch(j)
	switch {
	case r.rec.Resumed:
		ro.failAndPause(r, cause)
	case r.policy.OnFailure == api.FailurePauses:
		ro.rejectSecretsOf(j, d)
		ro.pauseDeploy(r, "it failed: "+cause, cause)
	case r.rollsBackOnFailure() && r.rec.OldIsDown:
		ro.failWithoutUndoing(r, cause)
	case r.rollsBackOnFailure():
		ro.beginRollback(r, deployRolledBack, cause)
	case r.policy.OnFailure == api.FailureRollsBack && r.keepsData():
		why := r.describeKeptData()
		ro.recordConsequence(d, ", and was not rolled back, "+why)
		ro.endDeploy(j, d, deployFailed, cause+"; "+j.describeMix(int(j.rec.Instances))+"; not rolled back, "+why)
	case r.policy.OnFailure == api.FailureRollsBack:
		ro.recordConsequence(d, ", and there is no earlier deploy to return to")
		ro.endDeploy(j, d, deployFailed, cause+"; "+ro.noRollbackReason(d))
	default:
		ro.recordConsequence(d, ", and was not rolled back")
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
	ro.recordConsequence(d, ", and the job is paused again")
	ro.endDeploy(j, d, deployFailed, cause+"; the job is paused again")
	ro.suspend(j, fmt.Sprintf("deploy %d failed", d.rec.Number), 0)
	ro.emit(&record.Event{Type: "job.paused", Job: j.rec.Key, Reason: j.rec.PauseReason, Actor: "perigee"})
}

// beginRollback starts rolling a deploy's instances back to the previous deploy. When they are back, the deploy ends
// with outcome.
func (ro *rollouts) beginRollback(r *rollout, outcome record.DeployState, cause string) {
	j, d := r.job, r.deploy
	if r.rec.IsBefore() && j.target() == r.fallback() && !j.runsOtherVersions() {
		ro.endDeploy(j, d, outcome, cause+"; no instance was touched")
		return
	}
	ro.cancelBefore(r, cause)
	ro.endSwitch(j)
	ro.supersedeScaling(j, r.fallback())
	rec := ro.editRollout(r)
	rec.Outcome, rec.Cause = outcome, cause
	rec.Paused, rec.PauseReason = false, ""
	rec.Unchecked = false // the user has accepted the risk of other stops
	rec.StepAt, rec.ProgressAt, rec.MaxStable, rec.StableAt = ro.now, ro.now, 0, 0
	ro.editJob(j).Deploy = rec.Back
	j.rec.Stable = rec.Back
	if rec.Phase != phaseKeeping {
		ro.restoreInstanceCount(r)
		ro.reverseServerSetSwitch(r)
	} else if !ro.trySwitchBack(r) {
		cause += fmt.Sprintf("; deploy %d serves until deploy %d is ready", d.rec.Number, rec.Back)
	}
	ro.setPhase(r, phaseRollingBack)
	ro.setDeployState(j, d, deployRollingBack, cause)
	ro.releaseUnannounced(j)
	if j.rec.Paused {
		ro.endPausedRollback(r)
	} else if r.hasReplacedNothing() {
		ro.endDeploy(j, d, outcome, cause+"; no task was replaced")
	}
	ro.touch(j)
}

// restoreInstanceCount restores the number of instances if the deploy, or the autoscaling that it began, changed it.
func (ro *rollouts) restoreInstanceCount(r *rollout) {
	wasOverridden := r.rec.ScaleBefore.GetTimedScale() != nil && !r.rec.IsBefore()
	if r.rec.InstancesChanged || wasOverridden || r.job.rec.Autoscaling != nil {
		ro.restoreScale(r.job, r.rec.InstancesBefore, r.rec.ScaleBefore, "perigee")
	}
}

// rollbackPhase returns instances to the previous deploy, highest first, in batches as large as the deploy's largest.
func (ro *rollouts) rollbackPhase(r *rollout, n int) phase {
	p := phase{instances: n, next: r.fallback().class, first: n, rest: reconcile.Later, isRollback: true,
		batch: r.policy.RollbackBatch(r.rec, n)}
	for unfinished := 0; p.first > 0 && unfinished < p.batch; {
		p.first--
		instance := r.job.rec.InstanceAt(p.first)
		s := r.job.slot(instance)
		if !r.isBack(instance) && !ro.services.isLeftBehind(r, s) && !ro.isStranded(s) {
			unfinished++
		}
	}
	return p
}

// isStranded reports whether an ordinary instance can do nothing until its agent returns. It holds up no other.
func (ro *rollouts) isStranded(s *slot) bool {
	isReachable := func(t *task) bool { return !ro.isAway(t) }
	return s.agent == "" && len(s.live) > 0 && !slices.ContainsFunc(s.live, isReachable)
}

// isUntouchedAndDown reports whether an instance has never left the earlier version, and is broken or away. A rollback
// cannot repair that.
func (sv *services) isUntouchedAndDown(r *rollout, s *slot) bool {
	state := s.state()
	if state.Served != r.fallback().class.version() || state.Exit == instance.MadeWay || r.job.hasWithheldSet() {
		return false
	}
	return sv.isBrokenOrAway(s)
}

// isBack reports whether a rollback has nothing more to do for an instance.
func (r *rollout) isBack(instance uint32) bool {
	return r.job.isReadyOn(instance, r.fallback().class.version()) || r.isUntouchedAndUnready(r.job.slot(instance))
}

// checkRollback records the progress of a rollback, and ends it once all instances are back.
func (ro *rollouts) checkRollback(r *rollout, n int) {
	prev := r.fallback()
	stable := 0
	var behind []uint32
	for i := n - 1; i >= 0; i-- {
		instance := r.job.rec.InstanceAt(i)
		if r.isBack(instance) {
			stable++
		} else if ro.services.isLeftBehind(r, r.job.slot(instance)) {
			stable++
			behind = append(behind, instance)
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
	if stable == n && ro.awaitTraffic(r) {
		return
	}
	if stable == n {
		reason := r.rec.Cause + fmt.Sprintf("; the instances are back on deploy %d", r.rec.Back)
		var warnings []string
		if len(behind) > 0 {
			blocked := ro.describeBlocked(r.job, behind)
			reason += ", except where an agent prevents that: " + blocked
			warnings = []string{"not all instances are back: " + blocked}
		}
		if t := ro.findUnconfirmed(r.job, prev.class.version()); t != nil {
			reason += "; " + ro.describeWait(t)
		}
		for _, number := range behind {
			ro.stopOutdatedAway(r.job, number)
		}
		dataWarnings := ro.dataWarnings(r.deploy, prev)
		reason = strings.Join(append([]string{reason}, dataWarnings...), "; ")
		ro.recordRollbackWarnings(r.deploy, slices.Concat(dataWarnings, warnings))
		ro.settleThrough(r.job, r.deploy.class.version())
		ro.endDeploy(r.job, r.deploy, r.rec.Outcome, reason)
		return
	}
	ro.checkRollbackDeadline(r, n)
}

// isUntouchedAndUnready reports whether an instance has only its task from before the deploy, whose readiness check
// fails. A rollback cannot repair that, so it does not wait for it.
func (r *rollout) isUntouchedAndUnready(s *slot) bool {
	t := s.onVersion(r.fallback().class.version())
	return t != nil && s.countActive() == 1 && t.rec.CreatedAt <= r.deploy.rec.CreatedAt &&
		(t.rec.IsUnready() || t.rec.GetReadyCheck() != "") && !s.isLeftover(t)
}

// checkRollbackDeadline fails a rollback that has made no progress by its deadline.
func (ro *rollouts) checkRollbackDeadline(r *rollout, n int) {
	if !ro.mesos.subscribed {
		return // checked again on subscription
	}
	if ro.holdDeadline(r) {
		return
	}
	if ro.awaitDeadline(r, steps.Step{}) {
		return
	}
	if ro.extendDeadline(r) {
		return
	}
	wait := r.job.stopWait
	if wait == "" {
		wait = ro.describeUnready(r, r.fallback().class.version(), n, ro.offers.explainTask)
	}
	ro.recordConsequence(r.deploy, fmt.Sprintf(", and its rollback to deploy %d made no progress", r.rec.Back))
	ro.endDeploy(r.job, r.deploy, deployFailed, fmt.Sprintf("%s; the rollback to deploy %d made no progress for %s: %s",
		r.rec.Cause, r.rec.Back, r.policy.Deadline, strings.TrimSuffix(r.job.describeMix(n)+"; "+wait, "; ")))
}

// describeRollbackOutage returns which other system keeps the tasks of a rollback from serving, or "". Their version
// has worked before, and undoing the rollback would leave the job on the one that has not.
func (ro *rollouts) describeRollbackOutage(j *job) string {
	if !j.rollout.isRollback() {
		return ""
	}
	if j.rollout.awaitsServerSetBack() {
		return "the " + serverSetWait
	}
	if j.upstreams != nil && j.target().class.spec.Balancer != nil && j.rollout.outlastsBalancer() {
		if problem := j.upstreams.rec.Problem(ro.now); problem != "" {
			return problem
		}
	}
	for number, s := range j.slots {
		if _, isSteady := j.steadyOn(uint32(number)); isSteady {
			continue
		}
		t := s.onVersion(j.target().class.version())
		if t != nil && t.rec.Proven && ro.awaitsServerSet(t) && !j.rollout.triesOtherServerSet() {
			return fmt.Sprintf("instance %d is waiting to be announced in ZooKeeper", number)
		}
		if t == nil || t.rec.RunningAt != 0 {
			continue
		}
		if t.rec.State == taskStarting && strings.HasPrefix(t.rec.Message, api.CredentialWaitPrefix) {
			return fmt.Sprintf("instance %d %s", number, t.rec.Message)
		}
	}
	return ""
}

// outlastsBalancer reports whether a rollout, which may be nil, waits for as long as the load balancer refuses its
// tasks. One that returns to other settings does not: another service may have taken its path.
func (r *rollout) outlastsBalancer() bool { return r.isRollback() && !r.triesOtherBalancerSettings() }

// triesOtherBalancerSettings reports whether undoing a rollout would change the settings of its load balancer.
func (r *rollout) triesOtherBalancerSettings() bool {
	hasWayBack := r.rec.Phase != phaseRollingBack && r.fallback() != nil
	return hasWayBack && !reflect.DeepEqual(r.deploy.class.spec.Balancer, r.fallback().class.spec.Balancer)
}
