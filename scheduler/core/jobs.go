package core

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/intent"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// removeJob starts removing a job and its task jobs; removeIfDone completes the removal.
func (js *jobs) removeJob(j *job, actor string) Result {
	result := js.bumpRevision(j)
	js.editJob(j).Removing = true
	if len(j.failedTeardowns()) > 0 {
		js.editResults(j).FailedTeardowns = nil
	}
	if r := j.inProgress(); r != nil {
		outcome := deployCancelled
		if j.isRollingBack() { // whoever waits for the rollback would take cancelled for its success
			outcome = deploySuperseded
		}
		js.rollouts.endDeploy(j, r.deploy, outcome, "the job is removed")
	}
	js.runs.cancelAll(j, &record.Cancellation{Scope: cancelEvery, Reason: "the job is removed"})
	if !j.hasRunWithTeardowns() { // otherwise removeIfDone does, after them
		js.removeTaskJobs(j, actor)
	}
	js.offers.countDeploying(j)
	js.resolveAttention(j)
	js.emit(&record.Event{Type: "job.removing", Job: j.rec.Key, Actor: actor})
	return result
}

func (js *jobs) removeTaskJobs(j *job, actor string) {
	for _, taskJob := range js.taskJobsOf(j) {
		if !taskJob.rec.Removing {
			js.removeJob(taskJob, actor)
		}
	}
}

// removeIfDone deletes a job that is being removed, once it has no live tasks or
// unfinished runs.
func (js *jobs) removeIfDone(j *job) {
	if !j.rec.Removing || j.live > 0 || j.runs.n > 0 || j.accepted.n > 0 || j.upstreams != nil || j.gone {
		return
	}
	if len(j.failedTeardowns()) > 0 { // they failed during the removal, and nothing else would tell their owners
		return
	}
	if js.dependents.activeRunUsing(j) != nil { // a deploy removed this task job while another workflow still runs it
		js.touchAt(j, js.now+pollInterval)
		return
	}
	if n := j.finishedLeft(); n > maxInlineChanges || n > 0 && js.overBudget() {
		js.tenants.postpone(work{job: j})
		return
	}
	js.removeTaskJobs(j, byPerigee)
	js.resolveAttention(j)
	js.editJob(j)
	js.keepRevision(j)
	j.gone = true
	delete(js.jobByKey, j.rec.Key)
	js.updatePorts(j, nil)
	if r := j.rollout; r != nil { // the old set of a blue-green deploy was kept
		js.rollouts.endRollout(r, j.stopReason())
	}
	js.offers.dismissOthers(j, nil)
	for _, d := range j.deploys {
		js.retention.dropDeploy(j, d)
	}
	js.retention.dropJobRecords(j)
	js.runs.dropEstimates(j)
	js.runs.dropCoverage(j)
	js.emit(&record.Event{Type: "job.removed", Job: j.rec.Key})
	js.dependents.remove(j)
	js.touchDependents(j)
}

func (js *jobs) pauseJob(j *job, op PauseJob, actor string) (Result, *Error) {
	if j.allows().Pause() != nil {
		result := unchanged(j)
		if op.Until != 0 {
			result.Warnings = []string{j.rec.Key + " was already paused without an end, so it stays paused until it is resumed"}
		}
		return result, nil
	}
	result := js.bumpRevision(j)
	js.setPaused(j, op.Reason, op.Until)
	if op.Until != 0 {
		js.setTimed(j, &record.Timed{Action: timedPause, Until: op.Until, By: actor})
	}
	js.emit(&record.Event{Type: "job.paused", Job: j.rec.Key, Reason: op.Reason, Actor: actor, Until: op.Until})
	result.Warnings = j.pausedTeardownWarnings()
	return result, nil
}

// setPaused pauses a job, after deciding the cron instants that are already due.
func (js *jobs) setPaused(j *job, reason string, until int64) {
	if !j.rec.Paused {
		js.runs.decideCron(j)
	}
	js.rollouts.suspend(j, reason, until)
	js.rollouts.pauseRollout(j)
	js.touchDependents(j)
}

