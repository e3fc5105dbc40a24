package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// newRun creates a run in its first state.
func (rn *runs) newRun(j *job, rec *record.Run, parameters binding, state record.RunState, reason string) *run {
	if j.kind() == api.KindWorkflow && !state.Terminal() {
		state = runWaiting // perhaps for other jobs
		rn.touch(j)
	}
	rec.Job, rec.CreatedAt = j.rec.Key, rn.now
	if rec.Deploy == 0 {
		rec.Deploy = j.rec.Deploy
	}
	r := &run{entry: entryOf(rec), job: j}
	rn.setParameters(r, parameters)
	create(&rn.ledger, &r.entry, record.RunKey(rec.Job, rec.Id))
	rec.State, rec.Reason = state, reason
	switch {
	case state.Terminal():
		rec.EndedAt = rn.now
		rn.recordResult(r)
		rn.retention.retainRun(r)
	default:
		j.runs.add(r)
		rn.tenants.addRun(r, workflowOf(rn.jobByKey, r))
	}
	rn.emitRunState(r)
	rn.updateCoverage(r)
	if state == runActive {
		rn.startAttempt(r, nil)
	}
	return r
}

// startAttempt creates the next task of a run, on the newest spec. last is the previous task, nil if there is
// none. If last never started, the new task continues its attempt and its timeline.
func (rn *runs) startAttempt(r *run, last *task) {
	rn.useNewest(r)
	rec := rn.editRun(r)
	next := &record.Task{Run: rec.Id, Group: rec.Group, Priority: rn.priority(r.job, rec.Priority)}
	if last != nil && last.rec.State == taskLost && !last.mayHaveStarted() {
		last.relaunched, next.Timeline, next.Message = true, slices.Clip(last.rec.Timeline), last.rec.Message
	} else {
		rec.Attempts++
	}
	if !rec.Parent.GetHasTeardowns() {
		rec.Values = nil // discard the last attempt's values
	}
	rec.StaleValues = rec.Values != nil
	next.Attempt = rec.Attempts
	if last != nil {
		next.NotBefore, next.QuickFailures = rn.tasks.backoff(last)
		last.handOver(next)
	}
	r.task = rn.tasks.newTask(r.class(), r, next)
	rec.Task = r.task.rec.Id
}

func (rn *runs) markStarted(r *run) {
	if r.rec.StartedAt == 0 {
		rn.editRun(r).StartedAt = rn.now
		rn.emitRunEvent(r, "run.started")
	}
}

// handleTaskEnd ends or retries a run whose task has ended. If the cluster caused the end, it does not count as a
// failure, unless update.before may have started: only its retries allow that to run twice.
func (rn *runs) handleTaskEnd(t *task) {
	r := t.run
	rec := rn.editRun(r)
	r.task = nil
	moreMemory := rn.retryMemory(t)
	if moreMemory == 0 {
		rn.recordMemoryUsage(t)
	}
	isBefore := r.awaitingRollout() != nil
	wasLaunched := t.rec.Agent != ""
	if wasLaunched && rec.Parent.GetHasTeardowns() {
		rec.Reach = max(rec.Reach, flow.Launched)
	}
	// A user who cancels a run has dismissed its result. Nobody has for a replaced run, or for a task of a workflow.
	isStoppedUnattended := rec.Stop == flow.StopReplaced || rec.IsStopping() && rec.Parent != nil
	isWorkflowReplaced := r.parent != nil && r.parent.rec.Stop == flow.StopReplaced
	isReplaced := rec.Stop == flow.StopReplaced || rec.IsStopping() && isWorkflowReplaced
	switch {
	case t.hasLostOutputs(): // a retry would repeat a command that has succeeded
		rec.Failures++
		rec.OutputsLost = true
		if r.parent != nil && r.parent.workflow != nil {
			rn.editRun(r.parent).OutputsLost = true
		}
		rn.endRun(r, runFailed, t.rec.Message)
	case t.rec.State == taskFinished:
		if rec.StaleValues {
			rec.Values, rec.StaleValues = nil, false
		}
		rn.endRun(r, runSucceeded, t.successNote())
	case isStoppedUnattended && t.rec.State == taskFailed: // before the stop, which only prevents retries
		rec.Failures++
		rn.endRun(r, runFailed, failureReason(rec, t))
	case isReplaced && rec.Failures > 0 && !wasLaunched:
		rn.endRun(r, runFailed, "its last attempt failed, and while it waited for the retry it was "+rec.Reason)
	case rec.IsStopping():
		rn.endRun(r, runCancelled, rec.Reason)
	case t.wasInterrupted() && !(isBefore && t.mayHaveStarted()):
		rn.startAttempt(r, t)
	case !isBefore && moreMemory != 0:
		rn.retryWithMoreMemory(r, t, moreMemory)
	default:
		rec.Failures++
		if rec.Failures > rec.Retries {
			rn.endRun(r, runFailed, failureReason(rec, t))
			return
		}
		rn.startAttempt(r, t)
	}
}

