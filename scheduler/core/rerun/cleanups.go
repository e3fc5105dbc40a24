package rerun

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file has the rules of "Results after a cleanup" in docs/reference/workflow-rules.md. A cleanup is a task with
// when: ended, since nobody knows what it does.

// findCleanups finds the cleanups that have started in the earlier run, except those that are teardowns now.
func (p *planner) findCleanups() {
	for _, t := range p.Tasks {
		if t.Task.When == api.WhenEnded && len(t.Runs) > 0 && !p.Graph.Node(t.Name).IsTeardown() {
			p.cleanups = append(p.cleanups, t)
		}
	}
	slices.SortFunc(p.cleanups, func(a, b *flow.Task) int { return strings.Compare(a.Name, b.Name) })
}

// cleanupsAfter returns the names of the cleanups that have run since a task of the earlier run made its results.
func (p *planner) cleanupsAfter(t *flow.Task) (names []string) {
	if name := t.Settled.GetFollowedBy(); name != "" {
		names = append(names, name)
	}
	for _, cleanup := range p.cleanups {
		if cleanup.IsDownstreamOf(t.Node) && cleanup.Name != t.Settled.GetFollowedBy() {
			names = append(names, cleanup.Name)
		}
	}
	return names
}

// lastOf returns a cleanup that none of the others depends on, "" if there are none. It stands for all of them in later
// reruns: a task downstream of it cannot rely on running before any of them.
func (p *planner) lastOf(cleanups []string) (last string) {
	for _, name := range cleanups {
		n, before := p.Graph.Node(name), p.Graph.Node(last)
		isLater := n != nil && before != nil && n.IsDownstreamOf(before)
		if last == "" || isLater {
			last = name
		}
	}
	return last
}

// cleanedResults returns the kept tasks to repeat because a cleanup or teardown ran after them. It fails if the user
// has to choose.
func (p *planner) cleanedResults(kept []*record.ResolvedTask) (repetitions, error) {
	if p.AfterCleanup == api.AfterCleanupKeep {
		return nil, nil
	}
	choice := cmp.Or(p.AfterCleanup, p.Graph.Spec.AfterCleanup)
	workers := p.workers(kept)
	if setups := p.bypassedSetups(kept, workers); len(setups) > 0 {
		if choice == api.AfterCleanupRepeat { // keep in the file is about cleanups that remove nothing
			return setups, nil
		}
		return nil, bypassError(setups)
	}
	if choice == api.AfterCleanupKeep {
		return nil, nil
	}
	results, cleanups := p.doubtfulResults(kept, workers)
	_, isMarkDoubtful := results[p.Graph.Node(p.Mark.GetTask())]
	if len(results) == 0 || choice == api.AfterCleanupRepeat && !isMarkDoubtful {
		return results, nil
	}
	advice := choices + ". The field after_cleanup in the workflow's file chooses for all runs"
	if isMarkDoubtful {
		advice = fmt.Sprintf("if they exist, also for the items of %s that had succeeded, set `after_cleanup` or "+
			"--after-cleanup to keep. A mark cannot repeat those items, but "+
			"`perigee workflow rerun %s/%s --after-cleanup repeat` does", p.Mark.Task, p.Earlier.Job, p.Earlier.Id)
	}
	return nil, fmt.Errorf("needs the results of %s, but %s ran afterwards and may have deleted them: %s",
		listTasks(results), english.List(cleanups, maxNamedTasks), advice)
}

// choices is how a user answers the question.
const choices = "set `after_cleanup` or --after-cleanup to repeat, which runs those tasks again, " +
	"or to keep, which continues without that"

func bypassError(setups repetitions) error {
	var teardowns []string
	for setup := range setups {
		for _, teardown := range setup.Teardowns {
			teardowns = append(teardowns, teardown.Name)
		}
	}
	slices.Sort(teardowns)
	return fmt.Errorf("would continue after a mark without the resources of %s, which %s has removed: %s",
		listTasks(setups), cmp.Or(english.List(slices.Compact(teardowns), maxNamedTasks), "a teardown"), choices)
}

func listTasks(tasks repetitions) string {
	nodes := slices.SortedFunc(maps.Keys(tasks), func(a, b *flow.Node) int { return a.Index - b.Index })
	return english.ListFunc(nodes, maxNamedTasks, func(n *flow.Node) string { return n.Name })
}

