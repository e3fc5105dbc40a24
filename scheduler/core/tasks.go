package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func (t *task) live() bool     { return !t.rec.State.Terminal() }
func (t *task) stopping() bool { return t.rec.StopAt != 0 }
func (t *task) launched() bool { return t.rec.State != taskPending }

// Record and Class implement placement.Task.
func (t *task) Record() *record.Task { return t.rec }
func (t *task) Class() *placement.Class {
	if t.sized != nil {
		return t.sized
	}
	return t.class.placing
}

// isPinned reports whether the next task of its instance can run on no other agent.
func (t *task) isPinned() bool { return t.job.isPerAgent() || t.class.isStateful() }

// wasRestarted reports whether the reconciler has stopped a task for another of its version.
func (t *task) wasRestarted() bool { return t.rec.Successor == t.class.generation }

func (t *task) isWithheld() bool { return t.job.rec.IsWithheld(t.rec) }

// newTask creates a pending task. rec has its instance or run, and the attempt. Its message, if any, says why the
// task before it could not start.
func (ts *tasks) newTask(cl *class, r *run, rec *record.Task) *task {
	rec.Id = ts.newID()
	rec.Job = cl.job.rec.Key
	rec.Deploy = cl.deploy.rec.Number
	rec.CreatedAt = ts.now
	rec.State = taskPending
	cl.setResources(rec, r)
	ts.limitEstimate(cl, rec, r)
	t := &task{entry: entryOf(rec), job: cl.job, class: cl, run: r}
	ts.taskByID[rec.Id] = t
	create(&ts.ledger, &t.entry, record.TaskKey(rec.Id))
	ts.track(t)
	message := ""
	if wait := rec.NotBefore - ts.now; wait > 0 {
		reason := "crash loop backoff"
		if r != nil {
			reason = "retry backoff"
		}
		message = "waits " + formatMillis(wait) + ": " + cmp.Or(rec.Message, reason)
		if rec.QuickFailures == 0 {
			message = "waits " + formatMillis(wait) + ": many tasks were lost at once, and are replaced slowly"
		}
	}
	ts.setTaskState(t, taskPending, message, "")
	ts.offers.enqueue(t)
	return t
}

// track adds a live task to its job, share and agent.
func (ts *tasks) track(t *task) {
	t.class.tasks++
	t.job.live++
	t.acquireSize()
	ts.placer.Track(t)
	if t.isUnreachableInstance() {
		ts.unreachable.add(t)
		ts.noteLoss(t.rec.Agent, t.rec.StateAt)
	}
	if t.rec.IsPresumedLost() {
		ts.addPresumedLost(t)
		return
	}
	if t.run == nil {
		t.job.slot(t.rec.Instance).add(t)
		t.job.clearSummary(t)
	}
	if t.launched() {
		ts.running++
		ts.placer.Occupy(t)
		if t.stopping() {
			ts.addStopping(t)
		}
	} else {
		ts.tenants.countTask(t, workflowOf(ts.jobByKey, t.run), 1)
	}
}

// stop stops a task. A pending one ends immediately. A serving one is withdrawn from the endpoints, and killed after
// its drain delay.
func (ts *tasks) stop(t *task, reason string) {
	if !t.live() || t.stopping() {
		return
	}
	if t.rec.IsPresumedLost() {
		ts.end(t, taskLost, reason+"; it is unreachable, and will be killed if it returns", t.rec.Reason)
		return
	}
	if t.replaceAt != 0 { // only the brake has kept it
		ts.timers.add(timer{at: ts.now + 1, kind: timerUnreachable, task: t})
	}
	rec := ts.editTask(t)
	rec.StopAt, rec.StopReason = ts.now, record.Optional(reason)
	rec.Replace, rec.ReplaceWait = false, nil
	if t.run == nil {
		ts.recordInstanceStop(t)
	}
	if !t.launched() {
		ts.end(t, taskKilled, reason, "")
		return
	}
	rec.KillAt = ts.now
	if drain, _ := t.class.spec.Drains(); rec.Ready {
		rec.KillAt += drain.Millis()
	}
	if t.upstream != upstreamUnknown || t.mayGetRequests() { // until the load balancer confirms that it is out
		if b := balancerOf(t); b != nil {
			rec.KillAt += 2 * b.Timeout.Millis()
		}
	}
	ts.noteUnready(t)
	rec.Withdrawn, rec.Ready, rec.Proven = true, false, false
	ts.emitTask(t, "task.stopping", reason, "")
	ts.addStopping(t)
	ts.kill(t)
	ts.touch(t.job)
}

