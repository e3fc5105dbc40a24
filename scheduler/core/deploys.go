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
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/rotation"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// putJob creates a job, or deploys a new spec of it.
func (ds *deploys) putJob(op PutJob, action admit.Action, actor string) (Result, *Error) {
	j := ds.jobByKey[op.Job.Key()]
	if err := checkPreconditions(j, op); err != nil {
		return Result{}, err
	}
	request := admit.Request{Action: action, Job: op.Job, Supersede: op.Supersede,
		Pools: op.DeployPools.Records(ds.admission.Pool)}
	if op.keepsInstances {
		request.Instances = new(j.reservedInstances())
	} else if n := op.Job.Spec().Instances; n != nil && op.precedesTimedScale(j) {
		request.Instances = new(max(*n, int(j.rec.Instances)))
	}
	if err := ds.admission.check(request); err != nil {
		return Result{}, err
	}
	units, err := ds.prepare(op.Job)
	if err != nil {
		return Result{}, err
	}
	replaced := j.beforeRollout()
	interrupts := replaced != nil && ds.interruptionNote(replaced) != ""
	scaleWarnings := ds.timedScaleWarnings(op.Job, op.BasedOn)
	downgradeWarnings := j.downgradeWarnings(op.Job.Root())
	lostDates := ds.lostDateWarnings(j, op.Job.Root().Full)
	result := ds.putUnit(units[0], units[1:], op, actor)
	if result.Began {
		j = ds.jobByKey[op.Job.Key()]
		cl := j.requested().class
		result.Warnings = slices.Concat(op.Job.Warnings(), downgradeWarnings, ds.placer.Warnings(cl.placing),
			ds.breakageWarnings(j, cl.spec), ds.dataWarnings(j.deploy(cl.deploy.rec.From), cl.deploy),
			ds.newStayCheck().warnings(j, cl), steps.HealthSkipWarnings(j.rec, cl.spec), lostDates, result.Warnings)
		if j.rollout != nil && j.rollout.rec.StopsFirst {
			result.Warnings = append(result.Warnings, steps.InheritedStopFirstWarning)
		}
		growsByItself := cl.spec.Autoscale != nil || j.hasTimed(timedScale)
		if growsByItself && j.rec.Instances == 0 && j.rollout != nil && !j.rec.Paused {
			result.Warnings = append(result.Warnings, steps.UntestedWarning(j.rec.Key))
		}
	}
	if isRepeated := replaced != nil && !result.Changed; !isRepeated && op.RedeployOf == 0 {
		result.Warnings = append(result.Warnings, scaleWarnings...)
	}
	if interrupts && j.rollout != replaced {
		result.Warnings = append(result.Warnings,
			fmt.Sprintf("update.before of deploy %d %s", replaced.deploy.rec.Number, halfDone))
	}
	return result, nil
}

// checkPreconditions checks If-Match and If-None-Match. j is nil if the job does not exist.
func checkPreconditions(j *job, op PutJob) *Error {
	switch {
	case j == nil && op.IfMatch != nil:
		return &Error{
			Kind: Stale, Detail: fmt.Sprintf("there is no job %s, so its revision cannot match", op.Job.Key()),
		}
	case j == nil:
		return nil
	case op.Create:
		return &Error{Kind: Stale, Detail: fmt.Sprintf("%s already exists", j.rec.Key)}
	}
	return checkRevision(j, op.IfMatch)
}

// preparedUnit is an admitted unit with its job, which may be new, and the class of its deploy. The class is nil if the
// job needs no deploy.
type preparedUnit struct {
	*admit.Unit
	job   *job
	class *class
}

