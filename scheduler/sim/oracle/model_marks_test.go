package oracle

import (
	"slices"
	"time"
)

// This file models "Marks".

func (m *model) awaitsMarks(r *run) bool {
	return m.now.Before(r.notBefore) && !r.onlyTeardowns && r.isBlocked()
}

// lacksValue reports whether marking a task with some values would make another one fail.
func (r *run) lacksValue(name string, v values) bool {
	_, ok := v["v"]
	return !ok && some(r.tasks, func(d *task) bool {
		isSkipped := !d.isTeardown() && slices.Contains(asList(v["skip"]), d.name)
		return d.takesValueOf(name) && d.when != failed && !isSkipped
	})
}

// isReplaceable reports whether a mark has started the run, which still waits and has failed tasks.
func (r *run) isReplaceable() bool {
	return r.state == waiting && !r.onlyTeardowns && r.has(failed)
}

// mark reports whether the request is accepted.
func (m *model) mark(r *run, name string, v values, choice string) bool {
	if m.resolveStranded(r, name) {
		return true
	}
	r = m.latestOfChain(r)
	t := r.task(name)
	switch {
	case t != nil && t.state == succeeded:
		m.reach("mark: already succeeded")
		return true
	case hasEnded(r.state):
		return m.markFinished(r, name, v, choice)
	case t == nil, r.hasBadSkip(t, v), r.lacksValue(name, v), !r.begun && r.rerunOf == nil:
		return false
	case !m.acceptsMark(r, t):
		return false
	case r.gaveEmptyValue(t):
		m.reach("mark: its empty value was taken")
		return false
	}
	m.reach("mark: unfinished run")
	t.markedAfterTimeout = t.ranPastTimeout()
	t.cancelItems()
	t.state, t.marked, t.values = succeeded, true, v
	t.keptInputs, t.followedBy = nil, ""
	if !r.cancelled {
		m.reopen(r)
	}
	m.reachIf(!r.begun, "mark: waiting run")
	return true
}

func (m *model) markFinished(old *run, name string, v values, choice string) bool {
	mark := &task{taskSpec: taskSpec{name: name}, state: succeeded, marked: true, values: v}
	r := m.continuation(old, "", mark, choice)
	if r == nil || r.task(name) == nil || old.isSuperseded() || r.hasNothingToUndo() || !r.mayStart() {
		return false
	}
	if r.hasBadSkip(r.task(name), v) || r.lacksValue(name, v) {
		return false
	}
	m.reach("mark: finished run")
	m.startRerun(r)
	r.notBefore = m.now.Add(10 * time.Minute)
	m.reachIf(m.awaitsMarks(r), "mark: waits for more marks")
	return true
}

// resolveStranded resolves a failed teardown that no rerun can retry, and reports whether this is one.
func (m *model) resolveStranded(r *run, name string) bool {
	key := failedTeardown{r.firstOfChain(), name}
	isDefined := !r.job.removed && some(r.job.spec.tasks, func(t taskSpec) bool { return t.name == name && t.isTeardown() })
	failedIn := r.job.attention[key]
	isNamed := failedIn != nil && hasEnded(failedIn.state) && (r == failedIn || r == key.firstRun)
	if !isNamed {
		return false
	}
	latest := m.latestOfChain(r)
	hasMark := hasEnded(latest.state) && latest.task(name) != nil && latest.task(name).state == succeeded
	if isDefined && !latest.isSuperseded() && !hasMark {
		return false
	}
	m.reach("mark: only resolves the attention")
	delete(r.job.attention, key)
	return true
}

// isBlocked reports whether failures leave a new run only handlers, or nothing, to run.
func (r *run) isBlocked() bool {
	return some(r.tasks, func(t *task) bool { return t.state == failed }) &&
		!some(r.preview().Tasks, func(name string) bool { return !r.task(name).isHandler() })
}

func (r *run) gaveEmptyValue(t *task) bool {
	return t.state == skipped && some(r.tasks, func(d *task) bool {
		isCommitted := d.triggered && !d.marked || d.isTeardown() && d.marked
		return isCommitted && d.takesValueOf(t.name)
	})
}

// reopen resets the tasks that did not run, so that they are re-evaluated as far as the dependency order allows.
func (m *model) reopen(r *run) {
	pinned := map[*task]bool{}
	for _, t := range slices.Backward(r.tasks) {
		if t.state != skipped && t.state != upstreamFailed {
			continue
		}
		pinned[t] = r.gaveEmptyValue(t) || some(r.tasks, func(d *task) bool {
			counts := !d.kept && !d.marked && d.when != failed
			return r.dependsOn(d, t.name) && (counts && (d.triggered || pinned[d]) || d.isTeardown() && d.marked)
		})
		m.reachIf(pinned[t], "mark: keeps the order")
		if !pinned[t] {
			m.reach("mark: decides again")
			t.state = waiting
		}
	}
}
