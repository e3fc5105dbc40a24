package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// steer controls a deploy in progress as a user requested.
func (ro *rollouts) steer(j *job, op SteerDeploy, actor string) (Result, *Error) {
	r := j.inProgress()
	if op.Number != 0 && (r == nil || r.deploy.rec.Number != op.Number) {
		d := j.deploy(op.Number)
		if d == nil {
			return Result{}, &Error{
				Kind:   NotFound,
				Detail: fmt.Sprintf("%s has no deploy %d, or it is no longer kept", j.rec.Key, op.Number),
			}
		}
		return Result{}, conflict("deploy %d of %s has already ended: %s",
			op.Number, j.rec.Key, record.StateName(d.rec.State))
	}
	if r == nil {
		return Result{}, conflict("%s has no deploy in progress", j.rec.Key)
	}
	by := "by " + actor
	if op.Reason != "" {
		by += ": " + op.Reason
	}
	result := Result{Job: j.rec.Key, Revision: j.rec.Revision, Deploy: r.deploy.rec.Number}
	if op.Action == SteerCancel && !r.isRollback() {
		result.Warnings = ro.dataWarnings(r.deploy, r.fallback())
	}
	changed, err := ro.steerRollout(r, op, by)
	result.Changed = changed
	return result, err
}

func (ro *rollouts) steerRollout(r *jobRollout, op SteerDeploy, by string) (changed bool, err *Error) {
	number := r.deploy.rec.Number
	if op.Unchecked {
		if changed = ro.uncheckRollout(r.job); !r.rec.IsPaused() {
			return changed, nil
		}
	}
	if err := rollout.CheckSteering(r.rec); err != nil {
		return false, conflictOf(err)
	}
	switch op.Action {
	case SteerPause:
		if r.rec.IsPaused() {
			return false, nil
		}
		ro.pauseDeploy(r, pauseByPerson, by)
	case SteerResume:
		if !r.rec.IsPaused() {
			return false, nil
		}
		ro.resumeDeploy(r, by)
	case SteerPromote:
		if at := r.step(int(r.job.rec.Instances)).Index + 1; op.Step != 0 && int(op.Step) != at {
			return false, conflict("deploy %d of %s is at step %d, not %d, so it was not promoted",
				number, r.job.rec.Key, at, op.Step)
		}
		return ro.promote(r, op.Full, by)
	case SteerPulse:
		return ro.pulse(r), nil
	case SteerCancel:
		ro.recordEndedBy(r.deploy, ro.actor)
		ro.cancelDeploy(r, "cancelled "+by)
	}
	return true, nil
}

// pulse allows a deploy to continue for another interval.
func (ro *rollouts) pulse(r *jobRollout) (changed bool) {
	if !r.rec.PulseMissed && ro.now-r.rec.PulseAt < 1000 {
		return false // the last one was just now
	}
	wasMissed := r.rec.PulseMissed
	rollout.Pulse(ro.editRollout(r), ro.now)
	if wasMissed {
		ro.offers.countDeploying(r.job)
		ro.emitDeploy(r.job, r.deploy, "deploy.goes_on", "its pulse is back")
	}
	ro.touch(r.job)
	return true
}

// promote skips the remaining conditions of the current deploy step, or of all steps if full is set.
func (ro *rollouts) promote(r *jobRollout, full bool, by string) (changed bool, err *Error) {
	if hasEffect, err := rollout.CheckPromotion(r.rec, r.step(int(r.job.rec.Instances)), full); !hasEffect {
		return false, conflictOf(err)
	}
	if full {
		ro.editRollout(r).PromotedFully = true
	} else {
		ro.editRollout(r).Promoted = true
	}
	ro.emitDeploy(r.job, r.deploy, "deploy.promoted", by)
	ro.touch(r.job)
	return true, nil
}

// cancelDeploy ends a deploy, and rolls its instances back if possible. A rollback only stops.
func (ro *rollouts) cancelDeploy(r *jobRollout, reason string) {
	j, d := r.job, r.deploy
	reason += ro.interruptionNote(r)
	switch from := j.deploy(d.rec.From); {
	case r.isRollback() && !r.rec.AwaitsResume: // the version that it leaves returns only by name
		ro.endDeploy(j, d, deployCancelled, reason+r.describeStopped())
	case r.fallback() != nil:
		ro.beginRollback(r, deployCancelled, reason)
	case r.rec.IsBefore():
		ro.endDeploy(j, d, deployCancelled, reason+"; no instance was touched")
	case r.rec.AwaitsResume && from != nil: // from may not have succeeded either, but it was the job's target
		ro.editJob(j).Deploy = from.rec.Number
		ro.restoreInstanceCount(r)
		ro.endDeploy(j, d, deployCancelled, reason+resumeHint(from.rec.Number))
	case j.rec.Paused:
		ro.endDeploy(j, d, deployCancelled, reason+"; there is no earlier deploy to return to"+resumeHint(d.rec.Number))
	default:
		ro.endDeploy(j, d, deployCancelled, reason+"; "+ro.noRollbackReason(d))
	}
}