// prepare does the fallible work of a deploy, for the job and then its task jobs. It changes no state.
func (ds *deploys) prepare(admitted *admit.Job) ([]preparedUnit, *Error) {
	var all []preparedUnit
	for _, u := range slices.Concat([]*admit.Unit{admitted.Root()}, admitted.Tasks()) {
		p := preparedUnit{Unit: u, job: ds.jobByKey[u.Spec.Job]}
		if p.job == nil {
			p.job = newJob(&record.Job{Key: u.Spec.Job, CreatedAt: ds.now, Instances: 1, Workflow: u.Workflow,
				Revision: ds.lastRevision(u.Spec.Job)})
		} else if equalExceptInstances(p.job.requested().class.unit, u) && !p.job.isMixed() &&
			!ds.needsMirrorDeploy(admitted, u) {
			if all = append(all, p); u == admitted.Root() {
				break
			}
			continue
		}
		d := &deploy{entry: entryOf(&record.Deploy{Job: u.Spec.Job, Number: p.job.nextDeploy(), Spec: u.Canonical,
			Image: u.Image, Signatures: u.Signatures, Digest: api.Digest(u.Canonical)})}
		ds.charge(unitsPerClass)
		if u.ScheduleErr != nil {
			return nil, &Error{Kind: Invalid, Detail: u.ScheduleErr.Error()}
		}
		p.class = ds.newClass(p.job, d, u)
		all = append(all, p)
	}
	return all, nil
}

// putUnit deploys a prepared job and its task jobs.
func (ds *deploys) putUnit(p preparedUnit, tasks []preparedUnit, op PutJob, actor string) Result {
	j, instances := p.job, p.Spec.Instances
	if op.keepsInstances {
		instances = nil
	}
	if p.class == nil {
		return ds.putUnchanged(j, instances, op, actor)
	}
	created, rollout := ds.jobByKey[j.rec.Key] == nil, &record.Rollout{}
	if created {
		create(&ds.ledger, &j.entry, record.JobKey(j.rec.Key))
	} else {
		ds.supersede(j, fmt.Sprintf("superseded by deploy %d", j.nextDeploy()))
		ds.runs.decideCron(j) // by the old schedule
	}
	secrets := ds.rotationOf(j).ForSpec(ds.rolledOutSecrets(p.class))
	d := ds.addDeploy(p.class, op.Notes, actor)
	d.rec.Secrets = secrets.Pins()
	ds.deployTaskJobs(j, d, tasks, op, actor)
	var old *api.Spec
	if created {
		ds.editJob(j).Instances = uint32(p.Spec.InitialInstances())
		if p.Spec.PerAgent {
			ds.editJob(j).Instances = 0
		}
		ds.jobByKey[j.rec.Key] = j
		ds.emit(&record.Event{Type: "job.created", Job: j.rec.Key, Actor: actor})
	} else {
		if isInPlaceChange(j.target(), p.Unit) && maps.Equal(d.rec.Secrets, j.target().rec.Secrets) &&
			!ds.changesMirror(p.Unit) && !j.isMixed() {
			d.rec.Kind, d.rec.Generation = record.DeployKind_DEPLOY_KIND_IN_PLACE, j.target().rec.TaskGeneration()
			d.class.gen = d.rec.Generation
		}
		old, rollout.Resumed = j.target().class.spec, op.Resume && j.rec.Paused
		rollout.ScaleBefore = j.snapshotScale()
		if op.precedesTimedScale(j) {
			rollout.ScaleBefore.TimedScales = op.scaleSeen.TimedScales // for keepsTimedScaleIn
		}
		if instances != nil {
			rollout.InstancesAfter = new(uint32(*instances))
		}
	}
	if steps.RunsBefore(old, p.Spec, d.rec.Kind == record.DeployKind_DEPLOY_KIND_IN_PLACE) {
		ds.awaitBefore(j, d, rollout)
	} else {
		ds.applyInstances(j, rollout, actor)
		ds.startDeploy(j, d, rollout)
	}
	result := ds.bumpRevision(j)
	result.Created, result.Began = created, true
	result.Warnings = secrets.Warnings()
	return result
}

// busyError returns the error for a second deploy while one is in progress.
func (ds *deploys) busyError(j *job) *Error {
	r := j.inProgress()
	return ErrorOf(admit.Busy(j.rec.Key, r.deploy.rec.Number, ds.rollouts.describeProgress(r)))
}

