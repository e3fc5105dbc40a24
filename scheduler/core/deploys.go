package core

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// putJob creates a job, or deploys a new spec of it.
func (ds *deploys) putJob(op PutJob, actor string) (Result, *Error) {
	if err := ds.checkPut(op); err != nil {
		return Result{}, err
	}
	j := ds.jobByKey[op.Spec.Job]
	if j == nil {
		return ds.createJob(op, actor)
	}
	if same, err := ds.putUnchanged(j, op, actor); same != nil || err != nil {
		if err != nil {
			return Result{}, err
		}
		return *same, nil
	}
	ds.supersede(j, fmt.Sprintf("superseded by deploy %d", j.nextDeploy()))
	ds.runs.decideCron(j) // by the old schedule
	d, err := ds.addDeploy(j, op.Canonical, op.Checked, op.Notes, actor)
	if err != nil {
		return Result{}, err
	}
	ds.deployParts(j, d, op, actor)
	if inPlace(j.target(), op) && maps.Equal(d.rec.Secrets, j.target().rec.Secrets) {
		d.rec.Kind, d.rec.Generation = record.DeployKind_DEPLOY_KIND_IN_PLACE, j.target().rec.TasksOf()
		d.class.gen = d.rec.Generation
	}
	before := j.rec.Instances
	if n := op.Spec.Instances; n != nil {
		ds.setInstances(j, uint32(*n), actor)
		ds.dropTimed(j, timedScale)
	}
	ds.startDeploy(j, d, &record.Rollout{InstancesBefore: before, InstancesChanged: before != j.rec.Instances, Resumed: op.Resume && j.rec.Paused})
	result := ds.changed(j)
	result.Began = true
	result.Warnings = ds.warnings(j, op)
	return result, nil
}

func (ds *deploys) warnings(j *job, op PutJob) []string {
	return slices.Concat(op.Spec.Warnings(), ds.placer.Warnings(j.target().class.placing), ds.breaks(j, j.target().class.spec))
}

// begins reports whether a spec needs a deploy.
func (ds *deploys) begins(op PutJob) bool {
	j := ds.jobByKey[op.Spec.Job]
	return j == nil || !sameButInstances(j.target().rec.Spec, op) || j.isMixed()
}

// checkPut returns why a spec cannot be deployed, before anything is changed.
func (ds *deploys) checkPut(op PutJob) *Error {
	if n := op.Spec.Instances; n != nil {
		if err := ds.tooMany(op.Spec.Job, *n); err != nil {
			return err
		}
	}
	j := ds.jobByKey[op.Spec.Job]
	if err := ds.quotas.refuse(ds.wishOf(op.Spec)); err != nil {
		return err
	}
	if err := cmp.Or(ds.refuseNewFields(op.Spec), ds.refuseVolumes(op.Spec), ds.refuseGuests(op.Spec), ds.refuseOutputs(op.Spec), ds.secrets.refuse(op.Spec), ds.refuseBalancer(op.Spec, ds.wishOf(op.Spec).instances), ds.refuseWorkflow(op)); err != nil {
		return err
	}
	if j == nil {
		if op.IfMatch != nil {
			return &Error{Kind: Stale, Detail: fmt.Sprintf("there is no job %s, so its revision cannot match", op.Spec.Job)}
		}
		return nil
	}
	if err := refuseOwner(j, op.workflow); err != nil {
		return err
	}
	switch err := stale(j, op.IfMatch); {
	case op.Create:
		return &Error{Kind: Stale, Detail: fmt.Sprintf("%s already exists", j.rec.Key)}
	case err != nil:
		return err
	case j.rec.Removing:
		return conflict("%s is being removed: wait until it is gone", j.rec.Key)
	case j.kind() != op.Spec.Kind:
		return conflict("%s is a %s job and cannot become a %s job: remove it first", j.rec.Key, j.kind(), op.Spec.Kind)
	case j.underWay() != nil && !op.Supersede && !sameButInstances(j.target().rec.Spec, op):
		return ds.busy(j)
	}
	return nil
}

// wishOf returns what a spec wants to run.
func (ds *deploys) wishOf(spec *api.Spec) wish {
	w := wish{spec: spec, instances: 1}
	switch j := ds.jobByKey[spec.Job]; {
	case spec.Instances != nil:
		w.instances = *spec.Instances
	case j != nil:
		w.instances = int(j.rec.Instances)
	}
	return w
}

