package oracle

import (
	"cmp"
	"maps"
	"slices"
)

// This file models "Reruns".

func (m *model) latestOfChain(r *run) *run {
	for r.rerun != nil {
		m.reach("rerun: follows the chain")
		r = r.rerun
	}
	return r
}

// rerunPlan is a rerun while its tasks are being planned.
type rerunPlan struct {
	*run
	from                 string
	mark                 *task             // the newly marked task, if that is why the run continues
	needed               map[string]string // why tasks that the table would keep are repeated
	forced, repeated     map[*task]bool
	undone, undoneSetups map[string]bool
	rules                []rule
}

// continuation returns the run that would continue old, or nil if it would lose the values of a teardown, or if the
// user has to choose. choice is the after_cleanup of the request.
func (m *model) continuation(old *run, from string, mark *task, choice string) *run {
	needed := map[string]string{}
	var rules []rule
	for {
		p := newRerunPlan(old, from, mark, needed)
		if changed := p.changedTasks(); len(changed) > 0 {
			maps.Copy(needed, changed)
			continue
		}
		if setup := p.neededSetup(); setup != nil {
			needed[setup.name] = undoneSetup
			continue
		}
		cleaned, rule := p.cleanedResults(choice)
		if rules = append(rules, rule); rule == mustChoose || rule == mustChooseForSetup {
			m.reach(rule)
			return nil
		}
		for _, t := range cleaned {
			needed[t.name] = cleanedUp
		}
		if len(cleaned) > 0 {
			continue
		}
		if some(p.teardowns(), p.losesValues) {
			m.reach("rerun: rejected if it loses values")
			return nil
		}
		for _, rule := range append(rules, p.rules...) {
			m.reach(rule)
		}
		p.recordHistory()
		return p.run
	}
}

func newRerunPlan(old *run, from string, mark *task, needed map[string]string) *rerunPlan {
	r := old.job.newRun(old.interval)
	r.rerunOf, r.mode, r.ignoreAfter, r.backfill = old, old.mode, old.ignoreAfter, old.backfill
	r.onlyTeardowns = some(r.teardowns(), func(t *task) bool {
		return t.name == from || mark != nil && t.name == mark.name
	})
	p := &rerunPlan{
		run: r, from: from, mark: mark, needed: needed, forced: map[*task]bool{}, repeated: map[*task]bool{},
		undone: map[string]bool{}, undoneSetups: map[string]bool{},
	}
	p.findUndone()
	for _, t := range r.tasks {
		plan := p.planTask
		if t.isTeardown() {
			plan = p.planTeardown
		} else if r.onlyTeardowns {
			plan = p.planBystander
		}
		p.rules = append(p.rules, plan(t, p.previous(t)))
	}
	return p
}

// previous returns the task in the run that is continued. A new task has no state.
func (p *rerunPlan) previous(t *task) *task {
	if p.mark != nil && p.mark.name == t.name {
		return p.mark
	}
	return p.unmarked(t)
}

// findUndone applies the definition of undone tasks to the run that is continued.
func (p *rerunPlan) findUndone() {
	for _, t := range p.rerunOf.tasks {
		if t.undone {
			p.undone[t.name] = true
		}
		if t.undoneSetup {
			p.undoneSetups[t.name] = true
		}
		definition := p.rerunOf
		if !t.isTeardown() {
			definition = p.run
		}
		teardown := definition.task(t.name)
		hasRun := t.launched || p.previous(t).hasSucceeded()
		if teardown == nil || !teardown.isTeardown() || !hasRun {
			continue
		}
		for _, u := range definition.directUpstream(teardown) {
			p.undone[u.name] = true
			if len(definition.teardownsOf(u)) > 0 {
				p.undoneSetups[u.name] = true
			}
		}
	}
}

func (p *rerunPlan) keep(t, prev *task) {
	t.kept, t.state, t.values, t.marked, t.noItems = true, prev.state, prev.written(), prev.marked, prev.noItems
	if prev.hasSucceeded() && prev != p.mark {
		t.undone = p.undone[t.name]
		t.undoneSetup = p.undoneSetups[t.name]
		t.followsRepeat = prev.followsRepeat && !t.undone
	}
	if prev.isFailure() && len(p.teardowns()) == 0 {
		t.values = nil
	}
}

