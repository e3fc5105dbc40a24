package oracle

import (
	"cmp"
	"slices"
)

// This file models "Changed inputs" and "Results after a cleanup".

// Why a rerun repeats a task that has succeeded.
const (
	otherParameters = "rerun: repeats a task with other parameters"
	otherItems      = "rerun: runs only new items"
	undoneSetup     = "rerun: repeats an undone setup"
	cleanedUp       = "cleanup: repeats a result"
)

// Why a rerun is rejected.
const (
	mustChoose         rule = "cleanup: rejected without a choice"
	mustChooseForSetup rule = "cleanup: rejected if a mark hides an undone setup"
)

// inputs are the parameters and items of a task, as text.
type inputs struct{ parameters, items string }

// inputsOf returns what a task gets from the tasks of a run that have succeeded.
func (r *run) inputsOf(t *task) inputs {
	valueOf := func(name string) string {
		if u := r.task(name); u != nil && u.hasSucceeded() {
			return u.writtenValue()
		}
		return ""
	}
	return inputs{
		parameters: toJSON([]any{t.isMapped(), t.literal, t.takes != "", valueOf(t.takes)}),
		items:      toJSON(slices.Concat(t.each, asList(valueOf(t.eachFrom)))),
	}
}

// earlierInputs returns the inputs with which the result or the items of a task in the continued run were made.
func (p *rerunPlan) earlierInputs(prev *task) inputs {
	hasOwnResult := prev.launched || prev.hasSucceeded() && !prev.kept
	if prev.keptInputs != nil && !hasOwnResult {
		return *prev.keptInputs
	}
	own := p.rerunOf.inputsOf(prev)
	if prev.hasKeptItems && prev.keptInputs != nil && prev.keptInputs.parameters != own.parameters {
		own.parameters = "mixed"
	}
	return own
}

func (p *rerunPlan) hasEarlierResults(t *task) bool {
	if p.previous(t) == p.mark {
		old := p.unmarked(t)
		return !t.isTeardown() && old.isMapped() && len(old.succeededItems()) > 0 && !p.undoneSetups[t.name]
	}
	hasItems := len(t.reusable) > 0 && (t.isMapped() || t.kept)
	return !t.isTeardown() && (t.hasSucceeded() || hasItems)
}

// unmarked is like previous, but ignores the new mark.
func (p *rerunPlan) unmarked(t *task) *task { return cmp.Or(p.rerunOf.task(t.name), &task{}) }

// reused returns the tasks on whose earlier results the rerun builds.
func (p *rerunPlan) reused() []*task {
	return filter(p.tasks, func(t *task) bool { return !p.onlyTeardowns && p.hasEarlierResults(t) && !t.isFailure() })
}

func (p *rerunPlan) changedTasks() map[string]string {
	changed, wouldRun := map[string]string{}, p.preview().Tasks
	for _, t := range filter(p.reused(), func(t *task) bool { return !t.marked }) {
		before, now := p.earlierInputs(p.previous(t)), p.inputsOf(t)
		switch {
		case before.parameters != now.parameters, some(wouldRun, t.takesValueOf):
			changed[t.name] = otherParameters
		case before.items != now.items && t.hasSucceeded():
			changed[t.name] = otherItems
		}
	}
	return changed
}

// reuseItemsOfSuccess keeps the items of a task that has succeeded with another list.
func (p *rerunPlan) reuseItemsOfSuccess(t, prev *task) rule {
	if !prev.kept {
		p.reuseItems(t, prev)
		return otherItems
	}
	_, hasValue := prev.values["v"]
	lacksValue := !hasValue && some(p.tasks, func(d *task) bool { return d.takesValueOf(t.name) })
	list := p.rerunOf.inputsOf(prev).items
	if p.undoneSetups[t.name] || lacksValue || !prev.isMapped() || list != prev.keptInputs.items {
		return ""
	}
	for n, text := range asList(list) {
		i := &item{text: text, state: succeeded, values: values{}}
		for name, joined := range prev.values {
			i.values[name] = asList(joined)[n]
		}
		t.reusable = append(t.reusable, i)
	}
	return otherItems
}

// followRepeats lets the tasks after a kept mark wait for upstream results that are made again.
func (p *rerunPlan) followRepeats(t, prev *task) rule {
	isMadeAgain := func(u *task) bool { return p.needed[u.name] != "" && p.isDownstream(t, u) }
	t.followsRepeat = t.followsRepeat || !t.undone && some(p.tasks, isMadeAgain)
	if !t.followsRepeat {
		return ""
	}
	p.repeated[t] = some(p.directUpstream(t), func(u *task) bool { return p.repeated[u] })
	return "mark: follows repeated tasks"
}