// busy returns the error for a second deploy while one is in progress.
func (ds *deploys) busy(j *job) *Error {
	r := j.inProgress()
	return &Error{Kind: Conflict, Deploy: r.deploy.rec.Number,
		Detail: fmt.Sprintf("deploy %d of %s is in progress (%s): wait for it, or supersede it", r.deploy.rec.Number, j.rec.Key, ds.rollouts.progress(r))}
}

// putUnchanged handles a spec that needs no deploy. It returns nil if the spec needs one.
func (ds *deploys) putUnchanged(j *job, op PutJob, actor string) (*Result, *Error) {
	if !sameButInstances(j.target().rec.Spec, op) || j.isMixed() {
		return nil, nil
	}
	result := unchanged(j)
	if n := op.Spec.Instances; n != nil && uint32(*n) != j.rec.Instances {
		scaled, err := ds.jobs.scaleJob(j, ScaleJob{Instances: *n}, actor)
		if err != nil {
			return nil, err
		}
		result = scaled
	}
	if op.Resume && j.rec.Paused {
		if !result.Changed {
			result = ds.changed(j)
		}
		if r := j.inProgress(); r != nil && r.rec.AwaitsResume {
			ds.editRollout(r).Resumed = true
		}
		ds.jobs.setResumed(j, actor)
	}
	return &result, nil
}

func (ds *deploys) createJob(op PutJob, actor string) (Result, *Error) {
	j := newJob(&record.Job{Key: op.Spec.Job, CreatedAt: ds.now, Instances: 1, Workflow: op.workflow})
	d, err := ds.addDeploy(j, op.Canonical, op.Checked, op.Notes, actor)
	if err != nil {
		return Result{}, err
	}
	if n := op.Spec.Instances; n != nil {
		ds.editJob(j).Instances = uint32(*n)
	}
	ds.deployParts(j, d, op, actor)
	ds.jobByKey[j.rec.Key] = j
	ds.emit(&record.Event{Type: "job.created", Job: j.rec.Key, Actor: actor})
	ds.startDeploy(j, d, &record.Rollout{})
	result := ds.changed(j)
	result.Created, result.Began = true, true
	result.Warnings = ds.warnings(j, op)
	return result, nil
}

// sameButInstances reports whether a new spec equals a stored one, apart from the number
// of instances.
func sameButInstances(stored []byte, op PutJob) bool {
	return bytes.Equal(stored, op.Canonical) || sameBut(stored, op.Spec, func(s *api.Spec) { s.Instances = nil })
}

// inPlace reports whether a spec differs from that of a deploy only in fields that do not
// affect its tasks.
func inPlace(d *deploy, op PutJob) bool {
	return op.Spec.Kind == api.KindService && d.rec.State == deploySucceeded && sameBut(d.rec.Spec, op.Spec, (*api.Spec).ClearInPlace)
}

// sameBut compares specs, including their defaults, after blank has cleared some fields.
func sameBut(stored []byte, sent *api.Spec, blank func(*api.Spec)) bool {
	old, err := api.ParseSpec(stored)
	if err != nil {
		return false
	}
	before, now := old.WithDefaults(), sent.WithDefaults()
	blank(&before)
	blank(&now)
	a, err1 := before.Canonical()
	b, err2 := now.Canonical()
	return err1 == nil && err2 == nil && bytes.Equal(a, b)
}

// supersede ends the rollout of a job, whether it moves instances or keeps an old set.
func (ds *deploys) supersede(j *job, reason string) {
	r := j.rollout
	switch {
	case r == nil:
	case r.rec.Phase == phaseKeeping:
		ds.stopOldSet(r, reason)
	default:
		if from := j.deploy(r.deploy.rec.From); r.rec.AwaitsResume && from != nil {
			ds.editJob(j).Deploy = from.rec.Number // the last one that ran
		}
		ds.rollouts.endDeploy(j, r.deploy, deploySuperseded, reason)
	}
}

// stopOldSet stops the old set of a blue-green deploy before its time is over.
func (ds *deploys) stopOldSet(r *rollout, reason string) {
	for _, s := range r.job.slots {
		for t := s.other(r.deploy.class.gen); t != nil; t = s.other(r.deploy.class.gen) {
			ds.tasks.stop(t, reason)
		}
	}
	ds.rollouts.endRollout(r)
}

