package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Pausing a job stops all of its tasks. A deploy that is moving instances waits until the job is resumed. One that is
// rolling back, or keeps an old set, has nothing left to do. A deploy requested during the pause starts afterwards.

// awaitResume holds a deploy until its job is resumed. Then all instances start on it together.
func (ro *rollouts) awaitResume(j *job, d *deploy, rec *record.Rollout) {
	rec.FromPause, rec.AwaitsResume = true, true
	ro.beginRollout(j, d, rec)
	ro.editDeploy(d).Reason = steps.AwaitsResume
	ro.emitDeploy(j, d, "deploy.held", d.rec.Reason)
}

// suspend pauses a job: none of its tasks start, and the tasks of a service stop.
func (ro *rollouts) suspend(j *job, reason string, until int64) {
	rec := ro.editJob(j)
	rec.Paused, rec.PauseReason = true, reason
	if until == 0 {
		ro.dropTimed(j, timedPause)
	}
	ro.offers.countDeploying(j)
	ro.offers.dequeueJob(j)
	ro.touch(j)
}

// pauseRollout adapts the rollout of a job that was just paused.
func (ro *rollouts) pauseRollout(j *job) {
	switch r := j.rollout; {
	case r == nil:
	case r.rec.IsBefore():
		ro.editRollout(r).Resumed = false
	case r.rec.Phase == phaseRollingBack:
		ro.endPausedRollback(r)
	case r.rec.Phase == phaseKeeping:
		ro.emitDeploy(j, r.deploy, "deploy.old_set_stopped", "the job is paused")
		ro.endRollout(r, j.stopReason())
	}
}

// endPausedRollback ends the rollback of a paused job, which has no running instances to roll back.
func (ro *rollouts) endPausedRollback(r *jobRollout) {
	if r.awaitsSwitchBack() {
		ro.restoreInstanceCount(r)
	}
	ro.settleThrough(r.job, r.deploy.class.version())
	ro.endDeploy(r.job, r.deploy, r.rec.Outcome, r.rec.Cause+resumeHint(r.rec.Back))
}

func resumeHint(deploy uint32) string {
	return fmt.Sprintf("; this job is paused, and starts on its deploy %d when it is resumed", deploy)
}

// resumeRollout continues the deploy of a resumed job. All instances restart, so the current deploy step starts over.
func (ro *rollouts) resumeRollout(j *job) {
	r := j.inProgress()
	if r == nil {
		return
	}
	hasNotBegun := r.rec.AwaitsResume
	rollout.ResumeJob(ro.editRollout(r), r.step(int(j.rec.Instances)), ro.now)
	ro.offers.countDeploying(j)
	if hasNotBegun {
		ro.editDeploy(r.deploy).Reason = ""
		ro.emitDeploy(j, r.deploy, "deploy.goes_on", "the job is resumed")
	}
}

func (ro *rollouts) pauseDeploy(r *jobRollout, by record.RolloutPause, reason string) {
	rollout.Hold(ro.editRollout(r), by, reason)
	ro.offers.countDeploying(r.job)
	ro.emitDeploy(r.job, r.deploy, "deploy.paused", reason)
	ro.touch(r.job)
}

func (ro *rollouts) resumeDeploy(r *jobRollout, by string) {
	rollout.Resume(ro.editRollout(r), r.step(int(r.job.rec.Instances)), ro.now)
	ro.offers.countDeploying(r.job)
	ro.emitDeploy(r.job, r.deploy, "deploy.resumed", by)
	ro.touch(r.job)
}
