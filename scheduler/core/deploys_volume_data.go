package core

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/rotation"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A version may be unable to read the data that a later one has left on a persistent volume. So only a person starts it
// there. Perigee cannot see writes: it counts a task as a writer unless it knows that none of its processes has started.

// forbidsDowngrade reports whether Perigee must leave it to a person to take a service from one spec back to an earlier
// one. It decides both for a failed deploy and for a failed group.
func (s *state) forbidsDowngrade(from, to *class) bool {
	j := from.job
	if j.kind() != api.KindService || !to.isStateful() {
		return false
	}
	isDecided := from.isStateful() && from.spec.Update.OnFailure == api.FailureRollsBack // the default without volumes
	if isDecided {
		return false
	}
	for _, slot := range s.slotsWithVolumes(j) {
		writer := cmp.Or(slot.lastWriter(), j.stableVersion()) // instances forget the versions up to the stable one
		if writer > to.version() && differsInData(j.classOf(writer), to) {
			return true
		}
	}
	return false
}

// differsInData reports whether a class, which is nil if it is no longer kept, may write other data than another.
func differsInData(cl, other *class) bool {
	return cl == nil || cl.isStateful() && cl.dataDigest() != other.dataDigest()
}

// slotsWithVolumes yields the instance of each volume of a job, even if it is scaled away.
func (s *state) slotsWithVolumes(j *job) iter.Seq2[uint32, *slot] {
	return func(yield func(uint32, *slot) bool) {
		set := s.storage.byJob[j.rec.Key]
		if set == nil {
			return
		}
		for _, v := range set.all {
			if !yield(v.rec.Instance, j.slot(v.rec.Instance)) {
				return
			}
		}
	}
}

// otherVolumes returns an instance whose volumes a deploy of the job's spec would give to another version, after a
// deploy or rollback has stopped halfway. version is None if there is none.
func (s *state) otherVolumes(j *job) (number int, version reconcile.Version) {
	target := j.target()
	if !target.class.isStateful() || !rotation.IsStopped(target.rec, j.stableRecord()) {
		return j.newerVolumes()
	}
	for number, slot := range s.slotsWithVolumes(j) {
		opener := cmp.Or(slot.state().Volumes, j.stableVersion())
		if opener != reconcile.None && differsInData(j.classOf(opener), target.class) {
			return int(number), opener
		}
	}
	return j.newerVolumes()
}

// keepsData reports whether a rollout that fails stays as it is, since a rollback would downgrade data.
func (ro *rollouts) keepsData(r *jobRollout) bool {
	return r.fallback() != nil && ro.forbidsDowngrade(r.deploy.class, r.fallback().class)
}

// describeKeptData says why a rollout is not rolled back, and what a person can do. It follows "not rolled back, ".
func (r *jobRollout) describeKeptData() string {
	return fmt.Sprintf("since a newer version may have changed the data on its persistent volumes: deploy a fix, "+
		"or run `perigee rollback %s --to %d` if that version can read the data", r.job.rec.Key, r.fallback().rec.Number)
}

// lastWriter returns the last version that may have changed the instance's volumes. None stands for the stable one.
func (s *slot) lastWriter() reconcile.Version {
	if i := slices.IndexFunc(s.live, (*task).mayHaveWritten); i >= 0 {
		return s.live[i].class.version()
	}
	return s.state().LastWriter()
}

// mayHaveWritten reports whether a process of a task may have started on persistent volumes.
func (t *task) mayHaveWritten() bool {
	rec := t.rec
	switch {
	case !t.class.isStateful() || rec.LaunchedAt == 0:
		return false
	case t.hasStartedProcess():
		return true
	case rec.State.Terminal():
		return !t.hasFullAccount
	case rec.State == taskUnreachable, t.class.isAway(t):
		return true
	}
	return !t.awaitsInputs()
}

// awaitsInputs reports whether a launched task was last seen waiting for its image, secrets or artifacts. One that has
// nothing to wait for may start its command before a kill reaches it.
func (t *task) awaitsInputs() bool {
	switch spec := t.class.spec; t.rec.StartupStage {
	case record.StartupStage_STARTUP_STAGE_SECRETS:
		return true
	case record.StartupStage_STARTUP_STAGE_FETCH:
		return len(spec.Artifacts) > 0
	default:
		return !t.rec.Started && spec.NeedsImages()
	}
}

// hasStartedProcess reports whether a task is known to have reached its command, a setup step, a sidecar or a hook.
func (t *task) hasStartedProcess() bool {
	rec, spec := t.rec, t.class.spec
	if rec.RunningAt != 0 || rec.Exited || rec.StartupStage == record.StartupStage_STARTUP_STAGE_DONE {
		return true
	}
	hasOtherProcesses := len(spec.Setup) > 0 || len(spec.Sidecars) > 0 || len(spec.After) > 0
	return hasOtherProcesses && rec.StartupStage == record.StartupStage_STARTUP_STAGE_SETUP
}

// givesFullAccount reports whether an update ends a task, and shows how far its start had come. The end of a lost agent
// or of a killed executor does not, since their last updates may be missing.
func (u *Update) givesFullAccount(t *task) bool {
	if u.State == MesosUnknown {
		return t.rec.State == taskLaunching // the launch never arrived
	}
	if !taskStateOf[u.State].Terminal() {
		return false
	}
	if u.Source == SourceExecutor {
		return u.Report != nil && u.Report.Startup != nil
	}
	// An agent sends updates in order, so those of an executor would have come first.
	isInOrder := u.Source == SourceAgent && len(u.UUID) > 0
	wasRejected := u.State == MesosError || u.State == MesosDropped
	hadNoExecutor := !t.rec.Started && (t.rec.State == taskLaunching || t.rec.State == taskStaging)
	return hadNoExecutor && (isInOrder || wasRejected)
}
