package oracle

import (
	"encoding/json"
	"slices"
)

// This file models "Task states", "Trigger rules" and "Values".

// States of runs, tasks and items, and values of `when`.
const (
	waiting        = "waiting"
	active         = "active"
	running        = "running"
	succeeded      = "succeeded"
	skipped        = "skipped"
	failed         = "failed"
	cancelled      = "cancelled"
	upstreamFailed = "upstream_failed"
	missed         = "missed"
	ended          = "ended"
)

func isFailure(state string) bool {
	return state == failed || state == cancelled || state == upstreamFailed
}

func hasEnded(state string) bool { return state != waiting && state != running && state != active }

type values = map[string]string

// taskSpec defines a task. The only value that tasks take from each other is named v.
type taskSpec struct {
	name     string
	when     string
	needs    []string
	undoes   []string
	takes    string // the task that gives the parameter `in`
	eachFrom string // the task that gives the items
	each     []string
	limit    int
	literal  string // the parameter of that name, if it has one
}

func (s taskSpec) isMapped() bool  { return s.eachFrom != "" || s.each != nil }
func (s taskSpec) isHandler() bool { return s.when == failed || s.when == ended }

func (s taskSpec) takesValueOf(name string) bool { return s.takes == name || s.eachFrom == name }

type task struct {
	taskSpec
	state     string
	triggered bool // it was decided to run, or cancelled
	kept      bool // its state is from an earlier run
	marked    bool
	aborted   bool
	noItems   bool
	input     string
	items     []*item
	reusable  []*item // items that succeeded in earlier runs
	values    values
	lastState string // when the rules were last applied
	expanded  bool   // it was decided to run
	launched  bool   // an item, in this run

	openAtTimeout      []*item // if it was running then
	cancelledByTimeout bool
	markedAfterTimeout bool // while it counted as overrun

	undone      bool // in an earlier run
	undoneSetup bool // it was a setup then
	outstanding bool
	replaces    []string // the failed teardowns whose place it has taken

	keptInputs    *inputs // of its kept result or items
	followedBy    string  // the cleanup that ran after those
	followsRepeat bool    // it is a mark downstream of a result that is made again
	hasKeptItems  bool    // in this run
}

type item struct {
	text     string
	state    string
	stopping bool // it runs until its kill takes effect
	badSkip  bool
	values   values

	valuesIfKilled      values
	reportedLate        bool // it had ended before it was stopped
	startedAfterTimeout bool
	earliestOutcome     outcome // before the decisions of the moment at which it started
}

func (t *task) hasSucceeded() bool { return t.state == succeeded }
func (t *task) isFailure() bool    { return isFailure(t.state) }

// isOpen reports whether a task has not ended, or still has a process.
func (t *task) isOpen() bool { return !hasEnded(t.state) || t.count(running) > 0 }

func (t *task) count(state string) int {
	return len(filter(t.items, func(i *item) bool { return i.state == state }))
}

func (t *task) cancelItems() {
	for _, i := range t.items {
		i.stopping = true
		if i.state == waiting {
			i.state = cancelled
		}
	}
}

// skipper returns a succeeded upstream task that names t in its skip.
func (r *run) skipper(t *task) *task {
	return first(r.tasks, func(u *task) bool {
		isNamed := u.hasSucceeded() && slices.Contains(asList(u.values["skip"]), t.name)
		return isNamed && !u.isTeardown() && !t.isTeardown() && r.isDownstream(t, u)
	})
}

// trigger is the table of trigger rules.
func (r *run) trigger(t *task) (string, rule) {
	if t.isTeardown() {
		return r.triggerTeardown(t)
	}
	if r.replaced && some(r.tasks, func(u *task) bool { return r.isDownstream(t, u) && u.isOpen() }) {
		return waiting, ""
	}
	upstream := r.directUpstream(t)
	open := filter(upstream, r.seenBehind((*task).isOpen))
	failure := some(upstream, func(u *task) bool {
		overrun := t.when == failed && r.seenBehind((*task).hasOverrun)(u)
		return !slices.Contains(open, u) && (overrun || r.seenBehind((*task).isFailure)(u))
	})
	early := t.when == failed && failure && !some(open, func(u *task) bool { return t.takesValueOf(u.name) })
	if len(open) > 0 && !early {
		return waiting, ""
	}
	switch skipper := r.skipper(t); {
	case len(upstream) == 0:
		return running, "trigger: no upstream"
	case skipper != nil && r.dependsOn(t, skipper.name):
		return skipped, "trigger: direct skip"
	case skipper != nil:
		return skipped, "trigger: indirect skip"
	case t.when == ended:
		return running, "trigger: ended"
	case len(open) > 0:
		return running, "trigger: failed, early"
	case t.when == failed && failure:
		return running, "trigger: failed"
	case t.when == failed:
		return skipped, "trigger: nothing failed"
	case failure:
		return upstreamFailed, "trigger: upstream failed"
	case some(upstream, r.isSeenAsSucceeded):
		return running, "trigger: succeeded"
	}
	return skipped, "trigger: all skipped"
}

// valueOf is the table of values.
func (m *model) valueOf(t, u *task) (string, bool) {
	if u == nil {
		return "", true
	}
	if t.isTeardown() {
		m.reachIf(u.isFailure() && u.writtenValue() != "", "teardown: gets the value of a failure")
		return u.writtenValue(), true
	}
	v, written := u.values["v"]
	switch {
	case isFailure(u.state):
		m.reach("value: of a failure")
		return "", false
	case u.state == skipped:
		m.reach("value: of a skipped task")
		return "", true
	case u.noItems:
		m.reach("value: of no items")
		return "[]", true
	case !written:
		m.reach("value: never written")
	case u.isMapped():
		m.reach("value: of a mapped task")
	}
	return v, written
}

