package core

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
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
	units, err := ds.prepare(op.Job, op.Supersede)
	if err != nil {
		return Result{}, err
	}
	replaced := j.beforeRollout()
	interrupts := replaced != nil && ds.interruptionNote(replaced) != ""
	scaleWarnings := ds.timedScaleWarnings(op.Job, op.BasedOn)
	downgradeWarnings := j.downgradeWarnings(op.Job.Root())
	scheduleWarnings := ds.scheduleWarnings(j, op.Job.Root().Full)
	result := ds.putUnit(units[0], units[1:], op, actor)
	if result.Began {
		j = ds.jobByKey[op.Job.Key()]
		cl := j.requested().class
		result.Warnings = slices.Concat(op.Job.Warnings(), downgradeWarnings, ds.placer.Warnings(cl.placing),
			ds.breakageWarnings(j, cl.spec), ds.dataWarnings(j.deploy(cl.deploy.rec.From), cl.deploy),
			ds.newStayCheck().warnings(j, cl), steps.HealthSkipWarnings(j.rec, cl.spec), scheduleWarnings,
			result.Warnings)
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
func (ds *deploys) prepare(admitted *admit.Job, supersedes bool) ([]preparedUnit, *Error) {
	var all []preparedUnit
	edition := ds.jobByKey[admitted.Key()].defaultsFor(admitted.Root())
	for _, u := range slices.Concat([]*admit.Unit{admitted.Root()}, admitted.Tasks()) {
		p := preparedUnit{Unit: u.WithDefaultsOf(edition), job: ds.jobByKey[u.Spec.Job]}
		if p.job == nil {
			p.job = newJob(&record.Job{Key: u.Spec.Job, CreatedAt: ds.now, Instances: 1, Workflow: u.Workflow,
				Revision: ds.lastRevision(u.Spec.Job)})
		} else if p.job.hasOrGets(p.Unit, supersedes) && !ds.needsMirrorDeploy(admitted, u) {
			if all = append(all, p); u == admitted.Root() {
				break
			}
			continue
		}
		d := &deploy{entry: entryOf(&record.Deploy{Job: u.Spec.Job, Number: p.job.nextDeploy(), Spec: u.Canonical,
			Image: u.Image, Signatures: u.Signatures, Digest: api.Digest(u.Canonical), Defaults: uint32(edition)})}
		ds.charge(unitsPerClass)
		if u.ScheduleErr != nil {
			return nil, &Error{Kind: Invalid, Detail: u.ScheduleErr.Error()}
		}
		p.class = ds.newClass(p.job, d, p.Unit)
		all = append(all, p)
	}
	return all, nil
}

// hasOrGets reports whether a job runs a spec, or is on its way there. A blue-green rollback that waits for its set may
// never get there, so a deploy that supersedes it is a change.
func (j *job) hasOrGets(u *admit.Unit, supersedes bool) bool {
	replacesWait := supersedes && j.rollout != nil && j.rollout.awaitsSwitchBack()
	return isDeployed(j.requested().class.unit, u) && !j.isMixed() && !replacesWait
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
		ds.users.giveUserToNewStage(p.class)
		ds.setUser(p.class)
		create(&ds.ledger, &j.entry, record.JobKey(j.rec.Key))
	} else {
		ds.supersede(j, fmt.Sprintf("superseded by deploy %d", j.nextDeploy()))
		ds.runs.decideCron(j) // by the old schedule
	}
	chooseSecrets := ds.rotationOf(j).ForSpec
	if op.RedeployOf != 0 {
		chooseSecrets = ds.rotationOf(j).ForRedeploy
	}
	secrets := chooseSecrets(ds.rolledOutSecrets(p.class))
	d := ds.addDeploy(p.class, op.Notes, actor)
	d.rec.Secrets = secrets.Pins()
	d.rec.Variables, d.rec.Fleet = op.Variables, op.Fleet
	if op.RedeployOf != 0 {
		d.rec.Variables = j.deploy(op.RedeployOf).record().GetVariables()
	}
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
		if ds.needsNoNewTasks(j, d, p.Unit) {
			d.rec.Kind, d.rec.Generation = record.DeployKind_DEPLOY_KIND_IN_PLACE, j.target().rec.TaskGeneration()
			d.class.generation = d.rec.Generation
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
	return ErrorOf(admit.Busy(j.rec.Key, r.admissionState(), ds.rollouts.describeProgress(r)))
}

// admissionState returns what admission knows of a rollout, which may be nil.
func (r *jobRollout) admissionState() admit.Rollout {
	if r == nil {
		return admit.Rollout{}
	}
	return admit.Rollout{Deploying: r.deploy.rec.Number, AwaitsServerSet: r.awaitsServerSetBack()}
}

// putUnchanged handles a spec that needs no deploy. It may still scale or resume the job.
func (ds *deploys) putUnchanged(j *job, instances *int, op PutJob, actor string) Result {
	result, from := unchanged(j), j.rec.Instances
	if d := j.requested(); op.Variables != nil && !proto.Equal(op.Variables, d.rec.Variables) {
		ds.editDeploy(d).Variables = op.Variables
	}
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
	if j.kind() == api.KindService {
		result.Scaling = new(ds.jobs.beginScaling(j, from, result.Changed, resumes))
	}
	return result
}

// equalExceptInstances reports whether a new spec equals a stored one, apart from the number of instances. Newer
// defaults are no difference.
func equalExceptInstances(stored, u *admit.Unit) bool {
	return isDeployed(stored, u.WithDefaultsOf(stored.Defaults))
}

// isDeployed is like equalExceptInstances, but also compares the defaults.
func isDeployed(stored, u *admit.Unit) bool {
	isIdentical := stored.Defaults == u.Defaults && bytes.Equal(stored.Canonical, u.Canonical)
	return isIdentical || equalExcept(*stored.Full, *u.Full, func(s *api.Spec) { s.Instances = nil })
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
		leavesNoTrace := r.rec.AwaitsResume && !r.isRollback() // the version that a rollback leaves stays left
		if from := j.deploy(r.deploy.rec.From); leavesNoTrace && from != nil {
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
	ds.retireEndedScalings(j)
	ds.supersedeScaling(j, d)
	j.deploys = append(j.deploys, d)
	create(&ds.ledger, &d.entry, record.DeployKey(d.rec.Job, d.rec.Number))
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
	// These are for the record, since nobody reads the response to a repository.
	scheduleWarnings := ds.scheduleWarnings(j, d.class.spec)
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
		ds.succeedImmediately(j, d, strings.Join(scheduleWarnings, "; "))
	case d.rec.Kind == record.DeployKind_DEPLOY_KIND_IN_PLACE:
		ds.deployInPlace(j, d, rec)
	case j.rec.Paused:
		ds.rollouts.awaitResume(j, d, rec)
	default:
		ds.rollouts.beginRollout(j, d, rec)
	}
	ds.releaseUnannounced(j)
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
