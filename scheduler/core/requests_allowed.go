package core

import (
	"errors"

	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// allows returns the rules for requests about a job.
func (j *job) allows() allow.Job {
	current := j.target()
	return allow.Job{Job: j.rec, Current: current.rec, Spec: current.class.spec, IsDeploying: j.inProgress() != nil}
}

// conflictOf returns the error for the result of a rule. It is nil if the request succeeds, with or without an effect.
func conflictOf(result error) *Error {
	if result == nil || errors.Is(result, allow.ErrNoEffect) {
		return nil
	}
	return conflict("%v", result)
}

// skipped returns the response to a request about a job that a rule keeps from acting.
func skipped(j *job, result error) (Result, *Error) {
	if err := conflictOf(result); err != nil {
		return Result{}, err
	}
	return unchanged(j), nil
}

// record returns the record of a deploy, or nil for nil.
func (d *deploy) record() *record.Deploy {
	if d == nil {
		return nil
	}
	return d.rec
}
