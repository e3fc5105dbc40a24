package core

import (
	"errors"
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// bounce replaces every task of a service, on the same spec.
func (ds *deploys) bounce(j *job, op Bounce, actor string) (Result, *Error) {
	if err := j.allows().Bounce(); errors.Is(err, allow.ErrDeploying) {
		return Result{}, ds.busyError(j)
	} else if err != nil {
		return skipped(j, err)
	}
	if number, version := ds.otherVolumes(j); version != 0 {
		return Result{}, conflict("a bounce would start deploy %d on the volumes of instance %d, which deploy %d has "+
			"opened: deploy the version that %s should run, or roll it back", j.rec.Deploy, number, version, j.rec.Key)
	}
	if set := j.setVersion(&phase{}); set != reconcile.None && set != j.target().class.version() {
		return Result{}, conflict("a bounce would give deploy %d traffic beside the blue-green set of deploy %d: "+
			"deploy the version that %s should run, or roll it back", j.rec.Deploy, set, j.rec.Key)
	}
	if op.Message == "" {
		op.Message = "bounce"
	}
	return ds.redeploy(j, j.target(), record.DeployKind_DEPLOY_KIND_BOUNCE, op.Notes, actor,
		&record.Rollout{OneByOne: op.Incremental, Unchecked: op.Unchecked}), nil
}

// restartInstance replaces the task of one instance. A task that is in backoff starts immediately instead.
func (ds *deploys) restartInstance(j *job, op RestartInstance, actor string) (Result, *Error) {
	if err := j.allows().RestartInstance(); err != nil {
		return skipped(j, err)
	}
	if j.isPerAgent() && !j.rec.HasInstance(op.Instance) {
		return Result{}, &Error{Kind: NotFound,
			Detail: fmt.Sprintf("%[1]s has no instance %[2]d: `perigee status %[1]s` lists them", j.rec.Key, op.Instance)}
	}
	if !j.rec.HasInstance(op.Instance) {
		return Result{}, &Error{
			Kind: NotFound,
			Detail: fmt.Sprintf("%s has no instance %d: it has %d, numbered from 0",
				j.rec.Key, op.Instance, j.rec.Instances),
		}
	}
	if op.Unchecked && ds.uncheckPendingStop(j.slot(op.Instance)) {
		return Result{Job: j.rec.Key, Revision: j.rec.Revision, Deploy: j.rec.Deploy, Changed: true}, nil
	}
	t := j.slot(op.Instance).toRestart()
	if t == nil {
		return Result{}, conflict("instance %d of %s has no task to restart now", op.Instance, j.rec.Key)
	}
	result := Result{Job: j.rec.Key, Revision: j.rec.Revision, Deploy: t.rec.Deploy, Task: t.rec.Id, Changed: true}
	message := "requested by " + actor
	if op.Reason != "" {
		message += ": " + op.Reason
	}
	for _, lost := range j.slot(op.Instance).presumedLost {
		ds.markForRestart(lost) // or its return would undo the restart
	}
	switch {
	case allow.Restart(t.rec, ds.now) != nil:
		result.Changed = false // it starts as soon as it may
		return result, nil
	case !t.launched():
		ds.endBackoff(t)
	default:
		ds.markForRestart(t)
		ds.editTask(t).UncheckedRestart = op.Unchecked
		ds.touch(j)
	}
	ds.emitTask(t, "task.restart_asked", message, "")
	return result, nil
}

// endBackoff lets a pending task start now, since a user has asked for another attempt.
func (ds *deploys) endBackoff(t *task) {
	rec := ds.editTask(t)
	rec.NotBefore, rec.QuickFailures = 0, 0
	ds.offers.enqueue(t)
}