// putUnchanged handles a spec that needs no deploy. It may still scale or resume the job.
func (ds *deploys) putUnchanged(j *job, instances *int, op PutJob, actor string) Result {
	result := unchanged(j)
	if instances != nil {
		result = ds.putInstances(j, uint32(*instances), op, actor)
	}
	resumes := op.Resume && j.rec.Paused
	if resumes {
		if !result.Changed {
			result = ds.bumpRevision(j)
		}
		if r := j.inProgress(); r != nil && r.rec.AwaitsResume {
			ds.editRollout(r).Resumed = true
		}
		ds.jobs.setResumed(j, actor)
	}
	ds.jobs.beginScaling(j, result.Changed, resumes)
	return result
}

// equalExceptInstances reports whether a new spec equals a stored one, apart from the number
// of instances.
func equalExceptInstances(stored, u *admit.Unit) bool {
	return bytes.Equal(stored.Canonical, u.Canonical) ||
		equalExcept(*stored.Full, *u.Full, func(s *api.Spec) { s.Instances = nil })
}

// equalExcept compares specs after mask has cleared the fields to ignore.
func equalExcept(before, after api.Spec, mask func(*api.Spec)) bool {
	mask(&before)
	mask(&after)
	a, err1 := before.Canonical()
	b, err2 := after.Canonical()
	return err1 == nil && err2 == nil && bytes.Equal(a, b)
}

// supersede ends the rollout of a job, whether it moves instances or keeps an old set.
func (ds *deploys) supersede(j *job, reason string) {
	r := j.rollout
	switch {
	case r == nil:
	case r.rec.Phase == phaseKeeping:
		ds.rollouts.endRollout(r, reason)
	default:
		if from := j.deploy(r.deploy.rec.From); r.rec.AwaitsResume && from != nil {
			ds.editJob(j).Deploy = from.rec.Number // the last one that ran
		}
		ds.rollouts.endDeploy(j, r.deploy, deploySuperseded, reason+ds.interruptionNote(r))
	}
}

// addDeploy adds the deploy of a new class, without making it the job's current one.
func (ds *deploys) addDeploy(cl *class, notes Notes, actor string) *deploy {
	j, d := cl.job, cl.deploy
	d.class = cl
	d.rec.Author, d.rec.Message, d.rec.Links = cmp.Or(notes.Author, actor), notes.Message, notes.Links
	d.rec.From, d.rec.CreatedAt, d.rec.State = j.rec.Deploy, ds.now, deployInProgress
	if from := j.target(); from != nil && from.rec.AwaitsBefore() {
		d.rec.From = 0 // no instance has ever run
	}
	ds.editJob(j).LastDeploy = d.rec.Number
	if j.rec.Scaling.GetState().Terminal() {
		j.rec.Scaling = nil
	}
	ds.supersedeScaling(j, d)
	j.deploys = append(j.deploys, d)
	create(&ds.ledger, &d.entry, record.KeyOf(d.rec))
	return d
}

// startDeploy starts a deploy that runs no update.before.
func (ds *deploys) startDeploy(j *job, d *deploy, rec *record.Rollout) {
	ds.emitDeploy(j, d, "deploy.started", "")
	ds.makeTarget(j, d, rec)
}

// makeTarget makes a deploy the job's current one, and starts its rollout with rec.
func (ds *deploys) makeTarget(j *job, d *deploy, rec *record.Rollout) {
	rec.Back = j.stableBefore(d)
	var schedule *api.Schedule
	if j.cron != nil {
		schedule = j.target().class.spec.Schedule
	}
	lostDates := ds.lostDateWarnings(j, d.class.spec) // for the record: nobody reads the response to a repository
	ds.editJob(j).Deploy = d.rec.Number
	ds.runs.changeSchedule(j, schedule)
	ds.prepareInstances(j, d, rec)
	if rec.Resumed && j.rec.Paused {
		rec.FromPause = true
		ds.jobs.setResumed(j, d.rec.Author)
	}
	spec := d.class.spec
	switch {
	case spec.Kind != api.KindService:
		ds.succeedImmediately(j, d, strings.Join(lostDates, "; "))
	case d.rec.Kind == record.DeployKind_DEPLOY_KIND_IN_PLACE:
		ds.deployInPlace(j, d, rec)
	case j.rec.Paused:
		ds.rollouts.awaitResume(j, d, rec)
	default:
		ds.rollouts.beginRollout(j, d, rec)
	}
	ds.runs.moveRuns(j)
	ds.offers.dismissOthers(j, d)
	ds.retention.pruneDeploys(j)
	ds.pruneTaskJobs(j)
	ds.dependents.add(j, d)
	ds.touchDependents(j)
	ds.touch(j)
}