// end puts a task into a terminal state, frees its resources, and notifies its run or service.
func (ts *tasks) end(t *task, state record.TaskState, message, reason string) {
	rec := ts.editTask(t)
	wasPresumedLost := rec.IsPresumedLost()
	delete(ts.pings, t)
	if wasPresumedLost {
		ts.removePresumedLost(t)
	} else if t.launched() {
		ts.running--
		ts.placer.Vacate(t)
		ts.removeStopping(t)
	} else {
		ts.placer.Dequeue(t)
	}
	switch {
	case message == "" && t.stopping():
		message = rec.GetStopReason()
	case message == "" && state == taskKilled:
		message = "killed, but not by Perigee"
	}
	if rec.Outcome != nil {
		state, message, reason = ts.applyOutcome(t, state, message, reason)
	}
	if state == taskFinished && t.owesOutputs() && rec.NoOutputs > 0 {
		state, message, reason = taskFailed, lostOutputsMessage(message), api.ReasonOutputsLost
		rec.Fault = noFault
	}
	ts.noteUnready(t)
	rec.EndedAt, rec.Ready, rec.Proven, rec.Withdrawn, rec.UpdateUuid = ts.now, false, false, true, nil
	ts.setTaskState(t, state, message, reason)
	t.job.live--
	t.class.tasks--
	if wasPresumedLost {
		ts.releaseReplacements(t.job.slot(rec.Instance))
	} else if t.run == nil {
		t.job.slot(rec.Instance).remove(t)
		ts.recordInstanceEnd(t)
	}
	if t.draining {
		ts.armHoldTimer(ts.now)
	}
	ts.onEnd(t)
	ts.placer.Untrack(t)
	t.Class().ReleaseSize()
	ts.retention.retainTask(t)
	t.job.unblock()
	ts.offers.freed = true
	ts.touch(t.job)
}

// backoff returns when the attempt after t may start, and how many attempts in a row
// ended soon after their start.
func (ts *tasks) backoff(t *task) (notBefore int64, quick uint32) {
	rec := t.rec
	restart, failures := t.class.restart, rec.QuickFailures
	hasRunLong := rec.RunningAt > 0 && restart.Reset > 0 && rec.EndedAt-rec.RunningAt >= restart.Reset.Millis()
	if hasRunLong {
		failures = 0
	}
	isFailedAttempt := t.run != nil && rec.State == taskFailed
	switch {
	case t.stopping() && !isFailedAttempt:
		return 0, 0 // a user's restart, or a deploy
	case rec.State == taskLost && !rec.Infrastructure && rec.RunningAt > 0 && t.run == nil && t.replaceAt == 0 &&
		ts.isBrakeManual():
		return ts.reserveReplacement(), failures
	case rec.State == taskLost && !rec.Infrastructure, rec.State == taskKilled && Causes[rec.Reason].By == ByOperator:
		return 0, failures // not the task's fault
	}
	if t.run != nil && t.run.rec.Memory > rec.Memory && isOutOfMemory(rec) {
		return 0, 0 // the next attempt has more memory
	}
	if hasRunLong && !t.delaysRetries() {
		return 0, 0
	}
	wait := restart.Min.Millis()
	for range failures {
		if wait *= 2; wait >= restart.Max.Millis() {
			break
		}
	}
	return ts.now + min(wait, restart.Max.Millis()), failures + 1
}

