package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/rungroup"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// StartRuns starts runs of a batch or cron job.
type StartRuns struct {
	Job  string
	Runs []NewRun
	// Older has the specs of deploys that runs are pinned to, with fresh lookups. Other deploys use their stored
	// lookups.
	Older map[uint32]*admit.Job
	// Staged has the results of Stages.
	Staged []uint64
	Plan   bool // only check whether the runs would be accepted
	// Repeat says what to do about runs that already have a rerun.
	Repeat rungroup.Repeat
	// Archived has the groups of the repeated runs that have no record any more.
	Archived []rungroup.Group
	// Continues is the ID of a run that an earlier request of the same submission has started, or "".
	Continues string
}

func (op StartRuns) cost() int {
	bytes := 0
	for i := range op.Runs {
		run := &op.Runs[i]
		bytes += textBytes(run.Parameters) + textBytes(run.Env) + resolvedSize(run.Settled)
	}
	return max(len(op.Runs), 1) + bytes/bytesPerRun
}

func (op StartRuns) subject(rq *requests) subject {
	s := rq.jobSubject(op.Job)
	s.fields = nil // there may be thousands a second, and they change none
	s.preview = op.Plan
	return s
}

func (op StartRuns) apply(rq *requests) (Result, *Error) {
	return rq.withJob(op.Job, nil, func(j *job) (Result, *Error) {
		if err := rq.deploys.admission.checkPinnedDeploys(j, op); err != nil {
			return Result{}, err
		}
		if err := j.checkNotCancelled(op); err != nil {
			return Result{}, err
		}
		op, err := rq.runs.resolveReruns(j, op)
		if err != nil || len(op.Runs) == 0 {
			return Result{Job: op.Job, Deploy: j.rec.Deploy, Revision: j.rec.Revision}, err
		}
		result, err := rq.runs.startRuns(j, op, rq.actor)
		rq.note("runs", len(op.Runs))
		if len(result.Runs) > 0 {
			rq.note("first", result.Runs[0])
		}
		if len(result.Runs) > 1 {
			rq.note("last", result.Runs[len(result.Runs)-1])
		}
		return result, err
	})
}

// NewRun is a run to start.
type NewRun struct {
	// Parameters come from the user: core checks them against the spec and adds the
	// defaults.
	Parameters map[string]string
	// Env comes from the user, too: variables for this run only.
	Env      map[string]string
	Group    string // build, for fair share; "" is the job itself
	Priority *int   // the spec's when nil
	Retries  *int   // the spec's when nil
	// Resources replace those of the spec. Core checks them.
	Resources *api.RunResources
	// Deploy pins the run to a deploy, whatever is deployed later. 0 is the newest one.
	Deploy uint32
	// RerunOf is the ID of the run that this one repeats. It may be in history only.
	RerunOf string
	// Replaces is the run that this one counts instead of: that run, or the last of its reruns that the caller knows.
	Replaces *record.Run
	// CountsFor is the due time that a run of a cron stands for, Unix seconds. 0 is the last one.
	CountsFor int64
	// Flow applies only to workflow runs.
	Flow
}

// Flow has the fields of a NewRun that are specific to workflows.
type Flow struct {
	// Instant is the end of the run's interval, Unix seconds. 0 means the last interval that has ended.
	Instant          int64
	Since            int64                  // start of that interval, if a rerun inherits it
	Zone             string                 // its time zone, likewise
	MaxParallel      uint32                 // concurrency limit of its backfill
	SkipUpstreamWait bool                   // does not wait for other jobs
	Settled          []*record.ResolvedTask // tasks that do not run again
	FirstRun         string                 // for a rerun, the run at the start of its chain
	TeardownsOnly    bool                   // a rerun that retries or marks only teardowns
}

// Backfill starts workflow runs for the intervals in a time range that have no successful run.
type Backfill struct {
	Job              string
	From, To         int64 // Unix seconds: the intervals that start at or after From, and before To
	MaxParallel      int   // how many run at a time
	IncludeSucceeded bool  // include intervals that have succeeded
	SkipUpstreamWait bool  // the runs do not wait for other jobs
	Split            bool  // first give lost dates their own intervals; see interval.Loss
	Plan             bool  // only report the intervals
}

func (Backfill) cost() int { return unknownCost }

func (op Backfill) subject(rq *requests) subject {
	s := rq.jobSubject(op.Job)
	s.preview = op.Plan
	return s
}

