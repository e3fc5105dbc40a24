package core

import (
	"cmp"
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core/allow"
)

// PauseJob stops the tasks of a service, and starts no more runs of the job. Runs
// that were launched continue.
type PauseJob struct {
	Job, Reason string
	Until       int64 // when to revert it, Unix ms; 0: never
	IfMatch     *uint64
}

func (PauseJob) cost() int                       { return 1 }
func (op PauseJob) subject(rq *requests) subject { return rq.jobSubject(op.Job) }

func (op PauseJob) apply(rq *requests) (Result, *Error) {
	op.Until = rq.stepTime(op.Until)
	return rq.withJob(op.Job, op.IfMatch, func(j *job) (Result, *Error) { return rq.jobs.pauseJob(j, op, rq.actor) })
}

// ResumeJob ends a pause.
type ResumeJob struct {
	Job     string
	IfMatch *uint64
}

func (ResumeJob) cost() int                       { return 1 }
func (op ResumeJob) subject(rq *requests) subject { return rq.jobSubject(op.Job) }

func (op ResumeJob) apply(rq *requests) (Result, *Error) {
	return rq.withJob(op.Job, op.IfMatch, func(j *job) (Result, *Error) { return rq.jobs.resumeJob(j, rq.actor) })
}

// ScaleJob sets the number of instances of a service.
type ScaleJob struct {
	Job       string
	Instances int
	Until     int64 // when to revert it, Unix ms; 0: never
	IfMatch   *uint64
}

func (op ScaleJob) cost() int                    { return max(op.Instances, 1) }
func (op ScaleJob) subject(rq *requests) subject { return rq.jobSubject(op.Job) }

func (op ScaleJob) apply(rq *requests) (Result, *Error) {
	op.Until = rq.stepTime(op.Until)
	return rq.withJob(op.Job, op.IfMatch, func(j *job) (Result, *Error) { return rq.jobs.scaleJob(j, op, rq.actor) })
}

// SkipHealth ignores the health checks of a service until Until (Unix ms). 0 applies them
// again.
type SkipHealth struct {
	Job     string
	Until   int64
	IfMatch *uint64
}

func (SkipHealth) cost() int                       { return 1 }
func (op SkipHealth) subject(rq *requests) subject { return rq.jobSubject(op.Job) }

func (op SkipHealth) apply(rq *requests) (Result, *Error) {
	op.Until = rq.stepTime(op.Until)
	return rq.withJob(op.Job, op.IfMatch, func(j *job) (Result, *Error) { return rq.jobs.skipHealth(j, op, rq.actor) })
}

// KillTask kills a task. An instance of a service restarts without backoff. A run is
// retried by its policy, as after a failure.
type KillTask struct {
	Task   string
	Reason string
	// Grace, if set, ends the drain delay, and limits the rest of the stop, in ms.
	Grace *int64
}

func (KillTask) cost() int                       { return 1 }
func (op KillTask) subject(rq *requests) subject { return rq.taskSubject(op.Task) }

func (op KillTask) apply(rq *requests) (Result, *Error) {
	t := rq.taskByID[op.Task]
	if t == nil {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("there is no task %s", op.Task)}
	}
	if err := allow.Kill(t.rec); err != nil {
		return Result{}, conflictOf(err)
	}
	reason := "killed by " + rq.actor
	if op.Reason != "" {
		reason += ": " + op.Reason
	}
	changed := !t.stopping()
	if t.run == nil && !t.rec.Ready { // this cancels a restart whose new task does not come up
		if old := t.job.slot(t.rec.Instance).replacedBy(t); old != nil {
			rq.services.cancelReplace(old)
		}
	}
	rq.holds.evictKilled(t)
	if op.Grace == nil {
		rq.tasks.forceKill(t)
	}
	rq.tasks.expediteKill(t)
	changed = rq.tasks.hasten(t) || changed
	rq.tasks.stop(t, reason)
	if op.Grace != nil && rq.tasks.shortenStop(t, *op.Grace) {
		changed = true
		rq.note("grace", formatMillis(*op.Grace))
		rq.noteReason(op.Reason, 0)
	}
	return Result{Job: t.job.rec.Key, Task: op.Task, Changed: changed}, nil
}

// RemoveJob stops a job's tasks and removes the job.
type RemoveJob struct {
	Job     string
	Reason  string // for the audit log
	IfMatch *uint64
}

func (RemoveJob) cost() int { return 1 }

func (op RemoveJob) subject(rq *requests) subject {
	s := rq.jobSubject(op.Job)
	s.removes, s.quarantine = true, cmp.Or(s.quarantine, rq.quarantined.borrowed[op.Job])
	if rq.quarantined.removableJob(op.Job) != nil {
		s.quarantine = nil
	}
	return s
}

func (op RemoveJob) apply(rq *requests) (Result, *Error) {
	rq.noteReason(op.Reason, 0)
	if j := rq.quarantined.removableJob(op.Job); j != nil {
		return rq.quarantines.removeJob(j, op.IfMatch)
	}
	return rq.withJob(op.Job, op.IfMatch, rq.removeJob)
}

// removeJob removes a job that no workflow needs now, and warns if one will.
func (rq *requests) removeJob(j *job) (Result, *Error) {
	if err := rejectTaskJob(j); err != nil {
		return Result{}, err
	}
	if w := rq.dependentRun(j); w != nil {
		return Result{}, conflict("run %s of %s needs %s for one of its tasks: wait for that run, or cancel it",
			w.rec.Id, w.rec.Job, j.rec.Key)
	}
	warnings := append(rq.breakageWarnings(j, nil), rq.groupWarnings(j.rec.Key)...)
	warnings = append(warnings, j.failedTeardownWarnings()...)
	rq.jobs.recordRemovalIntent(j, rq.actor)
	rq.noteRemoval(j.rec.Key)
	result := rq.jobs.removeJob(j, rq.actor)
	warnings = append(warnings, cancelWarningsOf(j.runs.begun.sorted())...)
	result.Warnings = append(warnings, rq.storage.removalWarnings(j.rec.Key)...)
	return result, nil
}