// delaysRetries reports whether t is of a run whose job sets a delay for retries. That applies however long an attempt
// took.
func (t *task) delaysRetries() bool { return t.run != nil && t.class.spec.Restart != nil }

// maybeMarkReady marks a task as ready once it has run for long enough and passes its checks.
func (ts *tasks) maybeMarkReady(t *task) {
	rec := t.rec
	if rec.State != taskRunning || rec.Ready || t.stopping() || t.run != nil {
		return
	}
	if !t.passesChecks() {
		ts.setReadyWait(t, "")
		return
	}
	after := t.readyAfter()
	due := ts.countsFrom(rec.RunningAt) + after
	if t.awaitsReadyAfter() {
		if !ts.isReported(t) {
			return // reconciliation queries it, and markReported calls this again
		}
		due = ts.confirmRunning(t, due, min(after, resendTime))
	}
	if due > ts.now {
		ts.setReadyWait(t, t.healthSkipWait())
		ts.timers.add(timer{at: due, kind: timerReady, task: t})
		return
	}
	ts.beginProbation(t)
	wait := ts.sidecarWait(t)
	ts.setReadyWait(t, wait)
	if wait != "" {
		return // the next report of its sidecars calls this again
	}
	if ts.awaitsRoute(t) || ts.awaitsConfirmation(t) {
		if !rec.Proven {
			rec = ts.editTask(t)
			rec.Proven = true
			rec.EditWaits().ProvenAt = ts.now
			ts.touch(t.job)
		}
		return
	}
	rec = ts.editTask(t)
	rec.Ready, rec.Proven = true, false
	if rec.ReadyAt == 0 {
		rec.ReadyAt, ts.ready.Started = ts.now, append(ts.ready.Started, rec)
	}
	ts.recordInstanceReady(t)
	ts.emitTask(t, "task.ready", "", "")
	ts.touch(t.job)
}

// awaitsConfirmation reports whether a task that has waited for its route is now on an agent that is not connected, and
// would replace a task that serves. If so, it sets a timer.
func (ts *tasks) awaitsConfirmation(t *task) bool {
	if !t.rec.Proven || ts.isConfirmed(t) || !t.hasServingSibling() {
		return false
	}
	ts.timers.add(timer{at: ts.now + capacityWait, kind: timerReady, task: t})
	return true
}

// markUnready marks a task as not ready, so that it no longer serves.
func (ts *tasks) markUnready(t *task) {
	if t.rec.Proven {
		ts.editTask(t).Proven = false
		ts.touch(t.job)
	}
	t.announced = false
	if t.rec.Ready {
		ts.noteUnready(t)
		ts.editTask(t).Ready = false
		t.job.slot(t.rec.Instance).unreadyAt = ts.now
		if !t.rec.IsUnconfirmedEndpoint() {
			ts.emitTask(t, "task.unready", t.rec.GetReadyCheck(), "")
		}
		ts.touch(t.job)
	}
}

// enqueueNow ends the delay of a pending task.
func (ts *tasks) enqueueNow(t *task) {
	ts.editTask(t).NotBefore = 0
	ts.offers.enqueue(t)
}

// recordRenewals records which tasks have stopped or resumed renewing their identity tokens.
func (ts *tasks) recordRenewals(op ReportRenewals) {
	for _, c := range op.Changes {
		if t := ts.taskByID[c.Task]; t != nil && t.live() {
			ts.editTask(t).TokensOverdue = c.Overdue
		}
	}
}

// recordAPIURLs records the URLs through which tasks reach the API.
func (ts *tasks) recordAPIURLs(op ReportAPIURLs) {
	for _, c := range op.Changes {
		if t := ts.taskByID[c.Task]; t != nil && t.live() {
			rec := ts.editTask(t)
			rec.ApiUrls, rec.LostApiUrl = c.URLs, record.Optional(c.Lost)
		}
	}
}
