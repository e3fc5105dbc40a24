package core

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func conflict(format string, args ...any) *Error {
	return &Error{Kind: Conflict, Detail: fmt.Sprintf(format, args...)}
}

// withJob calls fn if the job exists, is not being removed, and still has the expected revision.
func (s *state) withJob(key string, ifMatch *uint64, fn func(*job) (Result, *Error)) (Result, *Error) {
	j := s.jobByKey[key]
	if j == nil {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("there is no job %s", key)}
	}
	if err := checkRevision(j, ifMatch); err != nil {
		return Result{}, err
	}
	if err := conflictOf(allow.Change(j.rec)); err != nil {
		return Result{}, err
	}
	return fn(j)
}

func checkRevision(j *job, ifMatch *uint64) *Error {
	if ifMatch != nil && *ifMatch != j.rec.Revision {
		return &Error{
			Kind: Stale,
			Detail: fmt.Sprintf("%s has changed in the meantime: its revision is %d, not %d",
				j.rec.Key, j.rec.Revision, *ifMatch),
		}
	}
	return nil
}

// bumpRevision increments the revision of a job that a user changed.
func (s *state) bumpRevision(j *job) Result {
	rec := s.editJob(j)
	rec.Revision++
	rec.UpdatedAt = s.now
	s.touch(j)
	return Result{Job: rec.Key, Revision: rec.Revision, Deploy: j.requested().rec.Number, Changed: true}
}

func unchanged(j *job) Result {
	return Result{Job: j.rec.Key, Revision: j.rec.Revision, Deploy: j.requested().rec.Number}
}

func (s *state) setInstances(j *job, instances uint32, actor string) {
	s.setInstancesBecause(j, instances, actor, "")
}

func (s *state) setInstancesBecause(j *job, instances uint32, actor, reason string) {
	before := j.rec.Instances
	s.editJob(j).Instances = instances
	s.touch(j)
	if instances < before {
		s.recordScaleDown(j)
	}
	if before != instances {
		s.emit(&record.Event{Type: "job.scaled", Job: j.rec.Key, Actor: actor, Reason: reason,
			Message: fmt.Sprintf("from %d to %d instances", before, instances), Until: j.rec.TimedScale().GetUntil()})
	}
}

// restoreInstances returns a service to an earlier number of instances, unless its agents or its load decide that. A
// service that leaves autoscaling loses none of the instances that its load needed.
func (s *state) restoreInstances(j *job, instances uint32, actor string) {
	switch {
	case j.isPerAgent():
	case j.rec.Autoscaling == nil:
		s.setInstances(j, instances, actor)
	case j.autoscale() == nil:
		s.setInstances(j, max(instances, j.rec.Instances), actor)
	}
}

func (j *job) hasTimed(action record.TimedAction) bool {
	return slices.ContainsFunc(j.rec.Timed, func(t *record.Timed) bool { return t.Action == action })
}

// dropTimed cancels the reversal of a temporary change, which a permanent one replaces.
func (s *state) dropTimed(j *job, action record.TimedAction) {
	if j.hasTimed(action) {
		rec := s.editJob(j)
		rec.Timed = slices.DeleteFunc(rec.Timed, func(t *record.Timed) bool { return t.Action == action })
	}
}