func (op Backfill) apply(rq *requests) (Result, *Error) {
	return rq.withJob(op.Job, nil, func(j *job) (Result, *Error) {
		result, err := rq.workflows.backfill(j, op, rq.actor)
		if op.Split {
			rq.note("split", true)
		}
		rq.note("started_runs", len(result.Runs))
		rq.note("group", result.Group)
		return result, err
	})
}

// MarkTask marks a task of a workflow run as succeeded. A run that has ended must be rerun instead.
type MarkTask struct {
	Job, Run, Task string
	Values         map[string]string // the output values for downstream tasks
}

func (op MarkTask) cost() int                    { return 1 + textBytes(op.Values)/bytesPerRun }
func (op MarkTask) subject(rq *requests) subject { return rq.runSubject(op.Job, op.Run) }

func (op MarkTask) apply(rq *requests) (Result, *Error) {
	rq.note("succeeded", truncateAudit(op.Task))
	if j := rq.jobByKey[op.Job]; j != nil && j.rec.Removing && rq.workflows.dropFailedTeardowns(j, op.isOf) {
		rq.touch(j) // its removal has waited for this
		return Result{Job: j.rec.Key, Revision: j.rec.Revision, Runs: []string{op.Run}, Changed: true}, nil
	}
	return rq.withJob(op.Job, nil, func(j *job) (Result, *Error) { return rq.workflows.markTask(j, op, rq.actor) })
}

// CancelRuns cancels the unfinished runs of a group.
type CancelRuns struct{ Job, Group, Reason string }

func (CancelRuns) cost() int                       { return unknownCost }
func (op CancelRuns) subject(rq *requests) subject { return rq.jobSubject(op.Job) }

func (op CancelRuns) apply(rq *requests) (Result, *Error) {
	return rq.withJob(op.Job, nil, func(j *job) (Result, *Error) {
		result, err := rq.runs.cancelRuns(j, op, rq.actor)
		rq.note("cancelled_runs", len(result.Runs))
		rq.note("group", truncateAudit(op.Group))
		rq.noteReason(op.Reason, 0)
		return result, err
	})
}

// CancelRun cancels a run.
type CancelRun struct {
	Job, Run      string
	SkipTeardowns bool // also stop the teardowns of a workflow's run
}

func (CancelRun) cost() int                       { return 1 }
func (op CancelRun) subject(rq *requests) subject { return rq.runSubject(op.Job, op.Run) }

func (op CancelRun) apply(rq *requests) (Result, *Error) {
	if op.SkipTeardowns {
		rq.note("skip_teardowns", true)
	}
	if r := rq.runs.findRun(op.Job, op.Run); r != nil && (!r.job.rec.Removing || op.SkipTeardowns) {
		return rq.runs.cancelOnRequest(r, op.SkipTeardowns)
	}
	return rq.withJob(op.Job, nil, func(j *job) (Result, *Error) { return Result{}, rq.noUnfinishedRun(j, op.Run) })
}

// cancelOnRequest cancels a run for a user.
func (rn *runs) cancelOnRequest(r *run, skipTeardowns bool) (Result, *Error) {
	if err := allow.CancelRun(r.rec); err != nil && !skipTeardowns {
		return Result{}, conflictOf(err)
	}
	stop := flow.StopCancelled
	if skipTeardowns && r.workflow != nil {
		stop = flow.StopTeardownsToo
	}
	if r.task != nil {
		rn.tasks.expediteKill(r.task)
	}
	rn.stopRun(r, stop, "cancelled by "+rn.actor)
	return Result{Job: r.rec.Job, Revision: r.job.rec.Revision, Runs: []string{r.rec.Id}, Changed: true,
		Warnings: r.cancelWarnings()}, nil
}

// noUnfinishedRun returns the error for a run that has ended, or is unknown.
func (rq *requests) noUnfinishedRun(j *job, id string) *Error {
	for _, r := range rq.retention.runs.all {
		if r.rec.Id == id && r.job == j && !r.gone {
			return conflictOf(allow.CancelRun(r.rec))
		}
	}
	return &Error{Kind: NotFound, Detail: fmt.Sprintf("%s has no run %s", j.rec.Key, id)}
}

// findRun returns an unfinished run, nil if there is none.
func (rn *runs) findRun(job, id string) *run {
	if j := rn.jobByKey[job]; j != nil {
		for r := j.runs.first; r != nil; r = r.next {
			if r.rec.Id == id {
				return r
			}
		}
	}
	return nil
}