// addDeploy adds a deploy, without making it the job's current one.
func (ds *deploys) addDeploy(j *job, canonical []byte, checked Checked, notes Notes, actor string) (*deploy, *Error) {
	if notes.Author == "" {
		notes.Author = actor
	}
	d := &deploy{entry: entryOf(&record.Deploy{
		Job: j.rec.Key, Number: j.nextDeploy(), Spec: canonical, Image: checked.Image, Signatures: checked.Signatures, Digest: api.Digest(canonical),
		Author: notes.Author, Message: notes.Message, Links: notes.Links, From: j.rec.Deploy,
		CreatedAt: ds.now, State: deployInProgress,
	})}
	cl, err := ds.newClass(j, d)
	if err != nil {
		return nil, &Error{Kind: Invalid, Detail: err.Error()}
	}
	d.class, d.rec.Secrets = cl, ds.secrets.pin(cl.spec)
	if s := cl.spec.Schedule; s != nil {
		if _, err := cron.Parse(s.Cron, s.Zone); err != nil {
			return nil, &Error{Kind: Invalid, Detail: err.Error()}
		}
	}
	ds.editJob(j).LastDeploy = d.rec.Number
	j.deploys = append(j.deploys, d)
	ds.editDeploy(d)
	return d, nil
}

// startDeploy makes a deploy the job's current one, and starts its rollout with rec.
func (ds *deploys) startDeploy(j *job, d *deploy, rec *record.Rollout) {
	rec.Back = j.stableBefore(d)
	ds.editJob(j).Deploy = d.rec.Number
	ds.emitDeploy(j, d, "deploy.started", d.rec.Reason)
	if rec.Resumed {
		ds.jobs.setResumed(j, d.rec.Author)
	}
	spec := d.class.spec
	switch {
	case spec.Kind != api.KindService:
		ds.succeedAtOnce(j, d, "")
	case d.rec.Kind == record.DeployKind_DEPLOY_KIND_IN_PLACE:
		ds.succeedAtOnce(j, d, "changed in place: no task is replaced")
	case j.rec.Paused:
		ds.rollouts.awaitResume(j, d, rec)
	default:
		ds.rollouts.beginRollout(j, d, rec)
	}
	if spec.Schedule != nil {
		j.rec.DecidedThrough = max(j.rec.DecidedThrough, ds.wall()/1000) // another leader's clock may have been ahead
		if err := ds.runs.setSchedule(j); err != nil {
			panic(err) // addDeploy has parsed it
		}
		ds.runs.awaitInstant(j)
	} else {
		j.cron = nil // a workflow may have had one
	}
	ds.runs.moveRuns(j)
	ds.offers.dismissOthers(j, d)
	ds.retention.pruneDeploys(j)
	ds.dropParts(j)
	ds.dependents.note(j, d)
	ds.touchDependents(j)
	ds.touch(j)
}

func (ds *deploys) succeedAtOnce(j *job, d *deploy, reason string) {
	ds.editJob(j).Stable = d.rec.Number
	ds.rollouts.setDeployState(j, d, deploySucceeded, reason)
}

// rollBack returns to an earlier deploy: it undoes the one in progress, or deploys the
// earlier spec again.
func (ds *deploys) rollBack(j *job, op RollBack, actor string) (Result, *Error) {
	if r := j.rollout; r != nil && (op.To == 0 || op.To == r.rec.Back) {
		return ds.undo(j, r, op, actor)
	}
	to, err := ds.rollBackTo(j, op)
	if err != nil {
		return Result{}, err
	}
	if j.underWay() != nil && !op.Supersede {
		return Result{}, ds.busy(j)
	}
	if to.rec.Digest == j.target().rec.Digest && j.rollout == nil {
		return unchanged(j), nil
	}
	if err := ds.refuseAgain(j, to); err != nil {
		return Result{}, err
	}
	if op.Message == "" {
		op.Message = fmt.Sprintf("rollback to deploy %d", to.rec.Number)
	}
	return ds.redeploy(j, to, record.DeployKind_DEPLOY_KIND_ROLLBACK, op.Notes, actor, &record.Rollout{})
}

// redeploy deploys the spec of an earlier deploy.
func (ds *deploys) redeploy(j *job, of *deploy, kind record.DeployKind, notes Notes, actor string, rec *record.Rollout) (Result, *Error) {
	ds.supersede(j, fmt.Sprintf("superseded by deploy %d", j.nextDeploy()))
	ds.runs.decideCron(j)
	d, err := ds.addDeploy(j, of.rec.Spec, Checked{Image: of.rec.Image, Signatures: of.rec.Signatures}, notes, actor)
	if err != nil {
		return Result{}, err
	}
	d.rec.Kind, d.rec.Of = kind, of.rec.Number
	ds.returnParts(j, d, of, notes, actor)
	rec.InstancesBefore = j.rec.Instances
	ds.startDeploy(j, d, rec)
	result := ds.changed(j)
	result.Began = true
	return result, nil
}