func (js *jobs) resumeJob(j *job, actor string) (Result, *Error) {
	if err := j.allows().Resume(); err != nil {
		return skipped(j, err)
	}
	result := js.bumpRevision(j)
	js.setResumed(j, actor)
	return result, nil
}

// setResumed resumes a job.
func (js *jobs) setResumed(j *job, actor string) {
	rec := js.editJob(j)
	rec.Paused, rec.PauseReason = false, ""
	js.dropTimed(j, timedPause)
	if j.cron != nil {
		js.runs.resumeSchedule(j)
		js.touchDependents(j)
	}
	js.emit(&record.Event{Type: "job.resumed", Job: rec.Key, Actor: actor})
	js.rollouts.resumeRollout(j)
	for _, w := range j.runs.begun.sorted() {
		js.wakeWorkflow(w)
	}
	js.offers.countDeploying(j)
	js.offers.enqueueJob(j)
	js.touch(j)
}

func (js *jobs) scaleJob(j *job, op ScaleJob, actor string) (Result, *Error) {
	if err := j.allows().Scale(); err != nil {
		return skipped(j, err)
	}
	if err := js.admitInstances(j, admit.Request{Action: admit.Scale, Instances: &op.Instances}); err != nil {
		return Result{}, err
	}
	if isTemporary := op.Until != 0 || j.autoscale() != nil; isTemporary {
		js.editJob(j).TimedScales++
		js.editJob(j).Intent = intent.ScaleTemporarily(js.intentOf(j.rec.Key))
	} else {
		js.editJob(j).PermanentScales++
		js.setIntent(j.rec.Key, intent.Scale(js.intentOf(j.rec.Key)))
		if r := j.beforeRollout(); r != nil {
			js.editRollout(r).InstancesAfter = nil // the later request wins
		}
	}
	from, scale := j.rec.Instances, js.setScale
	if j.autoscale() != nil {
		scale = js.overrideAutoscale
	}
	result := scale(j, op, actor)
	result.Scaling = new(js.beginScale(j, from))
	return result, nil
}

// admitInstances admits a number of instances for the current spec of a service, and for one that awaits update.before.
func (js *jobs) admitInstances(j *job, request admit.Request) *Error {
	for _, d := range slices.Compact([]*deploy{j.target(), j.requested()}) {
		if err := js.admission.checkStored(request, j, d, nil); err != nil {
			return err
		}
	}
	return nil
}

// setScale scales a service to an admitted number of instances.
func (js *jobs) setScale(j *job, op ScaleJob, actor string) Result {
	if uint32(op.Instances) == j.rec.Instances && op.Until == 0 && !j.hasTimed(timedScale) {
		return unchanged(j)
	}
	result, before := js.bumpRevision(j), j.rec.Instances
	if op.Until != 0 {
		js.setTimed(j, &record.Timed{Action: timedScale, Until: op.Until, Instances: j.rec.Instances, By: actor})
	} else {
		js.dropTimed(j, timedScale)
	}
	js.setInstances(j, uint32(op.Instances), actor)
	if uint32(op.Instances) == before {
		js.emit(&record.Event{
			Type: "job.scaled", Job: j.rec.Key, Actor: actor, Message: fmt.Sprintf("stays at %d instances", before),
			Until: op.Until,
		})
	}
	result.Warnings = js.placer.Warnings(j.target().class.placing)
	return result
}

// recordRemovalIntent makes a user's removal the newest intent of a job.
func (js *jobs) recordRemovalIntent(j *job, actor string) {
	js.setIntent(j.rec.Key, js.nextIntent(j.rec.Key, intent.Removal, actor))
}

func (js *jobs) recordJobAttention(j *job, c AttentionChange) {
	js.recordAttention(&js.editJob(j).Attention, c)
}

// recordSources records the checks of images and artifacts.
func (js *jobs) recordSources(op ReportSources) {
	for _, report := range op.Jobs {
		if j := js.jobByKey[report.Job]; j != nil && !j.rec.Removing {
			rec := js.editJob(j)
			rec.Sources, rec.ReadableStores = report.Checks, report.ReadableStores
		}
	}
}
