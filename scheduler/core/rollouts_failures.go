package core

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxSidecarFailure limits an entry of Rollout.sidecar_failures, in bytes.
const maxSidecarFailure = 512

// countFailure counts a task that has failed by its own fault, if it is of the version that a rollout moves to.
func (ro *rollouts) countFailure(t *task) {
	r := t.job.inProgress()
	hasExited := t.rec.State == taskFailed || t.rec.State == taskFinished
	if r == nil || !hasExited || t.rec.Infrastructure || t.stopping() {
		return
	}
	switch {
	case t.class.version() != r.goal().version(), r.isBlameless(t.rec.Instance):
	case r.isRollback() && t.rec.ReadyAt == 0 && r.wasUnreadyBefore(t):
		rollout.UseRetry(ro.editRollout(r), t.rec.Instance)
	default:
		rollout.CountFailure(ro.editRollout(r), t.rec.Instance)
	}
}

// countRejected counts a task on the new spec that its load balancer did not accept.
func (ro *rollouts) countRejected(t *task) {
	if t.countsForDeploy() {
		rollout.CountFailure(ro.editRollout(t.job.rollout), t.rec.Instance)
	}
}

// countsForDeploy reports whether a task should be running the spec of a deploy in progress.
func (t *task) countsForDeploy() bool {
	r := t.job.rollout
	if r == nil || r.deploy.rec.State != deployInProgress {
		return false
	}
	return t.run == nil && t.class.version() == r.deploy.class.version() && !t.stopping()
}

// exhaustRetries gives up on an instance whose sidecar keeps failing.
func (s *state) exhaustRetries(r *jobRollout, instance uint32, problem string) {
	if !r.isOutOfRetries(instance) {
		rollout.CountSidecarFailure(s.editRollout(r), r.policy, instance, clip(problem, maxSidecarFailure))
	}
}

// failDeploy applies a remedy to a rollout that has failed. root is zero if cause says all that is known.
func (ro *rollouts) failDeploy(r *jobRollout, remedy rollout.Remedy, cause string, root api.Diagnosis) {
	j, d := r.job, r.deploy
	if !j.isRollingBack() { // otherwise the deploy has its own failure
		ro.recordFailure(d, cause, root)
	}
	if remedy == rollout.TakeOver {
		ro.makeStable(r)
	}
	ro.endSwitch(j)
	switch remedy {
	case rollout.PauseJob:
		ro.failAndPause(r, cause)
	case rollout.PauseDeploy:
		ro.rejectSecretsOf(j, d)
		ro.pauseDeploy(r, pauseByFailure, record.FailurePausePrefix+cause)
	case rollout.Undo:
		ro.beginRollback(r, deployRolledBack, cause)
	case rollout.Stop, rollout.TakeOver:
		ro.stopDeploy(r, cause)
	}
}

// stopDeploy ends a rollout that has failed, and leaves each instance on its version.
func (ro *rollouts) stopDeploy(r *jobRollout, cause string) {
	j, d := r.job, r.deploy
	switch {
	case j.isRollingBack():
		ro.recordConsequence(d, fmt.Sprintf(", and its rollback to deploy %d has stopped", r.rec.Back))
		cause = fmt.Sprintf("%s; the rollback to deploy %d has stopped: %s", r.rec.Cause, r.rec.Back, cause)
		cause += r.describeStopped()
		if r.awaitsSwitchBack() && r.rec.InstancesBefore > j.rec.Instances { // its repetition keeps the count
			ro.restoreInstanceCount(r)
		}
	case r.isRollback():
		ro.recordConsequence(d, ", and is not undone, since it is a rollback")
		cause += r.describeStopped()
	case r.policy.OnFailure == api.FailureRollsBack && r.fallback() == nil:
		ro.recordConsequence(d, ", and there is no earlier deploy to return to")
		cause += "; " + ro.noRollbackReason(d)
	case r.policy.OnFailure == api.FailureRollsBack && ro.keepsData(r):
		why := r.describeKeptData()
		ro.recordConsequence(d, ", and was not rolled back, "+why)
		cause += "; " + j.describeMix(int(j.rec.Instances)) + "; not rolled back, " + why
	default:
		ro.recordConsequence(d, ", and was not rolled back")
		cause = strings.TrimSuffix(cause+"; "+j.describeMix(int(j.rec.Instances)), "; ")
	}
	ro.endDeploy(j, d, deployFailed, cause)
}

// noRollbackReason describes the consequence of a job's first deploy ending without success.
func (ro *rollouts) noRollbackReason(d *deploy) string {
	if ro.groupDeploying(d) != nil { // the group says what becomes of the job
		return "there is no earlier deploy to return to"
	}
	return "there is no earlier deploy to return to, so its instances stay as they are"
}

// failAndPause ends a failed deploy that had resumed its job, and pauses the job again.
func (ro *rollouts) failAndPause(r *jobRollout, cause string) {
	j, d := r.job, r.deploy
	if r.fallback() != nil && !r.isRollback() {
		ro.adoptFallback(r)
		ro.restoreInstanceCount(r)
		if !d.class.isStateful() { // an instance with volumes stays on the version that has opened them
			ro.settleThrough(j, d.class.version())
		}
	}
	ro.recordConsequence(d, ", and the job is paused again")
	ro.endDeploy(j, d, deployFailed, cause+"; the job is paused again")
	ro.suspend(j, fmt.Sprintf("deploy %d failed", d.rec.Number), 0)
	ro.emit(&record.Event{Type: "job.paused", Job: j.rec.Key, Reason: j.rec.PauseReason, Actor: "perigee"})
}
