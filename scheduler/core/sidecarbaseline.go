package core

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/probation"
)

// A job records which sidecars fail in its stable version, since no deploy is to blame for those. The record outlasts
// that version's tasks, which a pause or the deploy itself may stop.

func (t *task) isOnStable() bool {
	stable := t.job.deploy(t.job.rec.Stable)
	return stable != nil && stable.class.gen == t.class.gen
}

// isBaseline reports whether a task shows how the stable version behaves after its startup.
func (t *task) isBaseline() bool {
	return t.rec.ReadyAt != 0 && t.rec.State == taskRunning && !t.stopping() && t.isOnStable()
}

// noteFailingSidecars updates the job's record from the new states of one task's sidecars.
func (s *state) noteFailingSidecars(t *task, before map[string]api.Process) {
	if !t.isBaseline() {
		return
	}
	after := t.processes()
	for _, sidecar := range t.class.spec.Sidecars {
		isFailing := probation.IsFailing(after[sidecar.Name])
		hasRecovered := !isFailing && probation.IsFailing(before[sidecar.Name])
		if isFailing {
			s.setSidecarFailing(t.job, sidecar.Name, true)
		} else if hasRecovered {
			s.surveySidecar(t.job, sidecar.Name)
		}
	}
}

// surveySidecars updates the job's record from all tasks of its stable version.
func (s *state) surveySidecars(j *job) {
	for _, name := range slices.Clone(j.rec.FailingSidecars) {
		s.surveySidecar(j, name)
	}
	if stable := j.deploy(j.rec.Stable); stable != nil {
		for _, sidecar := range stable.class.spec.Sidecars {
			s.surveySidecar(j, sidecar.Name)
		}
	}
}

// surveySidecar records whether a sidecar fails in any task of the stable version. Without one, the record stands.
func (s *state) surveySidecar(j *job, name string) {
	hasBaseline := false
	for _, slot := range j.slots {
		t := slot.find((*task).isBaseline)
		if t == nil {
			continue
		}
		hasBaseline = true
		if probation.IsFailing(t.processes()[name]) {
			s.setSidecarFailing(j, name, true)
			return
		}
	}
	if hasBaseline {
		s.setSidecarFailing(j, name, false)
	}
}

func (s *state) setSidecarFailing(j *job, name string, isFailing bool) {
	if slices.Contains(j.rec.FailingSidecars, name) == isFailing {
		return
	}
	rec := s.editJob(j)
	if !isFailing {
		rec.FailingSidecars = slices.DeleteFunc(rec.FailingSidecars, func(other string) bool { return other == name })
		return
	}
	rec.FailingSidecars = append(rec.FailingSidecars, name)
	s.recheckReadiness(j.slots...)
	s.touch(j)
}