// reuseItems keeps the items that have succeeded, unless they are undone.
func (p *rerunPlan) reuseItems(t, prev *task) {
	if !p.undoneSetups[t.name] {
		t.reusable = prev.succeededItems()
	}
}

// planTask is the table of reruns, with the rules 2 to 4 of teardowns.
func (p *rerunPlan) planTask(t, prev *task) rule {
	upstream := p.directUpstream(t)
	isUpstreamRepeated := some(upstream, func(u *task) bool { return p.repeated[u] })
	switch {
	case p.skipper(t) != nil && prev.state != succeeded:
		return "rerun: stays skipped"
	case t.name == p.from || some(upstream, func(u *task) bool { return p.forced[u] }):
		p.forced[t], p.repeated[t] = true, true
		return "rerun: from"
	case p.needed[t.name] != "" && p.needed[t.name] != otherItems:
		p.repeated[t] = true
		return rule(p.needed[t.name])
	case prev.marked && prev != p.mark && p.undone[t.name] && isUpstreamRepeated:
		p.repeated[t] = true
		return "rerun: repeats an undone mark"
	case prev == p.mark:
		p.keep(t, prev)
		return p.followRepeats(t, prev)
	case prev.marked:
		p.keep(t, prev)
		return cmp.Or(p.followRepeats(t, prev), "rerun: keeps a mark")
	case isUpstreamRepeated:
		p.repeated[t] = true
		return "rerun: upstream is repeated"
	case p.needed[t.name] == otherItems:
		p.repeated[t] = true
		return p.reuseItemsOfSuccess(t, prev)
	case prev.state == succeeded:
		p.keep(t, prev)
		return "rerun: keeps a task"
	case prev.state == "":
		p.repeated[t] = true
		return "rerun: new task"
	}
	p.reuseItems(t, prev)
	switch {
	case prev.state == failed && p.mark != nil && !p.dependsOn(t, p.mark.name):
		p.keep(t, prev)
		return "mark: retries nothing"
	case prev.state == failed || prev.isFailure() && p.rerunOf.begun:
		p.repeated[t] = true
		return "rerun: repeats a failure"
	}
	return ""
}

// planTeardown is rule 1 of teardowns.
func (p *rerunPlan) planTeardown(t, prev *task) rule {
	if prev == p.mark {
		p.keep(t, prev)
		return "mark: teardown of a finished run"
	}
	upstream := p.directUpstream(t)
	isUpstreamRepeated := some(upstream, func(u *task) bool { return p.repeated[u] && u.when != failed })
	t.outstanding = p.wasLeftOutstanding(prev)
	if t.outstanding {
		t.replaces = slices.Clone(prev.replaces)
	}
	if t.outstanding && (p.onlyTeardowns || !isUpstreamRepeated) {
		t.reusable = prev.succeededItems()
	}
	var reached rule
	for _, old := range filter(p.rerunOf.teardowns(), p.wasLeftOutstanding) {
		if some(old.undoes, func(setup string) bool { return p.takesOver(t, setup) }) {
			t.outstanding, reached = true, "teardown: takes over from a failed one"
			if p.isReplaced(old) {
				t.replaces = slices.Concat(t.replaces, []string{old.name}, old.replaces)
			}
		}
	}
	t.outstanding = t.outstanding || t.name == p.from
	p.forced[t] = some(upstream, func(u *task) bool { return p.forced[u] && u.when != failed })
	p.repeated[t] = t.outstanding || isUpstreamRepeated
	return reached
}

func (p *rerunPlan) wasLeftOutstanding(prev *task) bool {
	if p.rerunOf.begun {
		return prev.state == failed || prev.state == cancelled
	}
	return prev.outstanding && !prev.marked
}

// takesOver reports whether a teardown undoes a setup that it did not undo in the run that is continued.
func (p *rerunPlan) takesOver(t *task, setup string) bool {
	before := p.rerunOf.task(t.name)
	return t.isTeardownOf(setup) && (before == nil || !before.isTeardownOf(setup))
}

// isReplaced reports whether an earlier teardown is gone, and others have taken over all of its setups.
func (p *rerunPlan) isReplaced(old *task) bool {
	isOrphaned := func(setup string) bool {
		return !some(p.tasks, func(t *task) bool { return p.takesOver(t, setup) })
	}
	return !some(p.teardowns(), func(t *task) bool { return t.name == old.name }) && !some(old.undoes, isOrphaned)
}

