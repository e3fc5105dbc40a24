package core

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/core/rotation"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// decideRollback returns what a rollback to a deploy does. requested is 0 for the default.
func (j *job) decideRollback(requested uint32) record.Rollback {
	history := record.JobHistory{
		Job: j.rec, Deploys: j.deployRecords(), Tasks: j.liveInstances, Instances: j.instanceRecords,
	}
	if j.rollout != nil {
		history.Rollout = j.rollout.rec
	}
	return history.Rollback(requested)
}

// skipRollback responds to a rollback that an earlier one has made unnecessary.
func (ds *deploys) skipRollback(j *job, op RollBack, decision record.Rollback) (Result, *Error) {
	if decision.IsRefused(ds.now) {
		return Result{}, conflict("%s", decision.Explain())
	}
	result := unchanged(j)
	result.Warnings = []string{decision.Explain()}
	if op.Unchecked && decision.Action == record.RollbackUnderWay {
		result.Changed = ds.rollouts.uncheckRollout(j)
	}
	return result, nil
}

// rollBack reverses the deploy in progress, or redeploys an earlier spec.
func (ds *deploys) rollBack(j *job, op RollBack, decision record.Rollback, actor string) (Result, *Error) {
	if decision.Action == record.RollbackReverses {
		return ds.reverseRollout(j, j.rollout, op, actor)
	}
	to := j.deploy(decision.To)
	changesOnlySecrets := to != nil && ds.rotationOf(j).ChangesOnlySecrets(to.rec)
	verdict := allow.Redeploy(decision, to.record(), func() bool {
		return !changesOnlySecrets && to.runsLike(j.target()) && j.rollout == nil && !j.isMixed()
	})
	switch {
	case errors.Is(verdict, allow.ErrNoTarget):
		return Result{}, ds.noRollbackTargetError(j, op.To)
	case !j.activeRollout().admissionState().MayReplaceDeploy(op.Supersede):
		return Result{}, ds.busyError(j)
	case errors.Is(verdict, allow.ErrNoEffect):
		result := unchanged(j)
		if to != j.target() {
			result.Warnings = ds.rotationOf(j).ForRollback(to.rec, ds.rolledOutSecrets(to.class)).Warnings()
		}
		return result, nil
	case verdict != nil:
		return Result{}, conflictOf(verdict)
	case changesOnlySecrets:
		if err := ds.checkSecretsExist(to); err != nil {
			return Result{}, err
		}
	}
	if err := ds.admission.checkStored(admit.Request{Action: admit.Rollback}, j, to, op.Resolved); err != nil {
		return Result{}, err
	}
	if err := to.class.unit.ScheduleErr; err != nil {
		return Result{}, &Error{Kind: Invalid, Detail: err.Error()}
	}
	if op.Message == "" {
		op.Message = fmt.Sprintf("rollback to deploy %d", to.rec.Number)
	}
	warnings := slices.Concat(ds.scheduleWarnings(j, to.class.spec), j.keptCountWarnings(to))
	result := ds.startRollback(j, to, decision.Earlier, op.Notes, actor)
	result.Warnings = slices.Concat(result.Warnings, warnings, ds.listerWarnings(j, to.class.spec))
	result.Warnings = append(result.Warnings, ds.newStayCheck().warnings(j, j.requested().class)...)
	return result, nil
}

// redeploy deploys the spec of an earlier deploy.
func (ds *deploys) redeploy(
	j *job, source *deploy, kind record.DeployKind, notes Notes, actor string, rec *record.Rollout,
) Result {
	again := redeployment{source: source, kind: kind}
	again.secrets = ds.rotationOf(j).ForRedeploy(ds.rolledOutSecrets(source.class))
	if kind != record.DeployKind_DEPLOY_KIND_ROLLBACK {
		again.origin = rotation.Origin(source.rec)
	}
	return ds.startRedeployment(j, again, notes, actor, rec)
}

// redeployment describes a new deploy of an earlier one's spec.
type redeployment struct {
	source   *deploy
	kind     record.DeployKind
	secrets  rotation.Choice
	origin   uint32 // for record.Deploy.Origin
	isRepeat bool   // of a rollback that has stopped
}

