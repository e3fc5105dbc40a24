package core

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// beginRollout starts to move a job's instances to a deploy.
func (ro *rollouts) beginRollout(j *job, d *deploy, rec *record.Rollout) {
	rollout.Begin(rec, d.rec, ro.now)
	rec.StopsFirst = j.inheritsStopFirst(d)
	r := newRollout(j, d, rec)
	j.rollout = r
	ro.surveySidecars(j)
	ro.noteHealthSkip(j)
	ro.editRollout(r)
	ro.editJob(j).Withheld = 0
	j.rec.ServingOnly = 0
	if r.isBlueGreen() && !rec.IsBefore() {
		j.rec.Withheld = d.rec.Number
	}
	ro.offers.countDeploying(j)
	ro.touch(j)
}

// inheritsStopFirst reports whether a deploy that would start first replaces a version that allows no overlap.
func (j *job) inheritsStopFirst(d *deploy) bool {
	if d.class.spec.Update.StopFirst || j.rec.Paused {
		return false
	}
	return slices.ContainsFunc(j.deploys, func(old *deploy) bool {
		v := old.class.version()
		mayRun := old.class.tasks > 0 || v == j.stableVersion()
		return mayRun && v != d.class.version() && steps.ForbidsOverlap(j.classOf(v).spec, d.class.spec)
	})
}

// endRollout deletes a rollout: the deploy no longer moves anything. A blue-green set without traffic stops, with a
// reason.
func (ro *rollouts) endRollout(r *jobRollout, reason string) {
	j := r.job
	if j.hasWithheldSet() {
		ro.services.dropWithheldSet(j, reason)
	}
	ro.editRollout(r)
	r.gone = true
	j.rollout = nil
	ro.surveySidecars(j)
	ro.recheckReadiness(j.slots...)
	ro.retention.rolloutEnded = true
	rec := ro.editJob(j)
	rec.Withheld, rec.ServingOnly = 0, 0
	ro.endSwitch(j)
	ro.offers.countDeploying(j)
}

// setDeployState changes the state of a deploy. deployTransitions lists the changes that
// can happen.
func (ro *rollouts) setDeployState(j *job, d *deploy, state record.DeployState, reason string) {
	rec := ro.editDeploy(d)
	rec.State, rec.Reason = state, reason
	if state.Terminal() {
		rec.EndedAt = ro.now
	} else {
		rec.EndedAt = 0
	}
	ro.recordSecretOutcome(j, d)
	ro.emitDeploy(j, d, "deploy."+record.StateName(state), d.rec.Reason)
	if state.Terminal() {
		ro.touchGroupsOf(j.rec.Key)
	}
}

// endDeploy ends a deploy and its rollout.
func (ro *rollouts) endDeploy(j *job, d *deploy, state record.DeployState, reason string) {
	if r := j.rollout; r != nil && r.deploy == d {
		ro.cancelBefore(r, reason)
		stopReason := abandonedReason(d, state)
		if j.rec.Paused || j.rec.Removing {
			stopReason = j.stopReason()
		} else if j.rec.ServingOnly != 0 && !j.isRollingBack() {
			stopReason = r.takeoverReason()
		}
		ro.endRollout(r, stopReason)
	}
	ro.setDeployState(j, d, state, reason)
	ro.retention.pruneDeploys(j)
	ro.touch(j)
}

// describeProgress summarizes the progress of a deploy for users.
func (ro *rollouts) describeProgress(r *jobRollout) string {
	if r.rec.AwaitsResume {
		return steps.AwaitsResume
	}
	if r.rec.IsBefore() {
		return "it waits for update.before"
	}
	if r.rec.Phase == phaseRollingBack {
		return fmt.Sprintf("it is rolling back to deploy %d", r.rec.Back)
	}
	n, version := 0, r.deploy.class.version()
	for i := range r.job.slots {
		if r.job.isReadyOn(uint32(i), version) {
			n++
		}
	}
	text := fmt.Sprintf("%d of %d instances moved", n, r.job.rec.Instances)
	if r.rec.IsPaused() {
		text += "; it is " + steps.PausedText(r.rec)
	}
	return text
}