// cleanupsAfter returns the cleanups that ran after a result: the one that was remembered, then the others by name.
func (p *rerunPlan) cleanupsAfter(prev *task) (names []string) {
	for _, h := range p.rerunOf.tasks {
		isTeardownNow := some(p.teardowns(), func(t *task) bool { return t.name == h.name })
		if h.when == ended && h.launched && !isTeardownNow && p.rerunOf.isDownstream(h, prev) {
			names = append(names, h.name)
		}
	}
	slices.Sort(names)
	if prev.followedBy != "" {
		names = slices.Insert(names, 0, prev.followedBy)
	}
	return names
}

// workers returns the tasks that would build on results, if the tasks that stay failed were marked too.
func (p *rerunPlan) workers() []*task {
	marked := run{graph: p.graph}
	for _, t := range p.tasks {
		if t.state == failed {
			t = &task{taskSpec: t.taskSpec, state: succeeded, marked: true}
		}
		marked.tasks = append(marked.tasks, t)
	}
	wouldRun := marked.preview().Tasks
	return filter(p.tasks, func(t *task) bool {
		return slices.Contains(wouldRun, t.name) && !t.isTeardown() && t.when != failed
	})
}

// isDoubtful reports whether the rerun needs a kept result after which a cleanup has run.
func (p *rerunPlan) isDoubtful(t *task) bool {
	workers := p.workers()
	return some(p.cleanupsAfter(p.unmarked(t)), func(cleanup string) bool {
		return some(workers, func(w *task) bool {
			isRetry := w.name == cleanup && !some(workers, func(u *task) bool { return p.isDownstream(w, u) })
			return (w == t || p.isDownstream(w, t)) && !isRetry && !p.graph.isDownstream(w.name, cleanup)
		})
	})
}

// cleanedResults returns the results to repeat after a cleanup or a teardown, given the choice of the request.
func (p *rerunPlan) cleanedResults(choice string) ([]*task, rule) {
	hidden := filter(p.reused(), func(setup *task) bool {
		return setup.undoneSetup && some(p.workers(), func(w *task) bool { return p.isUser(w, setup) })
	})
	doubtful := filter(p.tasks, func(t *task) bool {
		return !p.onlyTeardowns && p.hasEarlierResults(t) && p.isDoubtful(t)
	})
	either := cmp.Or(choice, p.spec.afterCleanup)
	switch {
	case len(hidden)+len(doubtful) == 0:
		return nil, ""
	case choice == "keep":
		return nil, "cleanup: the request keeps the results"
	case len(hidden) > 0 && either == "repeat":
		return hidden, "cleanup: repeats a setup behind a mark"
	case len(hidden) > 0:
		return nil, mustChooseForSetup
	case either == "keep":
		return nil, "cleanup: the file keeps the results"
	case either == "repeat" && !some(doubtful, func(t *task) bool { return p.previous(t) == p.mark }):
		return doubtful, ""
	}
	return nil, mustChoose
}

// recordHistory lets kept results remember their inputs, and the last cleanup after them.
func (p *rerunPlan) recordHistory() {
	for _, t := range filter(p.tasks, p.hasEarlierResults) {
		prev := p.unmarked(t)
		if !t.marked {
			t.keptInputs = new(p.earlierInputs(prev))
		}
		for _, name := range p.cleanupsAfter(prev) {
			if t.followedBy == "" || p.graph.isDownstream(name, t.followedBy) {
				t.followedBy = name
			}
		}
	}
}

// breaksPlan reports whether the definition of a waiting rerun contradicts what it keeps, or has yet to clean up.
func (r *run) breaksPlan(planned spec) bool {
	wouldRun := r.preview().Tasks
	for name, t := range r.everyTask {
		before, isDefined := first(planned.tasks, func(s taskSpec) bool { return s.name == name }), r.task(name) != nil
		if t.outstanding && !t.marked {
			if !isDefined || !t.isTeardown() || some(before.undoes, func(s string) bool { return !t.isTeardownOf(s) }) {
				return true
			}
			continue
		}
		isKept := isDefined && !t.marked && !r.onlyTeardowns && (t.hasSucceeded() || t.keptInputs != nil)
		isSame := before.name == name && before.literal == t.literal && before.takes == t.takes &&
			before.eachFrom == t.eachFrom && slices.Equal(before.each, t.each)
		if isKept && (!isSame || some(wouldRun, t.takesValueOf)) {
			return true
		}
	}
	return false
}