// wasInterrupted reports whether the cluster caused the end of a task.
func (t *task) wasInterrupted() bool {
	return t.rec.State == taskLost || t.rec.State == taskKilled && (!t.stopping() || t.rec.Infrastructure)
}

func (t *task) mayHaveStarted() bool { return t.rec.Started || t.mayHaveRun }

func failureReason(rec *record.Run, t *task) string {
	message := t.rec.Message
	if t.wasInterrupted() {
		message = strings.TrimSuffix("its command "+halfDone+": "+cmp.Or(t.rec.GetStopReason(), message), ": ")
	}
	if rec.Failures == 1 {
		return message
	}
	return fmt.Sprintf("gave up after %d attempts: %s", rec.Attempts, message)
}

// endRun ends a run. failedTasks are the causes of a workflow's failure.
func (rn *runs) endRun(r *run, state record.RunState, reason string, failedTasks ...api.Diagnosis) {
	rec := rn.editRun(r)
	j := r.job
	j.runs.remove(r)
	rn.tenants.removeRun(r, workflowOf(rn.jobByKey, r))
	rec.State, rec.Reason, rec.EndedAt = state, clip(reason, maxRunReason), rn.now
	rec.OutputsLost = rec.OutputsLost && state != runSucceeded // a user may have marked the workflow's task
	rn.recordResult(r)
	rn.retention.retainRun(r)
	rn.emitRunState(r, failedTasks...)
	rn.updateCoverage(r)
	rn.recordBefore(r)
	if w := r.parent; w != nil && w.workflow != nil {
		w.workflow.ended = append(w.workflow.ended, r)
		rn.wakeWorkflow(w)
	}
	if state == runSucceeded {
		rn.clearSuccessDeadline(r)
	}
	rn.touch(j) // the next may start
}

// startWaiting starts the runs that have waited longest: one if none is active, or up to
// max_runs if they may overlap.
func (rn *runs) startWaiting(j *job) {
	if j.rec.Paused || j.rec.Removing || len(j.rec.Cancellations) > 0 {
		return
	}
	s := j.target().class.spec.Schedule
	if s == nil {
		return // only crons have waiting runs
	}
	maxActive := 1
	if s.Overlap == api.OverlapAllow {
		maxActive = s.MaxRuns
	}
	for j.runs.active < maxActive && j.runs.candidates.first() != nil {
		r := j.runs.candidates.first()
		rn.activate(r)
		rn.emitRunState(r)
		rn.startAttempt(r, nil)
	}
}

// activate makes a waiting run active.
func (rn *runs) activate(r *run) {
	rec := rn.editRun(r)
	r.job.runs.count(r, -1)
	rec.State, rec.Reason = runActive, ""
	r.job.runs.count(r, 1)
	r.job.runs.dequeue(r)
	rn.tenants.countPending(r.job, 0, -1)
}

// instantID names a scheduled run after its instant, in Unix seconds.
func instantID(instant int64) string {
	return time.Unix(instant, 0).UTC().Format("20060102T150405Z")
}

// maxParameterProblems is about how many parameter problems one error lists: thousands of
// runs may have the same one.
const maxParameterProblems = 20

// bindRuns checks the parameters and the size of requested runs. It returns their parameters, and how many of their
// bytes count against the limit of unfinished runs.
func (rn *runs) bindRuns(j *job, op StartRuns) (bound []binding, bulk int, err *Error) {
	bound = make([]binding, len(op.Runs))
	var errs []api.ProblemField
	total := 0
	for i, n := range op.Runs {
		d, err := j.deployFor(n, i)
		if err != nil {
			return nil, 0, err
		}
		bind := d.class.bind
		if n.RerunOf != "" { // it may repeat a child run
			bind = d.class.bindChild
		}
		b, problems := bind(&rn.ledger, n.Parameters)
		for _, p := range problems {
			p.Location = fmt.Sprintf("runs[%d].%s", i, p.Location)
			errs = append(errs, p)
		}
		if len(errs) >= maxParameterProblems {
			break
		}
		if err := d.class.checkInput(b.size(), n.Env, n.Settled); err != nil {
			return nil, 0, &Error{Kind: Invalid, Detail: "a run of " + op.Job + " is not valid",
				Fields: []api.ProblemField{{Location: fmt.Sprintf("runs[%d]", i), Message: err.Error()}}}
		}
		size := rn.storedSize(b) + sizeOf(n.Env) + resolvedSize(n.Settled)
		if total += size; total > MaxRequestInput {
			return nil, 0, requestTooLarge(op.Job, i, len(op.Runs))
		}
		bound[i], bulk = b, bulk+bulkOf(size)
	}
	if len(errs) > 0 {
		return nil, 0, &Error{Kind: Invalid, Detail: "the parameters do not match those that " + op.Job + " declares",
			Fields: errs}
	}
	return bound, bulk, nil
}