func (ds *deploys) startRedeployment(
	j *job, again redeployment, notes Notes, actor string, rec *record.Rollout,
) Result {
	source := again.source
	ds.supersede(j, fmt.Sprintf("superseded by deploy %d", j.nextDeploy()))
	ds.runs.decideCron(j)
	d := &deploy{entry: entryOf(&record.Deploy{Job: j.rec.Key, Number: j.nextDeploy(), Spec: source.rec.Spec,
		Image: source.rec.Image, Signatures: source.rec.Signatures, Digest: source.rec.Digest,
		Defaults: source.rec.Defaults, Variables: source.rec.Variables})}
	ds.addDeploy(ds.newClass(j, d, source.class.unit), notes, actor)
	d.rec.Kind, d.rec.Of, d.rec.Origin = again.kind, source.rec.Number, again.origin
	d.rec.Secrets = again.secrets.Pins()
	changesSpec := again.kind == record.DeployKind_DEPLOY_KIND_ROLLBACK && d.rec.Digest != j.target().rec.Digest
	undoesInPlace := changesSpec && ds.needsNoNewTasks(j, d, source.class.unit)
	if undoesInPlace || again.isRepeat && j.canKeepTasksFor(d) {
		ds.keepTasksFor(j, d)
		rec.SkipsStandby = true
	}
	ds.restoreTaskJobs(j, d, source, notes, actor)
	rec.InstancesBefore, rec.ScaleBefore = j.rec.Instances, j.snapshotScale()
	ds.startDeploy(j, d, rec)
	result := ds.bumpRevision(j)
	result.Began = true
	result.Warnings = append(steps.HealthSkipWarnings(j.rec, d.class.spec), again.secrets.Warnings()...)
	return result
}

// canKeepTasksFor reports whether a rollback that has stopped has left tasks that its repetition would start again.
func (j *job) canKeepTasksFor(d *deploy) bool {
	last := j.target()
	isBack := func(t *task) bool { return t.class.version() == last.class.version() && !t.stopping() }
	return d.runsLike(last) && maps.Equal(d.rec.Secrets, last.rec.Secrets) && j.hasLiveTask(isBack)
}

// keepTasksFor makes the tasks of the current deploy count for a rollback to the same version. Those in backoff start now.
func (ds *deploys) keepTasksFor(j *job, d *deploy) {
	d.rec.Generation = j.target().rec.TaskGeneration()
	d.class.generation = d.rec.Generation
	for _, s := range j.slots {
		if t := s.onVersion(d.class.version()); t != nil && !t.launched() && t.rec.NotBefore > ds.now {
			ds.endBackoff(t)
		}
	}
}

// reverseRollout rolls back a deploy that is in progress or still keeps its old set.
func (ds *deploys) reverseRollout(j *job, r *jobRollout, op RollBack, actor string) (Result, *Error) {
	verdict := allow.Reverse(r.rec, r.fallback().record())
	if errors.Is(verdict, allow.ErrNoEffect) {
		ds.recordEndedBy(r.deploy, cmp.Or(r.deploy.rec.EndedBy, actor))
		result := unchanged(j)
		result.Deploy = r.deploy.rec.Number
		return result, nil
	}
	if verdict != nil {
		return Result{}, conflictOf(verdict)
	}
	reason := "rolled back by " + actor
	if op.Message != "" {
		reason += ": " + op.Message
	}
	result := ds.bumpRevision(j)
	result.Deploy, result.Warnings = r.deploy.rec.Number, ds.dataWarnings(r.deploy, r.fallback())
	result.Warnings = append(result.Warnings, ds.rotationOf(j).ForReversal(r.fallback().rec).Warnings()...)
	ds.recordEndedBy(r.deploy, actor)
	ds.rollouts.beginRollback(r, deployRolledBack, reason+ds.interruptionNote(r))
	return result, nil
}

// noRollbackTargetError explains that a job lacks the deploy to return to. requested is 0 for the default.
func (ds *deploys) noRollbackTargetError(j *job, requested uint32) *Error {
	if requested != 0 {
		var kept []string
		for _, d := range j.deploys {
			kept = append(kept, strconv.FormatUint(uint64(d.rec.Number), 10))
		}
		return &Error{Kind: NotFound, Detail: fmt.Sprintf(
			"%s has no deploy %d, or it is no longer kept: choose one of %s",
			j.rec.Key, requested, strings.Join(kept, ", "))}
	}
	err := conflict("%s has no earlier successful deploy whose spec differs from deploy %d", j.rec.Key, j.rec.Deploy)
	if ds.rotationOf(j).BeforeRotation() != nil {
		err.Detail += ": `perigee secret rollback NAME` takes back the new value of a secret"
	}
	return err
}