// planBystander plans an ordinary task of a rerun that retries only teardowns.
func (p *rerunPlan) planBystander(t, prev *task) rule {
	switch prev.state {
	case "":
		p.keep(t, &task{state: cancelled})
	case succeeded:
		p.keep(t, prev)
	case failed, cancelled:
		p.keep(t, prev)
		p.reuseItems(t, prev)
	case waiting: // the rerun replaces a run that waits for marks
		p.keep(t, &task{state: cancelled})
		p.reuseItems(t, prev)
	}
	return "rerun: only teardowns"
}

// neededSetup is rule 3 of teardowns. It returns a setup that is kept, but must be repeated.
func (p *rerunPlan) neededSetup() *task {
	if p.onlyTeardowns {
		return nil
	}
	wouldRun := p.preview().Tasks
	return first(p.tasks, func(setup *task) bool {
		isNeeded := func(name string) bool { return p.needs(p.task(name), setup) }
		return setup.undoneSetup && some(wouldRun, isNeeded)
	})
}

// losesValues is rule 5 of teardowns.
func (p *rerunPlan) losesValues(teardown *task) bool {
	return teardown.outstanding && some(p.tasks, func(u *task) bool {
		_, wasWritten := p.previous(u).written()["v"]
		return teardown.takesValueOf(u.name) && !u.kept && wasWritten
	})
}

func (t *task) succeededItems() []*item {
	if !t.isMapped() {
		return t.reusable
	}
	return slices.Concat(t.reusable, filter(t.items, func(i *item) bool { return i.state == succeeded && !i.badSkip }))
}

// preview lists the tasks that a new run executes, keeps and skips if everything succeeds.
type preview struct{ Tasks, Keeps, Skips []string }

func (r *run) preview() (p preview) {
	dry := run{graph: r.graph}
	for _, original := range r.tasks {
		t := *original
		dry.tasks = append(dry.tasks, &t)
		if t.state == waiting {
			t.state, _ = dry.trigger(&t)
		}
		switch t.state {
		case running:
			p.Tasks = append(p.Tasks, t.name)
			t.state, t.launched = succeeded, true
		case succeeded:
			p.Keeps = append(p.Keeps, t.name)
		case skipped:
			p.Skips = append(p.Skips, t.name)
		}
	}
	for _, names := range [][]string{p.Tasks, p.Keeps, p.Skips} {
		slices.Sort(names)
	}
	return p
}

// planRerun returns the run that would continue old, or nil if the request is rejected.
func (m *model) planRerun(old *run, from, choice string) *run {
	old = m.latestOfChain(old)
	switch {
	case !hasEnded(old.state) && !old.isReplaceable():
		m.reach("rerun: rejected while unfinished")
		return nil
	case old.isSuperseded():
		m.reach("rerun: rejected if superseded")
		return nil
	case old.state == succeeded && from == "":
		m.reach("rerun: rejected after success")
		return nil
	}
	r := m.continuation(old, from, nil, choice)
	if r != nil && r.hasNothingToUndo() {
		return nil
	}
	if r != nil && from != "" && !slices.Contains(r.preview().Tasks, from) {
		m.reach("rerun: rejected if from would not run")
		return nil
	}
	return r
}

func (r *run) isSuperseded() bool {
	return !r.end.IsZero() && some(r.job.runs, func(o *run) bool {
		return o.begun && o.number > r.number && o.end.Equal(r.end) && o.mode == r.mode
	})
}

// hasNothingToUndo reports whether a planned rerun retries only the teardowns of a run that never ran.
func (r *run) hasNothingToUndo() bool {
	return r.onlyTeardowns && (r.rerunOf.state == skipped || r.rerunOf.state == missed)
}

// mayStart reports whether a planned rerun is accepted.
func (r *run) mayStart() bool {
	return !r.job.paused && (r.rerunOf.isReplaceable() || !r.job.isBusy(r.interval))
}

func (m *model) startRerun(r *run) {
	if r.rerunOf.isReplaceable() {
		m.reach("mark: the waiting run is replaced")
		r.rerunOf.cancel()
	}
	r.rerunOf.rerun = r
	r.job.add(r)
}
