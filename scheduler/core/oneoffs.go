package core

import (
	"cmp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A one-off task is the only run of a temporary batch job, since the volume's own job may be gone. That job borrows the
// volumes as its instance 0, so its task is queued, reserved for and launched like any other. A new leader resumes the
// loan for a command, and repeats a verification.

const (
	// oneOffTimeout is how long the task for a command may be pending, in ms.
	oneOffTimeout = 120_000
	// verificationTTL is how long after the launch of its verification a volume may be destroyed, in ms.
	verificationTTL = 120_000
)

// ExecVolume starts a one-off task that waits for a command. The result has the task and its temporary job.
type ExecVolume struct {
	ID string
	// Job is a OneOffSpec with the volume, and any others of its instance.
	Job     *admit.Job
	Command []string
	Reason  string
}

func (op ExecVolume) cost() int                    { return admissionCost(op.Job) }
func (op ExecVolume) subject(rq *requests) subject { return rq.volumeSubject(op.ID) }

func (op ExecVolume) apply(rq *requests) (Result, *Error) {
	rq.note("command", truncateAudit(secret.MaskText(commandLine(op.Command))))
	rq.note("user", rq.unixUserOf(op.Job.Spec(), "").Name)
	if image := op.Job.Spec().Image; image != "" {
		rq.note("image", truncateAudit(image))
	}
	rq.noteReason(op.Reason, 0)
	return rq.oneOffs.exec(op)
}

// OneOffSpec returns the least spec of a one-off task on a volume. Its command never runs.
func OneOffSpec(v *record.Volume) *api.Spec {
	return &api.Spec{
		Job: v.GetJob(), Kind: api.KindBatch, Resources: api.Resources{CPUs: 0.01, Memory: 32 * api.MiB},
		MesosRole: v.GetRole(), Command: "false",
	}
}

// OneOffPrefix returns how the names of the temporary jobs for the volumes of a job begin.
func OneOffPrefix(job string) string { return api.JobKey(job).Scope() + "/volume--" }

func (j *job) oneOff() api.OneOff { return api.OneOff(j.rec.OneOff) }
func (j *job) isOneOff() bool     { return j.rec.OneOff != "" }

func (o *oneOffs) exec(op ExecVolume) (Result, *Error) {
	v, spec := o.storage.byID[op.ID], *op.Job.Spec()
	switch {
	case v == nil:
		return Result{}, noSuchVolume(op.ID)
	}
	var all []*volume
	for _, wanted := range spec.Volumes {
		each := v.siblingNamed(wanted.Name)
		if each == nil {
			return Result{}, conflict("the instance of volume %s has just lost %s: try again", op.ID, wanted.Name)
		}
		if err := o.checkAvailable(each); err != nil {
			return Result{}, err
		}
		all = insertByAge(all, each)
	}
	if err := o.deploys.admission.check(admit.Request{Action: admit.OneOff, Job: op.Job}); err != nil {
		return Result{}, err
	}
	if user := o.unixUserOf(&spec, ""); user.Origin == admit.UserByOperator { // by the name of the volume's job
		spec.User = user.Name
	}
	o.editVolume(v).ExecFailure = ""
	t := o.start(api.OneOffExec, v, all, &admit.Unit{Spec: &spec, Lookup: op.Job.Root().Lookup})
	return Result{Job: t.rec.Job, Task: t.rec.Id, Changed: true}, nil
}

// siblingNamed returns the volume itself or one that belongs with it, or nil.
func (v *volume) siblingNamed(name string) *volume {
	if v.rec.Name == name {
		return v
	}
	for _, other := range v.set.all {
		if other.rec.Name == name && v.rec.BelongsWith(other.rec) {
			return other
		}
	}
	return nil
}

// checkAvailable returns an error unless a volume is free for a command, or is likely to be soon.
func (o *oneOffs) checkAvailable(v *volume) *Error {
	rec, t := v.rec, o.userOf(v)
	switch {
	case rec.State != volumeReady, rec.UnreachableAt != 0:
		return conflict("volume %s %s", rec.Id, v.rec.Condition())
	case v.borrower != nil:
		return conflict("another command runs on volume %s: wait for it, or end it with `perigee job remove %s`",
			rec.Id, v.borrower.key)
	case t == nil, t.stopping(), t.rec.QuickFailures > 0 && o.now < t.rec.LaunchedAt+oneOffTimeout:
		return nil
	}
	return conflict("task %s uses volume %s: run the command there with `perigee exec %[1]s`, or pause %[3]s first",
		t.rec.Id, rec.Id, rec.Job)
}

// startVerifications starts the tasks that dismantle has asked for.
func (o *oneOffs) startVerifications() {
	for _, v := range o.storage.unverified {
		u, path := &admit.Unit{Spec: OneOffSpec(v.rec)}, "volume"
		if o.placer.ImagesOf(v.rec.Agent).DockerOnly || v.verifyInImage {
			if v.rec.Image == "" {
				o.refuseRemoval(v, "its agent runs only Docker, and no image is known in which to verify its disk")
				continue
			}
			u.Spec.Image, u.Image, path = v.rec.Image, v.rec.ImageConfig, "/volume"
		}
		u.Spec.Volumes = []api.Volume{{Name: v.rec.Name, Path: path}}
		o.start(api.OneOffVerify, v, []*volume{v}, u)
	}
	o.storage.unverified = nil
}

// start lends some volumes, oldest first, to a new job with the spec and lookup of u, and returns its task.
func (o *oneOffs) start(purpose api.OneOff, v *volume, all []*volume, u *admit.Unit) *task {
	spec := u.Spec
	for spec.Job == v.rec.Job || o.jobByKey[spec.Job] != nil || o.storage.byJob[spec.Job] != nil ||
		o.quarantined.jobs[spec.Job] != nil {
		spec.Job = OneOffPrefix(v.rec.Job) + o.newID()
	}
	spec.Volumes = slices.Clone(spec.Volumes)
	for i := range spec.Volumes {
		spec.Volumes[i].Size = api.MiB // so that none grows
	}
	admitted, err := admit.Expand(spec, admit.Lookups{"": u.Lookup})
	if err != nil {
		panic(err) // the spec is our own, or has been expanded before
	}
	units, _ := o.deploys.prepare(admitted, false) // fails only for a schedule
	j := units[0].job
	j.rec.OneOff, j.rec.Volume = string(purpose), v.rec.Id
	o.storage.lend(all, spec.Job)
	o.storage.touch(v.rec.Job)
	o.storage.oneOffs[spec.Job] = j
	actor := cmp.Or(o.actor, byPerigee)
	o.deploys.putUnit(units[0], nil, PutJob{Notes: Notes{Message: string(purpose) + " volume " + v.rec.Id}}, actor)
	parameters, _ := units[0].class.bind(&o.ledger, nil)
	rec := &record.Run{Id: instantID(o.now/1000) + "-" + o.nextID(), RequestedBy: actor}
	return o.deploys.runs.newRun(j, rec, parameters, runActive, "").task
}

func (st *storage) lend(all []*volume, job string) {
	set := st.touch(job)
	set.byInstance[0] = all
	for _, v := range all {
		v.borrower = set
	}
}

// resumeLoans lends volumes again to the commands that an earlier leader has started.
func (o *oneOffs) resumeLoans() {
	for _, key := range sortedKeys(o.jobByKey) {
		j := o.jobByKey[key]
		v := o.storage.byID[j.rec.Volume]
		if v == nil || j.oneOff() != api.OneOffExec || j.rec.Removing {
			continue
		}
		var all []*volume
		wanted := j.target().class.volumes
		for _, spec := range wanted {
			if each := v.siblingNamed(spec.Name); each != nil && each.borrower == nil {
				all = insertByAge(all, each)
			}
		}
		if len(all) == len(wanted) {
			o.storage.lend(all, key)
		}
	}
}

// reconcile removes a temporary job once it has done its work or cannot, and then returns its volumes.
func (o *oneOffs) reconcile(j *job) {
	if !j.isOneOff() {
		return
	}
	o.storage.oneOffs[j.rec.Key] = j
	if !j.rec.Removing && o.conclude(j) {
		o.deploys.jobs.removeJob(j, byPerigee)
	}
	if set := o.storage.touch(j.rec.Key); j.rec.Removing && j.live == 0 {
		for _, v := range set.attached(0) {
			v.borrower = nil
			o.storage.touch(v.rec.Job)
		}
		clear(set.byInstance)
	}
	if r := j.runs.first; r != nil && r.task != nil && r.task.launched() {
		o.holds.reopenDrain(r.task.rec.Host)
	}
}

// conclude reports whether a temporary job is over, and records a failure with its volume.
func (o *oneOffs) conclude(j *job) bool {
	v, interruption, done := o.storage.byID[j.rec.Volume], o.interruption(j), j.finished.first
	failure := ""
	switch {
	case v == nil:
		return true
	case interruption != "" && j.oneOff() == api.OneOffVerify: // dismantle asks for another one
		return true
	case interruption != "":
		failure = interruption
	case done == nil:
		failure = o.startFailure(j.runs.first)
	case done.rec.State != runSucceeded && v.verifiedUntil < o.now:
		failure = cmp.Or(done.rec.Reason, "its task has failed")
	}
	switch isExec := j.oneOff() == api.OneOffExec; {
	case failure != "" && isExec:
		o.failCommand(v, cmp.Or(done, j.runs.first), validText(failure))
	case failure != "":
		o.failVerification(v, j, validText(failure))
	case done != nil && isExec:
		o.completeCommand(j)
	}
	return failure != "" || done != nil
}

// completeCommand lets the volumes of a command return to their instance, even if an earlier one was interrupted.
func (o *oneOffs) completeCommand(j *job) {
	for _, v := range o.storage.byJob[j.rec.Key].attached(0) {
		if v.rec.HalfDone {
			o.editVolume(v).HalfDone = false
		}
	}
}

// failCommand records why the run of a command, which may be nil, has failed. If the command may have changed part of
// the data, it pauses the volume's job until a user has looked at that.
func (o *oneOffs) failCommand(v *volume, r *run, failure string) {
	mayBeHalfDone := r != nil && r.rec.StartedAt != 0
	if mayBeHalfDone && o.pauseOwner(v) {
		failure += "; the command may be half done, so " + v.rec.Job + " is paused"
	} else if mayBeHalfDone && v.rec.HalfDone {
		failure += "; the command may be half done, so the volume stays orphaned until another one has completed"
	}
	o.editVolume(v).ExecFailure = failure
}

// pauseOwner pauses the job of a volume whose command was interrupted, and reports whether the job needs that. A
// quarantined job cannot be changed, so its volume remembers the pause. If the volume is orphaned, the job's other
// instances keep running, and only its own is kept from it.
func (o *oneOffs) pauseOwner(v *volume) bool {
	isQuarantined := o.quarantined.jobs[v.rec.Job] != nil
	o.editVolume(v).PausesJob = isQuarantined
	if isQuarantined {
		return true
	}
	owner := o.jobByKey[v.rec.Job]
	if owner == nil || owner.rec.Removing || !v.isNeeded() {
		o.editVolume(v).HalfDone = v.rec.IsAttached()
		return false
	}
	reason := "a command on volume " + v.rec.Id + " " + halfDone + ": check the data before you resume the job"
	_, _ = o.deploys.jobs.pauseJob(owner, PauseJob{Reason: reason}, byPerigee) // it cannot fail
	return true
}

// pauseReleasedOwners applies the pauses that have waited for the end of a quarantine, which always reloads the state.
func (o *oneOffs) pauseReleasedOwners() {
	for _, id := range sortedKeys(o.storage.byID) {
		if v := o.storage.byID[id]; v.rec.PausesJob && o.quarantined.jobs[v.rec.Job] == nil {
			o.pauseOwner(v)
		}
	}
}

// interruption returns why a temporary job must not continue, or "".
func (o *oneOffs) interruption(j *job) string {
	all := o.storage.byJob[j.rec.Key].attached(0)
	switch {
	case len(all) == 0:
		return "it was stopped, since one of its volumes is gone"
	case j.rec.Revision > 1:
		return "it was stopped, since its job was changed"
	}
	for _, v := range all {
		t := o.userOf(v) // a command outlasts a restart of its agent
		isRunning := j.oneOff() == api.OneOffExec && t != nil && t.job == j && t.rec.State == taskRunning
		if !isRunning && !v.isLendable() {
			return "volume " + v.rec.Id + " " + v.rec.Condition()
		}
	}
	return ""
}

// isLendable reports whether a one-off task may still be launched on a volume.
func (v *volume) isLendable() bool {
	return !v.gone && !v.rec.Forced && v.rec.UnreachableAt == 0 && (!v.isKnown || v.reserved.Size > 0)
}

// startFailure returns why the pending task of a run is given up, or "". A verification waits for room without a limit.
func (o *oneOffs) startFailure(r *run) string {
	t, isExec, deadline := r.task, r.job.oneOff() == api.OneOffExec, r.rec.CreatedAt+oneOffTimeout
	switch {
	case t.launched():
	case isExec && r.rec.StartedAt != 0:
		return "it was stopped or lost"
	case o.now < deadline:
		o.touchAt(r.job, deadline)
	case t.rec.QuickFailures > 0:
		return "its task does not start (" + t.rec.Message + ")"
	case isExec:
		return "it was not launched within " + formatMillis(oneOffTimeout) + ": " + o.volumes.offers.explainTask(t)
	}
	return ""
}

// failVerification tries again in Docker if it can, since only root can read what the tasks there have written. That is
// not the first choice, because the image may be gone.
func (o *oneOffs) failVerification(v *volume, j *job, reason string) {
	v.verifyInImage = j.target().class.spec.Image == "" && v.rec.Image != "" &&
		o.placer.ImagesOf(v.rec.Agent).Docker.Run
	if !v.verifyInImage {
		o.refuseRemoval(v, reason)
	}
}

// refuseRemoval keeps a volume that could not be verified. Its instance may have a new one by now.
func (o *oneOffs) refuseRemoval(v *volume, reason string) {
	rec := o.editVolume(v)
	rec.CallOffRemoval(reason, o.now)
	o.emitVolume(v, "volume.stuck", rec.Trouble())
}

// muteEvents drops the events that would present temporary jobs as a user's. Those of their tasks stay.
func (o *oneOffs) muteEvents() {
	all := o.storage.oneOffs
	if len(all) == 0 {
		return
	}
	o.ready.Events = slices.DeleteFunc(o.ready.Events, func(e *record.Event) bool {
		kind, _, _ := strings.Cut(e.Type, ".")
		return all[e.Job] != nil && (kind == "job" || kind == "deploy" || kind == "run")
	})
	for key, j := range all {
		if j.gone {
			delete(all, key)
		}
	}
}

// reopenDrain makes a machine that was drained wait for a task again.
func (h *holds) reopenDrain(host string) {
	if m := h.byHost[host]; m != nil && m.rec.DrainedAt != 0 {
		h.edit(m).DrainedAt = 0
		h.reindex(m)
		h.armHoldTimer(h.now)
	}
}