// undo returns the instances of a deploy that is in progress or keeps its old set.
func (ds *deploys) undo(j *job, r *rollout, op RollBack, actor string) (Result, *Error) {
	if r.rec.Phase == phaseReturning {
		return unchanged(j), nil
	}
	if r.back() == nil {
		return Result{}, conflict("deploy %d of %s has no earlier successful deploy to return to: cancel or supersede it", r.deploy.rec.Number, j.rec.Key)
	}
	why := "rolled back by " + actor
	if op.Message != "" {
		why += ": " + op.Message
	}
	result := ds.changed(j)
	result.Deploy = r.deploy.rec.Number
	ds.rollouts.beginReturn(r, deployRolledBack, why)
	return result, nil
}

// rollBackTo finds the deploy to return to.
func (ds *deploys) rollBackTo(j *job, op RollBack) (*deploy, *Error) {
	if op.To != 0 {
		if d := j.deploy(op.To); d != nil {
			return d, nil
		}
		var kept []string
		for _, d := range j.deploys {
			kept = append(kept, strconv.FormatUint(uint64(d.rec.Number), 10))
		}
		return nil, &Error{Kind: NotFound, Detail: fmt.Sprintf("%s has no deploy %d, or it is no longer kept: choose one of %s", j.rec.Key, op.To, strings.Join(kept, ", "))}
	}
	target := j.target()
	for _, d := range slices.Backward(j.deploys) {
		if d.rec.Number < target.rec.Number && d.rec.State == deploySucceeded && d.rec.Digest != target.rec.Digest {
			return d, nil
		}
	}
	return nil, conflict("%s has no earlier successful deploy with another spec than deploy %d", j.rec.Key, target.rec.Number)
}

// bounce replaces every task of a service, on the same spec.
func (ds *deploys) bounce(j *job, op Bounce, actor string) (Result, *Error) {
	switch {
	case j.kind() != api.KindService:
		return Result{}, conflict("%s is a %s job: only services can be bounced", j.rec.Key, j.kind())
	case j.rec.Paused:
		return Result{}, conflict("%s is paused: resume it first", j.rec.Key)
	case j.inProgress() != nil:
		return Result{}, ds.busy(j)
	}
	if op.Message == "" {
		op.Message = "bounce"
	}
	return ds.redeploy(j, j.target(), record.DeployKind_DEPLOY_KIND_BOUNCE, op.Notes, actor,
		&record.Rollout{AllAtOnce: !op.Incremental, OneByOne: op.Incremental})
}

// restartInstance replaces the task of one instance. If the task waits for its backoff,
// it starts at once instead.
func (ds *deploys) restartInstance(j *job, op RestartInstance, actor string) (Result, *Error) {
	if j.kind() != api.KindService {
		return Result{}, conflict("%s is a %s job: only services have instances", j.rec.Key, j.kind())
	}
	if op.Instance >= j.rec.Instances {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("%s has no instance %d: it has %d, numbered from 0", j.rec.Key, op.Instance, j.rec.Instances)}
	}
	if j.rec.Paused {
		return Result{}, conflict("%s is paused: resume it first", j.rec.Key)
	}
	t := j.slot(op.Instance).newest()
	if t == nil {
		return Result{}, conflict("instance %d of %s has no task to restart now", op.Instance, j.rec.Key)
	}
	result := Result{Job: j.rec.Key, Revision: j.rec.Revision, Deploy: t.rec.Deploy, Task: t.rec.Id, Changed: true}
	message := "requested by " + actor
	if op.Reason != "" {
		message += ": " + op.Reason
	}
	switch {
	case !t.launched() && t.rec.NotBefore <= ds.now, t.rec.Replace:
		result.Changed = false // it starts as soon as it may
		return result, nil
	case !t.launched():
		rec := ds.editTask(t)
		rec.NotBefore, rec.QuickFailures = 0, 0
		ds.offers.enqueue(t)
	default:
		ds.editTask(t).Replace = true
		ds.touch(j)
	}
	ds.emitTask(t, "task.restart_asked", message, "")
	return result, nil
}