// startRuns starts the runs that a user requested.
func (rn *runs) startRuns(j *job, op StartRuns, actor string) (Result, *Error) {
	if err := j.allows().HaveRuns(); err != nil {
		return skipped(j, err)
	}
	bound, bulk, err := rn.bindRuns(j, op)
	if err != nil {
		return Result{}, err
	}
	if err := cmp.Or(checkWorkflowOptions(j, op.Runs), rn.checkEnv(j, op),
		rn.checkShare(j, len(op.Runs), bulk)); err != nil {
		return Result{}, err
	}
	warnings, err := rn.checkResources(j, op)
	if err != nil {
		return Result{}, err
	}
	state, err := rn.manualRunState(j, len(op.Runs))
	if err != nil {
		return Result{}, err
	}
	replaced, err := rn.checkReruns(j, op.Runs)
	if err != nil {
		return Result{}, err
	}
	if err := rn.rejectTeardownJob(j); err != nil {
		return Result{}, err
	}
	requested := op.Runs
	op.Runs, err = rn.chooseIntervals(j, op)
	if err != nil {
		return Result{}, err
	}
	for i, n := range op.Runs {
		if isChosen := n.Instant != requested[i].Instant; isChosen {
			warnings = append(warnings, j.repetitionWarnings(n.Instant)...)
		}
	}
	result := Result{Job: op.Job, Changed: !op.Plan, Deploy: j.rec.Deploy, Revision: j.rec.Revision, Warnings: warnings}
	if op.Plan {
		return result, nil
	}
	rn.reviveGroups(op.Archived)
	for _, r := range replaced {
		rn.cancelRun(r, "replaced by a rerun")
	}
	lastDue := int64(0)
	if j.kind() == api.KindCron {
		lastDue = j.cron.Before(rn.wall()/1000 + 1)
	}
	prefix := instantID(rn.now/1000) + "-"
	rn.accept(j, len(op.Runs), op.Staged, func(i int) (*record.Run, binding) {
		n := op.Runs[i]
		d, _ := j.deployFor(n, i)
		spec := d.class.spec
		rn.joinGroup(j, n)
		rec := &record.Run{
			Id: prefix + rn.nextID(), Env: n.Env, Group: n.Group, Priority: int32(spec.Priority), RequestedBy: actor,
			State: state, Parameters: n.Parameters, Resources: record.NewRunResources(n.Resources),
			Given: namesOf(n.Parameters), Deploy: d.rec.Number, Pinned: n.Deploy != 0, RerunOf: n.RerunOf,
			OwnPriority: n.Priority != nil, OwnRetries: n.Retries != nil, Retries: uint32(spec.Retries),
		}
		if n.Priority != nil {
			rec.Priority = int32(*n.Priority)
		}
		if n.Retries != nil {
			rec.Retries = uint32(*n.Retries)
		}
		switch j.kind() {
		case api.KindWorkflow:
			rec.Instant, rec.Since, rec.Zone = n.Instant, n.Since, n.Zone
			rec.MaxParallel, rec.SkipUpstreamWait, rec.Resolved = n.MaxParallel, n.SkipUpstreamWait, n.Settled
			rec.OutputsLost = n.Replaces.GetOutputsLost() && flow.CarriedFailure(rec) != nil
			rec.FirstRun, rec.TeardownsOnly = n.FirstRun, n.TeardownsOnly
			if n.TeardownsOnly { // it keeps earlier defaults, which must not bind the reruns after it
				rec.Given = n.Replaces.GetGiven()
			}
		case api.KindCron:
			rec.CountsFor = cmp.Or(n.CountsFor, lastDue)
		case api.KindBatch, api.KindService:
		}
		return j.withInterval(rec), bound[i]
	}, &result)
	return result, nil
}

// manualRunState applies a cron's overlap policy to manually started runs. The schedule
// is not affected.
func (rn *runs) manualRunState(j *job, n int) (record.RunState, *Error) {
	if err := cmp.Or(j.allows().StartWork(), j.allows().Overlap(j.runs.n+n)); err != nil {
		return 0, conflictOf(err)
	}
	if j.kind() == api.KindWorkflow {
		return runWaiting, nil
	}
	schedule := j.target().class.spec.Schedule
	if schedule == nil || j.runs.n == 0 && n == 1 || schedule.Overlap == api.OverlapAllow {
		return runActive, nil
	}
	rn.touch(j) // the first may start
	return runWaiting, nil
}

// setValues replaces a run's output values with those of its current task.
func (rn *runs) setValues(r *run, values []byte) {
	rec := rn.editRun(r)
	rec.Values, rec.StaleValues = values, false
}

// setCopyPause records how long a run's timeout has paused while artifacts were copied.
func (rn *runs) setCopyPause(r *run, pause *record.CopyPause) { rn.editRun(r).CopyPause = pause }

// noteChildEnd records whether a workflow's task ended in time, if its update arrives after the timeout.
func (rn *runs) noteChildEnd(t *task, u *Update) {
	if t.run.workflowTask() == nil {
		return
	}
	if f := t.run.parent.workflow; f.graph.Spec.Timeout != 0 && rn.now >= f.timeoutAt() {
		rn.editRun(t.run).EndedInTime = endedAt(u, rn.wall())+rn.behind < f.timeoutAt()
	}
}
