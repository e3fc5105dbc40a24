package core

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// update.before is a run of a service's task job. The deploy becomes the job's target only once that run has
// succeeded, so rosters, volumes, ports and load balancers see nothing of it until then. A job that has nothing else
// to run targets it at once, and starts no instance.

// halfDone describes a command that was stopped after it may have started.
const halfDone = "was interrupted and may be half done"

// beforeRollout returns the rollout that waits for update.before, or nil. j may be nil.
func (j *job) beforeRollout() *jobRollout {
	if j != nil && j.rollout != nil && j.rollout.rec.IsBefore() {
		return j.rollout
	}
	return nil
}

// requested returns the deploy that a new spec is compared with.
func (j *job) requested() *deploy {
	if r := j.beforeRollout(); r != nil {
		return r.deploy
	}
	return j.target()
}

// awaitingRollout returns the rollout whose update.before r is, or nil.
func (r *run) awaitingRollout() *jobRollout {
	if ro := r.job.workflow.beforeRollout(); ro != nil && ro.deploy.rec.Before.GetRun() == r.rec.Id {
		return ro
	}
	return nil
}

// beforeSurge returns the share of the quota that a service lends to its task job j while a deploy waits for that. Like
// the surge of a rollout, this at most doubles what the service uses.
func (j *job) beforeSurge() placement.Charge {
	if j.workflow.beforeRollout() == nil {
		return placement.Charge{}
	}
	return j.workflow.reserved
}

// instancesAfter returns how many instances the service will have after update.before, at most.
func (r *jobRollout) instancesAfter() int {
	if n := r.rec.InstancesAfter; n != nil {
		if r.job.keepsTimedScaleIn(r.rec) {
			return int(max(*n, r.job.rec.Instances))
		}
		return int(*n)
	}
	if a := r.deploy.class.spec.Autoscale; a != nil {
		return max(steps.KeptInstances(r.job.rec, r.deploy.class.spec), a.MinInstances())
	}
	return r.job.reservedInstances()
}

// beforeJobOf returns the task job of a service, or nil.
func (s *state) beforeJobOf(j *job) *job {
	taskJob := s.jobByKey[api.PartKey(j.rec.Key, api.BeforeTask)]
	if taskJob != nil && taskJob.rec.Workflow == j.rec.Key {
		return taskJob
	}
	return nil
}

// beforeRunOf returns the unfinished run that a rollout waits for, or nil.
func (s *state) beforeRunOf(r *jobRollout) *run {
	if taskJob := s.beforeJobOf(r.job); taskJob != nil {
		s.charge(taskJob.runs.n / visitsPerUnit)
		for run := taskJob.runs.first; run != nil; run = run.next {
			if run.awaitingRollout() == r {
				return run
			}
		}
	}
	return nil
}

// interruptionNote returns a suffix for the reason why a rollout is about to end, if that stops its update.before.
func (s *state) interruptionNote(r *jobRollout) string {
	if !r.rec.IsBefore() {
		return ""
	}
	if run := s.beforeRunOf(r); run == nil || run.task == nil || !run.task.launched() {
		return ""
	}
	return "; update.before " + halfDone
}

// recordBefore copies the state of a run into the deploy that waits for it, if there is one.
func (s *state) recordBefore(run *run) {
	if r := run.awaitingRollout(); r != nil {
		before := s.editDeploy(r.deploy).Before
		before.State, before.Task, before.Reason = run.rec.State, run.rec.Task, run.rec.Reason
		s.touch(r.job)
		s.touchGroupsOf(r.job.rec.Key)
	}
}

// awaitBefore starts a deploy with its update.before. rec is kept for the rollout that follows.
func (ds *deploys) awaitBefore(j *job, d *deploy, rec *record.Rollout) {
	d.rec.Before = &record.BeforeRun{State: runWaiting}
	if d.rec.From == 0 {
		ds.editJob(j).Deploy = d.rec.Number
		ds.rosters.update(j)
	}
	rec.Back = j.stableBefore(d)
	ds.emitDeploy(j, d, "deploy.started", "")
	if j.rec.Paused && !rec.Resumed {
		ds.rollouts.awaitResume(j, d, rec)
	} else {
		ds.rollouts.beginRollout(j, d, rec)
	}
}

// advanceBefore starts the run of update.before, and acts on its outcome.
func (ds *deploys) advanceBefore(j *job) {
	r := j.beforeRollout()
	if r == nil {
		return
	}
	d, clock := ds.rollouts.describeBefore(r)
	for _, action := range ds.rollouts.decide(r, d, clock) {
		if r.gone {
			return
		}
		switch a := action.(type) {
		case rollout.StartHook:
			ds.startBefore(r)
		case rollout.BeginSteps:
			ds.finishBefore(r)
		case rollout.Fail:
			ds.rollouts.failBefore(r, ds.rollouts.describeHookFailure(r, d, a.Cause))
		default:
			ds.rollouts.perform(r, d, action)
		}
	}
}

// startBefore creates the run. The task job's max_running keeps it from overlapping with an earlier one.
func (ds *deploys) startBefore(r *jobRollout) {
	j, d := r.job, r.deploy
	own := ds.taskJobDeploy(j, api.BeforeTask, d.rec.TaskDeploys[api.BeforeTask])
	if err := ds.runs.checkShare(own.class.job, 1, 0); err != nil {
		ds.rollouts.failBefore(r, "update.before could not start: "+err.Detail)
		return
	}
	rec := &record.Run{Id: instantID(ds.now/1000) + "-" + ds.nextID(), Deploy: own.rec.Number, Pinned: true,
		Priority: int32(own.class.spec.Priority), Retries: uint32(own.class.spec.Retries), RequestedBy: d.rec.Author}
	ds.editDeploy(d).Before = &record.BeforeRun{State: runActive, Run: rec.Id}
	ds.emitDeploy(j, d, "deploy.progressed", fmt.Sprintf("update.before began as %s/%s", own.rec.Job, rec.Id))
	ds.runs.newRun(own.class.job, rec, binding{}, runActive, "")
	ds.touch(j)
}

