package core

import (
	"maps"
	"math"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/probation"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A job records where sidecars keep failing in its stable version, since no deploy is to blame for those. The
// record outlasts that version's tasks, which a pause or the deploy itself may stop.

func (t *task) isOnStable() bool { return t.class.version() == t.job.stableVersion() }

// isBaseline reports whether a task shows how the stable version behaves after its startup.
func (t *task) isBaseline() bool {
	isPastStartup := t.rec.ReadyAt != 0 && t.rec.State == taskRunning && !t.stopping()
	return isPastStartup && (t.isOnStable() || t.isOfFailedBounce())
}

// isOfFailedBounce reports whether a bounce that has failed has left a task on the stable version's spec.
func (t *task) isOfFailedBounce() bool {
	d := t.class.deploy.rec
	if d.Kind != record.DeployKind_DEPLOY_KIND_BOUNCE || d.State != deployFailed {
		return false
	}
	stable := t.job.deploy(t.job.rec.Stable)
	return stable != nil && stable.rec.Digest == d.Digest
}

// excusesSidecar reports whether a sidecar of an instance's new task has failed in the stable version too.
func (j *job) excusesSidecar(name string, instance uint32) bool {
	total := j.rec.Instances
	if r := j.rollout; r != nil && r.rec.InstancesBefore > 0 {
		total = min(total, r.rec.InstancesBefore)
	}
	return probation.IsExcused(instance, j.rec.FailingSidecars[name].GetNumbers(), int(total))
}

// hasOwnExcuse reports whether a sidecar is excused for a task but not for all, so that the task proves nothing of it.
func (t *task) hasOwnExcuse() bool {
	const anyInstance = math.MaxUint32
	return slices.ContainsFunc(probation.Judged(t.class.spec), func(s api.Sidecar) bool {
		return t.job.excusesSidecar(s.Name, t.rec.Instance) && !t.job.excusesSidecar(s.Name, anyInstance)
	})
}

// noteFailingSidecars updates the job's record from the states of one task's sidecars.
func (s *state) noteFailingSidecars(t *task) {
	if !t.isBaseline() {
		return
	}
	processes := t.processes()
	for _, sidecar := range t.class.spec.Sidecars {
		if p := processes[sidecar.Name]; probation.KeepsFailing(p) {
			s.addFailingSidecar(t.job, sidecar.Name, t.rec.Instance)
		} else if !probation.IsFailing(p) {
			s.forgetFailingSidecar(t.job, sidecar.Name, func(number uint32) bool { return number == t.rec.Instance })
		}
	}
}

// surveySidecars updates the job's record from all tasks of its stable version, and drops the sidecars and instances
// that it no longer has. For an instance without such a task, the record stands.
func (s *state) surveySidecars(j *job) {
	stable := j.deploy(j.rec.Stable)
	if stable == nil {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(j.rec.FailingSidecars)) {
		isRemoved := !slices.Contains(stable.class.spec.ProcessNames(), name)
		s.forgetFailingSidecar(j, name, func(instance uint32) bool {
			isScaledAway := j.rec.Instances > 0 && !j.rec.HasInstance(instance)
			return isRemoved || isScaledAway
		})
	}
	if len(stable.class.spec.Sidecars) == 0 {
		return
	}
	for _, slot := range j.slots {
		if t := slot.find((*task).isBaseline); t != nil {
			s.noteFailingSidecars(t)
		}
	}
}

func (s *state) addFailingSidecar(j *job, name string, instance uint32) {
	failing := j.rec.FailingSidecars[name].GetNumbers()
	if slices.Contains(failing, instance) || len(failing) >= probation.Widespread {
		return
	}
	rec := s.editJob(j)
	if rec.FailingSidecars == nil {
		rec.FailingSidecars = map[string]*record.InstanceNumbers{}
	}
	rec.FailingSidecars[name] = &record.InstanceNumbers{Numbers: append(slices.Clip(failing), instance)}
	s.recheckReadiness(j.slots...)
	s.touch(j)
}

func (s *state) forgetFailingSidecar(j *job, name string, matches func(instance uint32) bool) {
	if !slices.ContainsFunc(j.rec.FailingSidecars[name].GetNumbers(), matches) {
		return
	}
	all := s.editJob(j).FailingSidecars
	all[name].Numbers = slices.DeleteFunc(all[name].Numbers, matches)
	if len(all[name].Numbers) == 0 {
		delete(all, name)
	}
}