func asList(value string) []string {
	var list []string
	if value != "" && (value[0] != '[' || json.Unmarshal([]byte(value), &list) != nil) {
		return []string{value}
	}
	return list
}

// expand gives a task its input and its items.
func (m *model) expand(r *run, t *task) {
	t.triggered, t.expanded = true, true
	list, ok := m.valueOf(t, r.task(t.eachFrom))
	if !ok {
		t.state = failed
		return
	}
	texts := slices.Concat(t.each, asList(list))
	if t.isTeardown() {
		texts = filter(texts, func(text string) bool { return text != "" })
	}
	if !t.isMapped() {
		texts = []string{""}
	}
	for _, text := range texts {
		next := &item{text: text, state: waiting}
		if n := slices.IndexFunc(t.reusable, func(i *item) bool { return i.text == text }); n >= 0 && t.isMapped() {
			m.reach("rerun: keeps an item")
			next, t.hasKeptItems = t.reusable[n], true
			t.reusable = slices.Delete(t.reusable, n, n+1)
		}
		t.items = append(t.items, next)
	}
	t.reusable = nil
}

func (m *model) decide(r *run, t *task) {
	state, rule := r.trigger(t)
	m.reach(rule)
	switch {
	case state != running:
		t.state = state
	case t.isTeardown() && r.skipTeardowns:
		m.reach("teardown: cancelled before it starts")
		t.stop()
	case r.timedOut && !t.isHandler() && !t.isTeardown():
		m.reach("timeout: cancels a task that would run")
		t.cancelledByTimeout = true
		t.stop()
	case r.unplanned(t) != "":
		m.reach(r.unplanned(t))
		t.state, t.triggered = failed, true
	default:
		m.reachIf(r.timedOut && t.isHandler(), "timeout: starts a handler")
		m.expand(r, t)
	}
}

func (m *model) advanceTask(r *run, t *task) {
	if t.state == waiting && !t.triggered {
		m.decide(r, t)
	}
	if hasEnded(t.state) || !t.triggered {
		return
	}
	for _, i := range t.items {
		switch {
		case i.state != waiting:
		case r.job.paused && !(t.isTeardown() && (r.cancelled || r.timedOut)):
			m.reach("pause: holds an item")
		case t.limit > 0 && t.count(running) >= t.limit:
			m.reach("limit: holds an item")
		default:
			m.startItem(r, t, i)
		}
	}
	t.conclude()
}

func (m *model) startItem(r *run, t *task, i *item) {
	input, ok := m.valueOf(t, r.task(t.takes))
	if !ok {
		t.abort()
		return
	}
	i.state, t.state, t.input = running, running, input
	i.earliestOutcome, i.startedAfterTimeout = r.lastOutcome, r.timedOut
	m.reachIf(r.replaced && t.when == ended, "overlap: replace runs an ended task")
	m.reachIf(r.job.paused, "teardown: starts in a pause")
	t.launched = true
}

// abort fails a task although none of its items has.
func (t *task) abort() {
	t.aborted = true
	t.cancelItems()
}

// conclude ends a task whose items have all ended.
func (t *task) conclude() {
	switch {
	case t.count(waiting)+t.count(running) > 0:
	case t.count(failed) > 0 || t.aborted:
		t.state = failed
	case t.count(cancelled) > 0:
		t.state = cancelled
	default:
		t.state, t.values, t.noItems = succeeded, t.itemValues(), len(t.items) == 0
	}
}

// itemValues returns the values that the items have written: as lists, if the task is mapped.
func (t *task) itemValues() values {
	all := values{}
	for _, writer := range t.items {
		if !t.isMapped() {
			return writer.values
		}
		for name := range writer.values {
			var list []string
			for _, i := range t.items {
				list = append(list, i.values[name])
			}
			all[name] = toJSON(list)
		}
	}
	return all
}

func (r *run) hasBadSkip(t *task, v values) bool {
	isBad := func(name string) bool { return !r.isDownstream(r.task(name), t) }
	return !t.isTeardown() && some(asList(v["skip"]), isBad)
}

func (m *model) endItem(r *run, t *task, i *item, state string, v values) {
	m.reachIf(i.stopping && state == succeeded, "cancel: the item succeeds first")
	i.state, i.values = state, v
	if i.stopping && state == failed && !i.reportedLate {
		i.state = cancelled
	}
	m.reachIf(i.stopping && i.state == failed, "cancel: the item had failed")
	if state == succeeded && r.hasBadSkip(t, v) {
		m.reach("skip: not downstream")
		i.badSkip = true
		t.abort()
	}
}

func (m *model) advanceRun(r *run) {
	m.applyTimeout(r)
	r.lastOutcome = r.outcome()
	for _, t := range r.tasks {
		for _, i := range t.items {
			if i.state == running && i.stopping && !m.slowKills {
				i.state, i.values = cancelled, i.valuesIfKilled
			}
		}
		m.advanceTask(r, t)
		if t.isTeardown() && t.state != t.lastState && hasEnded(t.state) {
			m.endTeardown(r, t)
		}
		t.lastState = t.state
	}
	if !some(r.tasks, (*task).isOpen) {
		state, rule := r.result()
		m.reach(rule)
		r.state = state
		r.job.finished = append(r.job.finished, r)
	}
}