func (ds *deploys) succeedImmediately(j *job, d *deploy, reason string) {
	ds.editJob(j).Stable = d.rec.Number
	ds.rollouts.setDeployState(j, d, deploySucceeded, reason)
}

// rollBack reverses the deploy in progress, or redeploys an earlier spec.
func (ds *deploys) rollBack(j *job, op RollBack, actor string) (Result, *Error) {
	to, undo, err := ds.rollbackTarget(j, op)
	if err != nil {
		return Result{}, err
	}
	if undo {
		return ds.reverseRollout(j, j.rollout, op, actor)
	}
	if j.activeRollout() != nil && !op.Supersede {
		return Result{}, ds.busyError(j)
	}
	if err := rejectUnprepared(to); err != nil {
		return Result{}, err
	}
	if ds.rotationOf(j).ChangesOnlySecrets(to.rec) {
		if err := ds.checkSecretsExist(to); err != nil {
			return Result{}, err
		}
	} else if to.rec.Digest == j.target().rec.Digest && j.rollout == nil && !j.isMixed() {
		result := unchanged(j)
		if to != j.target() {
			result.Warnings = ds.rotationOf(j).ForRollback(to.rec, ds.rolledOutSecrets(to.class)).Warnings()
		}
		return result, nil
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
	lostDates := ds.lostDateWarnings(j, to.class.spec)
	result := ds.startRollback(j, to, op.Notes, actor)
	result.Warnings = append(result.Warnings, lostDates...)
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
	source  *deploy
	kind    record.DeployKind
	secrets rotation.Choice
	origin  uint32 // for record.Deploy.Origin
}

func (ds *deploys) startRedeployment(
	j *job, again redeployment, notes Notes, actor string, rec *record.Rollout,
) Result {
	source := again.source
	ds.supersede(j, fmt.Sprintf("superseded by deploy %d", j.nextDeploy()))
	ds.runs.decideCron(j)
	d := &deploy{entry: entryOf(&record.Deploy{Job: j.rec.Key, Number: j.nextDeploy(), Spec: source.rec.Spec,
		Image: source.rec.Image, Signatures: source.rec.Signatures, Digest: source.rec.Digest})}
	ds.addDeploy(ds.newClass(j, d, source.class.unit), notes, actor)
	d.rec.Kind, d.rec.Of, d.rec.Origin = again.kind, source.rec.Number, again.origin
	d.rec.Secrets = again.secrets.Pins()
	ds.restoreTaskJobs(j, d, source, notes, actor)
	rec.InstancesBefore, rec.ScaleBefore = j.rec.Instances, j.snapshotScale()
	ds.startDeploy(j, d, rec)
	result := ds.bumpRevision(j)
	result.Began = true
	result.Warnings = append(steps.HealthSkipWarnings(j.rec, d.class.spec), again.secrets.Warnings()...)
	return result
}

// reverseRollout rolls back a deploy that is in progress or still keeps its old set.
func (ds *deploys) reverseRollout(j *job, r *rollout, op RollBack, actor string) (Result, *Error) {
	if r.rec.Phase == phaseRollingBack {
		ds.recordEndedBy(r.deploy, cmp.Or(r.deploy.rec.EndedBy, actor))
		result := unchanged(j)
		result.Deploy = r.deploy.rec.Number
		return result, nil
	}
	if r.fallback() == nil {
		return Result{}, conflict("deploy %d of %s has no earlier successful deploy to return to: "+
			"cancel or supersede it", r.deploy.rec.Number, j.rec.Key)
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

// rollbackTarget finds the deploy to roll back to. If undo is true, the job's rollout is to be reversed, and to may be
// nil.
func (ds *deploys) rollbackTarget(j *job, op RollBack) (to *deploy, undo bool, err *Error) {
	var rollout *record.Rollout
	if j.rollout != nil {
		rollout = j.rollout.rec
	}
	var records []*record.Deploy
	var kept []string
	for _, d := range j.deploys {
		records, kept = append(records, d.rec), append(kept, strconv.FormatUint(uint64(d.rec.Number), 10))
	}
	number, undo := j.rec.RollbackTarget(op.To, rollout, slices.Values(records), j.liveInstances, j.instanceRecords)
	if to = j.deploy(number); to != nil || undo {
		return to, undo, nil
	}
	if op.To != 0 {
		return nil, false, &Error{Kind: NotFound, Detail: fmt.Sprintf(
			"%s has no deploy %d, or it is no longer kept: choose one of %s",
			j.rec.Key, op.To, strings.Join(kept, ", "))}
	}
	err = conflict("%s has no earlier successful deploy whose spec differs from deploy %d", j.rec.Key, j.rec.Deploy)
	if before := ds.rotationOf(j).BeforeRotation(); before != nil {
		err.Detail += fmt.Sprintf(": `perigee rollback %s --to %d` undoes the deploy of a secret",
			j.rec.Key, before.Number)
	}
	return nil, false, err
}

// bounce replaces every task of a service, on the same spec.
func (ds *deploys) bounce(j *job, op Bounce, actor string) (Result, *Error) {
	switch {
	case j.kind() != api.KindService:
		return Result{}, conflict("%s is a %s job: only services can be bounced", j.rec.Key, j.kind())
	case j.rec.Paused:
		return Result{}, conflict("%s is paused: resume it first", j.rec.Key)
	case j.inProgress() != nil:
		return Result{}, ds.busyError(j)
	case j.target().rec.AwaitsBefore():
		return Result{}, rejectUnprepared(j.target())
	}
	if number, gen := j.newerVolumes(); gen != 0 {
		return Result{}, conflict("a bounce would start deploy %d on the volumes of instance %d, which deploy %d has "+
			"opened: deploy the version that %s should run, or roll it back", j.rec.Deploy, number, gen, j.rec.Key)
	}
	if op.Message == "" {
		op.Message = "bounce"
	}
	result := ds.redeploy(j, j.target(), record.DeployKind_DEPLOY_KIND_BOUNCE, op.Notes, actor,
		&record.Rollout{AllAtOnce: !op.Incremental, OneByOne: op.Incremental})
	if r, n := j.rollout, int(j.rec.Instances); r != nil && r.policy.StopFirst && !op.Incremental && n > 1 {
		if _, unavailable := r.policy.MoveLimits(n, n, 0); unavailable >= n {
			result.Warnings = append(result.Warnings, "all instances stop at once, because of update.stop_first: "+
				"an incremental bounce, or availability, keeps some serving")
		}
	}
	return result, nil
}

// restartInstance replaces the task of one instance. A task that is in backoff starts immediately instead.
func (ds *deploys) restartInstance(j *job, op RestartInstance, actor string) (Result, *Error) {
	if j.kind() != api.KindService {
		return Result{}, conflict("%s is a %s job: only services have instances", j.rec.Key, j.kind())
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
	if j.rec.Paused {
		return Result{}, conflict("%s is paused: resume it first", j.rec.Key)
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
	case !t.launched() && t.rec.NotBefore <= ds.now, t.rec.MustRestart:
		result.Changed = false // it starts as soon as it may
		return result, nil
	case !t.launched():
		rec := ds.editTask(t)
		rec.NotBefore, rec.QuickFailures = 0, 0
		ds.offers.enqueue(t)
	default:
		ds.markForRestart(t)
		ds.touch(j)
	}
	ds.emitTask(t, "task.restart_asked", message, "")
	return result, nil
}
