package oracle

import "slices"

// This file models "Teardowns".

func (s taskSpec) isTeardown() bool              { return s.undoes != nil }
func (s taskSpec) isTeardownOf(name string) bool { return slices.Contains(s.undoes, name) }

func (r *run) teardowns() []*task { return filter(r.tasks, (*task).isTeardown) }

func (r *run) setups(teardown *task) []*task {
	return filter(r.tasks, func(t *task) bool { return teardown.isTeardownOf(t.name) })
}

func (r *run) teardownsOf(setup *task) []*task {
	return filter(r.tasks, func(t *task) bool { return t.isTeardownOf(setup.name) })
}

// seenThrough reports whether a task matches or, if it is a teardown, one of its direct upstream tasks.
func (r *run) seenThrough(match func(*task) bool) func(*task) bool {
	return func(t *task) bool {
		return match(t) || t.isTeardown() && some(r.directUpstream(t), r.seenThrough(match))
	}
}

// seenBehind is like seenThrough, but also looks behind a mark that follows repeated tasks.
func (r *run) seenBehind(match func(*task) bool) func(*task) bool {
	return func(t *task) bool {
		return r.seenThrough(match)(t) || t.followsRepeat && some(r.directUpstream(t), r.seenBehind(match))
	}
}

func (r *run) isSeenAsSucceeded(t *task) bool {
	return t.hasSucceeded() || t.state == skipped && some(r.setups(t), (*task).hasSucceeded)
}

func (r *run) triggerTeardown(t *task) (string, rule) {
	switch setups := r.setups(t); {
	case some(r.directUpstream(t), (*task).isOpen):
		return waiting, ""
	case some(setups, func(s *task) bool { return s.launched }):
		return running, "teardown: a setup was launched"
	case some(setups, func(s *task) bool { return s.hasSucceeded() && (s.marked || s.kept) && !s.undone }):
		return running, "teardown: a setup is marked or kept"
	case t.outstanding:
		return running, "teardown: outstanding"
	}
	return skipped, "teardown: skipped"
}

// needs reports whether a task is a user that needs a setup.
func (r *run) needs(t, setup *task) bool { return r.isUser(t, setup) && r.hasUnmarkedPath(t, setup) }

func (r *run) isUser(t, setup *task) bool {
	teardowns := r.teardownsOf(setup)
	isAwaited := len(teardowns) == 0 || some(teardowns, func(d *task) bool { return r.isDownstream(d, t) })
	return isAwaited && !t.isTeardown() && t.when != failed && r.isDownstream(t, setup)
}

func (r *run) hasUnmarkedPath(t, setup *task) bool {
	return some(r.directUpstream(t), func(u *task) bool {
		return u == setup || (!u.marked || u.undone) && r.hasUnmarkedPath(u, setup)
	})
}

// unplanned returns the reason why a task must fail instead of starting, if there is one.
func (r *run) unplanned(t *task) rule {
	switch {
	case some(r.tasks, func(s *task) bool { return s.undoneSetup && r.needs(t, s) }):
		return "unplanned: needs an undone setup"
	case some(r.teardownsOf(t), func(d *task) bool { return hasEnded(d.state) }):
		return "unplanned: its teardown has ended"
	}
	return ""
}

// writtenValue returns the value that a teardown gets from a task.
func (t *task) writtenValue() string {
	switch {
	case t == nil:
		return ""
	case t.noItems:
		return "[]"
	}
	return t.written()["v"]
}

// written returns the values of a task, however it has ended.
func (t *task) written() values {
	if t.hasSucceeded() || t.kept {
		return t.values
	}
	return t.itemValues()
}

// acceptsMark applies the rules of teardowns to a mark in an unfinished run.
func (m *model) acceptsMark(r *run, t *task) bool {
	switch {
	case t.isTeardown() && t.state != failed && t.state != cancelled:
		m.reach("mark: rejected for a teardown that may run")
		return false
	case some(r.teardowns(), func(d *task) bool { return d.expanded && d.takesValueOf(t.name) }):
		m.reach("mark: rejected if a teardown took the value")
		return false
	}
	return true
}

// failedTeardown identifies a teardown that needs attention.
type failedTeardown struct {
	firstRun *run
	name     string
}

func (r *run) firstOfChain() *run {
	for r.rerunOf != nil {
		r = r.rerunOf
	}
	return r
}

// endTeardown applies the consequences of a teardown's final state.
func (m *model) endTeardown(r *run, t *task) {
	if r.timedOut {
		r.deadline = m.handlersDeadline(r)
	}
	key := failedTeardown{r.firstOfChain(), t.name}
	isDismissed := t.state == cancelled && r.skipTeardowns
	if t.state != skipped && !isDismissed && !t.marked {
		for _, name := range t.replaces {
			m.reach("teardown: resolves the one that it replaces")
			delete(r.job.attention, failedTeardown{r.firstOfChain(), name})
		}
	}
	switch t.state {
	case succeeded:
		m.reach("teardown: succeeded")
		delete(r.job.attention, key)
	case failed:
		m.reach("teardown: failed")
		r.job.attention[key] = r
	case cancelled:
		if !r.skipTeardowns {
			m.reach("teardown: an item is cancelled alone")
			r.job.attention[key] = r
		}
	}
}