// workers returns the tasks that may run and build on upstream results. A task that stays failed counts as marked,
// since a mark in the unfinished rerun is not planned again.
func (p *planner) workers(kept []*record.ResolvedTask) []*flow.Node {
	marked := slices.Clone(kept)
	for i, s := range kept {
		if s.State == record.RunState_RUN_STATE_FAILED {
			marked[i] = &record.ResolvedTask{Task: s.Task, State: record.RunState_RUN_STATE_SUCCEEDED}
		}
	}
	runs, _ := p.Graph.Preview(marked)
	return slices.DeleteFunc(runs, func(n *flow.Node) bool { return n.IsTeardown() || n.Task.When == api.WhenFailed })
}

// bypassedSetups returns the undone setups that are kept only because a mark lies between them and their users.
func (p *planner) bypassedSetups(kept []*record.ResolvedTask, workers []*flow.Node) repetitions {
	setups := repetitions{}
	for _, s := range kept {
		setup := p.Graph.Node(s.Task)
		usesSetup := func(n *flow.Node) bool { return n.Uses(setup) }
		if s.Cleanup == flow.UndoneSetup && slices.ContainsFunc(workers, usesSetup) {
			setups[setup] = allItems
		}
	}
	return setups
}

// doubtfulResults returns the kept tasks that the rerun needs although a cleanup ran after them, and those cleanups.
// The succeeded items of a task that stays failed count too, since it may be marked next.
func (p *planner) doubtfulResults(kept []*record.ResolvedTask, workers []*flow.Node) (repetitions, []string) {
	results, isNamed, neededDespite := repetitions{}, map[string]bool{}, map[string]*flow.NodeSet{}
	for _, s := range kept {
		n := p.Graph.Node(s.Task)
		if !p.hasEarlierResults(s) || n.IsTeardown() {
			continue
		}
		for _, cleanup := range p.cleanupsAfter(p.earlier[s.Task]) {
			if neededDespite[cleanup] == nil {
				neededDespite[cleanup] = neededBefore(p.Graph.Node(cleanup), workers)
			}
			if neededDespite[cleanup].Has(n) {
				results[n], isNamed[cleanup] = allItems, true
			}
		}
	}
	return results, slices.Sorted(maps.Keys(isNamed))
}

// neededBefore returns the tasks whose results the workers expect to find as they were before a cleanup. Its downstream
// tasks do not, and neither does a mere retry of it. cleanup is nil if the workflow no longer has it.
func neededBefore(cleanup *flow.Node, workers []*flow.Node) *flow.NodeSet {
	needed := &flow.NodeSet{}
	for _, n := range workers {
		isRetry := n == cleanup && !slices.ContainsFunc(workers, cleanup.IsDownstreamOf)
		isAfterwards := cleanup != nil && n.IsDownstreamOf(cleanup)
		if !isRetry && !isAfterwards {
			needed.AddWithUpstream(n)
		}
	}
	return needed
}

// rollbackWarnings warns of the tasks with when: failed that have run after results that the rerun reuses.
func (p *planner) rollbackWarnings(kept []*record.ResolvedTask) []string {
	if p.isTeardownsOnly() || p.AfterCleanup == api.AfterCleanupKeep {
		return nil
	}
	var handlers []string
	followed := &flow.NodeSet{}
	reused := slices.DeleteFunc(slices.Clone(kept), func(s *record.ResolvedTask) bool { return !p.isReused(s) })
	for _, t := range p.Tasks {
		isUpstream := func(s *record.ResolvedTask) bool { return t.IsDownstreamOf(p.earlier[s.Task].Node) }
		hasRunAsHandler := t.Task.When == api.WhenFailed && len(t.Runs) > 0 && !p.Graph.Node(t.Name).IsTeardown()
		if hasRunAsHandler && slices.ContainsFunc(reused, isUpstream) {
			handlers = append(handlers, t.Name)
			followed.AddWithUpstream(t.Node)
		}
	}
	var results []string
	for _, s := range reused {
		if followed.Has(p.earlier[s.Task].Node) && !slices.Contains(handlers, s.Task) {
			results = append(results, s.Task)
		}
	}
	if len(results) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s ran after %s, and may have deleted results that the rerun keeps: "+
		"a rerun with --task repeats them",
		english.List(handlers, maxNamedTasks), english.List(results, maxNamedTasks))}
}