// finishBefore makes the deploy the job's target, and begins to move instances.
func (ds *deploys) finishBefore(r *jobRollout) {
	j, d := r.job, r.deploy
	request := admit.Request{Action: admit.BeginRollout}
	if !d.class.spec.PerAgent {
		request.Instances = new(r.instancesAfter())
	}
	if err := ds.admission.checkStored(request, j, d, nil); err != nil && d != j.target() {
		ds.rollouts.failBefore(r, "update.before succeeded, but the spec is no longer admitted: "+err.Detail)
		return
	}
	ds.emitDeploy(j, d, "deploy.progressed", "update.before succeeded")
	ds.rollouts.endRollout(r, "")
	rec := proto.CloneOf(r.rec)
	ds.applyInstances(j, rec, d.rec.Author)
	ds.makeTarget(j, d, rec)
}

// describeBefore describes a deploy that waits for update.before. The deadline is for finding an agent: the executor
// enforces the run's own timeout.
func (ro *rollouts) describeBefore(r *jobRollout) (*description, rollout.Clock) {
	d, run := ro.newDescription(r), ro.beforeRunOf(r)
	d.Hook.State = r.deploy.rec.Before.State
	if run == nil {
		return d, rollout.Clock{Now: ro.now, ObservedSince: ro.since()}
	}
	cl := run.class()
	if ro.cluster.Outage != nil && run.task != nil && !run.task.launched() {
		d.Fault, d.FitsNowhere = rollout.Outage, ro.fitsNoAgent(r.job, cl)
	}
	d.Hook.Allowance = run.rec.CopyPause.GetTotal()
	if run.rec.StartedAt != 0 {
		running := cl.spec.Timeout.Millis() + shutdownGrace(cl.spec)
		retry := cl.restart.Max.Millis() + r.policy.Deadline.Millis() + running
		d.Hook.Allowance += running + int64(run.rec.Retries)*retry
	}
	return d, ro.clockFor(run.job, r.savedAt())
}

func (ro *rollouts) describeHookFailure(r *jobRollout, d *description, cause rollout.Cause) string {
	switch before := r.deploy.rec.Before; {
	case cause == rollout.HookFailed && before.State == runFailed:
		return "update.before failed: " + before.Reason
	case cause == rollout.HookFailed:
		return "update.before did not finish: " + before.Reason
	}
	run, verb := ro.beforeRunOf(r), "start"
	if run.rec.StartedAt != 0 {
		verb = "end"
	}
	detail := run.task.rec.Message
	if run.task.Queued() {
		detail = ro.offers.explainTask(run.task)
	}
	limit := formatMillis(r.policy.Deadline.Millis() + d.Hook.Allowance)
	return fmt.Sprintf("update.before did not %s within %s: its task is %s",
		verb, limit, steps.DescribeTask(run.job.rec, run.task.rec, detail))
}

// failBefore ends a deploy that has touched no instance, unless it has to roll back those of an earlier one.
func (ro *rollouts) failBefore(r *jobRollout, cause string) {
	j, back := r.job, r.fallback()
	ro.recordFailure(r.deploy, cause, ro.diagnoseBefore(r, cause))
	cause += ro.interruptionNote(r)
	if r.rec.Resumed && !j.rec.Paused {
		ro.failAndPause(r, cause)
		return
	}
	// Nothing else would end a canary or a rollback that this deploy has superseded.
	leavesCanary := j.target().rec.State == deploySuperseded && j.target() != back
	leavesReturn := j.target() == back && j.followsSuperseded(r.deploy) && j.runsOtherVersions()
	leavesRollback := leavesReturn || leavesCanary && j.target().rec.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK
	goesBack := leavesRollback || leavesCanary && r.policy.OnFailure == api.FailureRollsBack
	if goesBack && back != nil && !ro.keepsData(r) {
		ro.beginRollback(r, deployFailed, cause)
		return
	}
	ro.recordConsequence(r.deploy, " before it touched any instance")
	cause += "; no instance was touched"
	if j.runsOtherVersions() {
		cause += ": " + j.describeMix(int(j.rec.Instances))
	}
	ro.endDeploy(j, r.deploy, deployFailed, cause)
}

// followsSuperseded reports whether d has replaced an unfinished deploy.
func (j *job) followsSuperseded(d *deploy) bool {
	i := slices.Index(j.deploys, d)
	return i > 0 && j.deploys[i-1].rec.State == deploySuperseded
}

// cancelBefore stops the run that a rollout waits for, if there is one.
func (ro *rollouts) cancelBefore(r *jobRollout, reason string) {
	if !r.rec.IsBefore() || r.deploy.rec.Before.State.Terminal() {
		return
	}
	before := ro.editDeploy(r.deploy).Before
	before.State = runCancelled
	if run := ro.beforeRunOf(r); run != nil && !run.rec.IsStopping() {
		task := run.rec.Task
		if run.rec.StartedAt == 0 && run.task != nil && !run.task.launched() {
			task = "" // there is no log to point to
		}
		ro.runs.cancelRun(run, reason)
		ro.editDeploy(r.deploy).Before.Task = task
	}
}
