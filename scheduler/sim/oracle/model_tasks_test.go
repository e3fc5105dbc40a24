package oracle

import (
	"encoding/json"
	"slices"
	"time"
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
	takes    string // the task that gives the parameter `in`
	eachFrom string // the task that gives the items
	each     []string
	limit    int
}

func (s taskSpec) isMapped() bool  { return s.eachFrom != "" || s.each != nil }
func (s taskSpec) isHandler() bool { return s.when == failed || s.when == ended }

func (s taskSpec) takesValueOf(name string) bool { return s.takes == name || s.eachFrom == name }

func (s taskSpec) dependsOn(name string) bool {
	return s.takesValueOf(name) || slices.Contains(s.needs, name)
}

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
}

type item struct {
	text     string
	state    string
	stopping bool // it runs until its kill takes effect
	badSkip  bool
	values   values
}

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

func (r *run) task(name string) *task {
	return first(r.tasks, func(t *task) bool { return t.name == name })
}

func (r *run) directUpstream(t *task) []*task {
	return filter(r.tasks, func(u *task) bool { return t.dependsOn(u.name) })
}

func (r *run) isDownstream(t, upstream *task) bool {
	return t != nil && some(r.directUpstream(t), func(u *task) bool {
		return u == upstream || r.isDownstream(u, upstream)
	})
}

// skipper returns a succeeded upstream task that names t in its skip.
func (r *run) skipper(t *task) *task {
	return first(r.tasks, func(u *task) bool {
		return u.state == succeeded && slices.Contains(asList(u.values["skip"]), t.name) && r.isDownstream(t, u)
	})
}

// trigger is the table of trigger rules.
func (r *run) trigger(t *task) (string, rule) {
	upstream := r.directUpstream(t)
	open := filter(upstream, func(u *task) bool { return !hasEnded(u.state) || u.count(running) > 0 })
	failure := some(upstream, func(u *task) bool { return isFailure(u.state) })
	early := t.when == failed && failure && !some(open, func(u *task) bool { return t.takesValueOf(u.name) })
	if len(open) > 0 && !early {
		return waiting, ""
	}
	switch skipper := r.skipper(t); {
	case len(upstream) == 0:
		return running, "trigger: no upstream"
	case skipper != nil && t.dependsOn(skipper.name):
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
	case some(upstream, func(u *task) bool { return u.state == succeeded }):
		return running, "trigger: succeeded"
	}
	return skipped, "trigger: all skipped"
}

// valueOf is the table of values.
func (m *model) valueOf(u *task) (string, bool) {
	if u == nil {
		return "", true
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
	t.triggered = true
	list, ok := m.valueOf(r.task(t.eachFrom))
	if !ok {
		t.state = failed
		return
	}
	texts := slices.Concat(t.each, asList(list))
	if !t.isMapped() {
		texts = []string{""}
	}
	for _, text := range texts {
		next := &item{text: text, state: waiting}
		if n := slices.IndexFunc(t.reusable, func(i *item) bool { return i.text == text }); n >= 0 && t.isMapped() {
			m.reach("rerun: keeps an item")
			next = t.reusable[n]
			t.reusable = slices.Delete(t.reusable, n, n+1)
		}
		t.items = append(t.items, next)
	}
	t.reusable = nil
}

func (m *model) advanceTask(r *run, t *task) {
	if t.state == waiting && !t.triggered {
		state, rule := r.trigger(t)
		m.reach(rule)
		switch {
		case state != running:
			t.state = state
		case r.timedOut && !t.isHandler():
			m.reach("timeout: cancels a task that would run")
			t.state, t.triggered = cancelled, true
		default:
			m.reachIf(r.timedOut, "timeout: starts a handler")
			m.expand(r, t)
		}
	}
	if hasEnded(t.state) || !t.triggered {
		return
	}
	for _, i := range t.items {
		switch {
		case i.state != waiting:
		case r.job.paused:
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
	input, ok := m.valueOf(r.task(t.takes))
	if !ok {
		t.abort()
		return
	}
	i.state, t.state, t.input = running, running, input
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
	case !t.isMapped():
		t.state, t.values = succeeded, t.items[0].values
	default:
		t.state, t.values, t.noItems = succeeded, values{}, len(t.items) == 0
		for _, writer := range t.items {
			for name := range writer.values {
				var list []string
				for _, i := range t.items {
					list = append(list, i.values[name])
				}
				t.values[name] = toJSON(list)
			}
		}
	}
}

func (r *run) hasBadSkip(t *task, v values) bool {
	return some(asList(v["skip"]), func(name string) bool { return !r.isDownstream(r.task(name), t) })
}

func (m *model) endItem(r *run, t *task, i *item, state string, v values) {
	m.reachIf(i.stopping && state == succeeded, "cancel: the item succeeds first")
	i.state, i.values = state, v
	if i.stopping && state == failed {
		i.state = cancelled
	}
	if r.hasBadSkip(t, v) {
		m.reach("skip: not downstream")
		i.badSkip = true
		t.abort()
	}
}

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

func (r *run) cancel() {
	for _, t := range r.tasks {
		t.stop()
	}
	r.cancelled = true
	if !r.begun {
		r.state = cancelled
	}
}

func (m *model) timeOut(r *run) {
	if r.timedOut {
		m.reach("timeout: cancels the handlers")
		r.cancel()
	}
	for _, t := range r.tasks {
		if t.state == running || t.triggered && !t.isHandler() {
			t.stop()
		}
	}
	r.timedOut, r.deadline = true, m.now.Add(max(r.spec.timeout, 10*time.Minute))
}

func (m *model) advanceRun(r *run) {
	if r.spec.timeout > 0 && !r.cancelled && !m.now.Before(r.deadline) {
		m.timeOut(r)
	}
	for _, t := range r.tasks {
		for _, i := range t.items {
			if i.state == running && i.stopping && !m.slowKills {
				i.state = cancelled
			}
		}
		m.advanceTask(r, t)
	}
	switch {
	case some(r.tasks, func(t *task) bool { return !hasEnded(t.state) || t.count(running) > 0 }):
	case r.cancelled && !r.timedOut:
		r.state = cancelled
	case r.timedOut || some(r.tasks, func(t *task) bool { return isFailure(t.state) }):
		r.state = failed
	default:
		r.state = succeeded
	}
	if hasEnded(r.state) {
		r.job.finished = append(r.job.finished, r)
	}
}
