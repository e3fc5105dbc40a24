package oracle

import (
	"slices"
	"time"
)

// This file models cancelling, timeouts, the result of a run, and "Variables".

// stop cancels a task that has not ended.
func (t *task) stop() {
	switch {
	case hasEnded(t.state):
	case t.triggered:
		t.cancelItems()
		t.conclude()
	default:
		t.state, t.triggered = cancelled, true
	}
}

// cancels is the table of the tasks that a stopped run cancels.
func (r *run) cancels(t *task) bool {
	switch {
	case t.isTeardown():
		return r.skipTeardowns
	case t.when == ended:
		return r.cancelled && !r.replaced
	}
	return r.cancelled
}

func (r *run) cancel() {
	r.cancelled = true
	for _, t := range r.tasks {
		if !r.begun || r.cancels(t) && (!t.isTeardown() || t.triggered) {
			t.stop()
		}
	}
	if !r.begun {
		r.state = cancelled
	}
}

// exists reports whether a job is not removed, or its removal still waits.
func (j *job) exists() bool { return !j.removed || len(j.unfinished()) > 0 || len(j.attention) > 0 }

func (m *model) remove(j *job) {
	j.removed = true
	clear(j.attention)
	for _, r := range j.unfinished() {
		m.reachIf(r.begun && len(r.teardowns()) > 0, "teardown: delays a removal")
		r.replaced = false
		r.cancel()
	}
}

func (m *model) handlersDeadline(r *run) time.Time {
	return m.now.Add(max(r.spec.timeout, 10*time.Minute))
}

func (m *model) applyTimeout(r *run) {
	if r.spec.timeout == 0 || m.now.Before(r.deadline) {
		return
	}
	unfinished := filter(r.tasks, func(t *task) bool { return !hasEnded(t.state) && !r.cancels(t) })
	switch {
	case len(filter(unfinished, (*task).isTeardown)) == len(unfinished):
		m.reachIf(len(unfinished) > 0, "timeout: only teardowns are left")
	case !r.timedOut:
		m.timeOut(r)
	default:
		r.deadline = m.handlersDeadline(r)
		for _, t := range filter(unfinished, func(t *task) bool { return t.isHandler() && t.triggered }) {
			m.reach("timeout: stops a handler")
			if t.openAtTimeout == nil {
				t.openAtTimeout = t.openItems()
			}
			t.stop()
		}
	}
}

func (t *task) openItems() []*item {
	return filter(t.items, func(i *item) bool { return i.state != succeeded && i.state != failed })
}

func (m *model) timeOut(r *run) {
	r.timedOut = true
	r.deadline = m.handlersDeadline(r)
	for _, t := range r.tasks {
		if t.isTeardown() || !t.triggered || hasEnded(t.state) || r.cancels(t) {
			continue
		}
		t.openAtTimeout = t.openItems()
		m.reachIf(t.isHandler() && t.state == running, "timeout: spares a running handler")
		if !t.isHandler() {
			t.stop()
		}
	}
}

func (t *task) ranPastTimeout() bool {
	isLate := func(i *item) bool { return !i.reportedLate || i.startedAfterTimeout }
	return t.markedAfterTimeout || some(t.openAtTimeout, isLate)
}

func (t *task) hasOverrun() bool { return t.cancelledByTimeout || t.ranPastTimeout() }

func (r *run) has(state string) bool {
	return some(r.tasks, func(t *task) bool { return t.state == state })
}

// result returns the state of a run whose tasks have all ended.
func (r *run) result() (string, rule) {
	cancelCounts := r.cancelled && (len(r.teardowns()) == 0 && !r.replaced || r.has(cancelled))
	switch {
	case cancelCounts && r.timedOut || some(r.tasks, (*task).hasOverrun):
		return failed, "result: timed out"
	case r.replaced && r.has(failed):
		return failed, "result: replaced after a failure"
	case cancelCounts:
		return cancelled, "result: cancelled"
	case r.onlyTeardowns && r.has(cancelled) && !r.has(failed):
		return cancelled, "result: stays cancelled"
	case some(r.tasks, (*task).isFailure):
		return failed, "result: failed"
	case r.cancelled:
		return succeeded, "result: succeeded despite a cancel"
	case r.timedOut:
		return succeeded, "result: succeeded despite a timeout"
	}
	return succeeded, "result: succeeded"
}

// outcome is a pair of PERIGEE_WORKFLOW_OUTCOME and PERIGEE_FAILED_TASKS.
type outcome struct {
	name        string
	failedTasks []string
}

// overranEarlier reports whether the run retries only teardowns, and has a task's state from a run in which it was
// running at the timeout.
func (r *run) overranEarlier(t *task) bool {
	if !r.onlyTeardowns || t.isTeardown() || !t.kept {
		return false
	}
	earlier := r.rerunOf.task(t.name)
	return earlier != nil && (earlier.ranPastTimeout() || r.rerunOf.overranEarlier(earlier))
}

func (r *run) outcome() outcome {
	var names []string
	for _, t := range r.tasks {
		if t.state == failed || !t.marked && t.count(failed) > 0 || t.ranPastTimeout() || r.overranEarlier(t) {
			names = append(names, t.name)
		}
	}
	slices.Sort(names)
	isCancelled := func(t *task) bool {
		isStopping := !hasEnded(t.state) && t.count(failed) == 0 && r.cancels(t)
		return t.state == cancelled || isStopping
	}
	o := outcome{succeeded, names}
	switch {
	case some(r.tasks, (*task).hasOverrun), some(r.tasks, r.overranEarlier):
		o.name = "timed_out"
	case r.cancelled && some(r.tasks, isCancelled), r.onlyTeardowns && r.has(cancelled) && len(names) == 0:
		o.name = cancelled
	case len(names) > 0 || some(r.tasks, (*task).isFailure):
		o.name = failed
	}
	return o
}
