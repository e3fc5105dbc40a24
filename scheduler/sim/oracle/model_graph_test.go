package oracle

import (
	"maps"
	"slices"
)

// This file models the dependencies between tasks, including those that "Teardowns" adds.

// graph has the direct upstream tasks of each task.
type graph map[string][]string

func (g graph) isDownstream(name, upstream string) bool {
	return some(g[name], func(u string) bool { return u == upstream || g.isDownstream(u, upstream) })
}

// namedGraph has only the dependencies that the job file names.
func namedGraph(tasks []taskSpec) graph {
	g := graph{}
	for _, t := range tasks {
		for _, u := range tasks {
			if t.takesValueOf(u.name) || slices.Contains(t.needs, u.name) || t.isTeardownOf(u.name) {
				g[t.name] = append(g[t.name], u.name)
			}
		}
	}
	return g
}

// extend is one step: each teardown also waits for the tasks that match, unless they are downstream of it.
func (g graph) extend(tasks []taskSpec, match func(g graph, teardown, other taskSpec) bool) graph {
	next := maps.Clone(g)
	for _, t := range filter(tasks, taskSpec.isTeardown) {
		for _, other := range tasks {
			if match(g, t, other) && !g.isDownstream(other.name, t.name) {
				next[t.name] = append(slices.Clone(next[t.name]), other.name)
			}
		}
	}
	return next
}

func (g graph) isBelowSetup(name string, teardown taskSpec) bool {
	return some(teardown.undoes, func(setup string) bool { return g.isDownstream(name, setup) })
}

func (g graph) hasInner(teardown, other taskSpec) bool {
	nests := func(outer, inner taskSpec) bool {
		return some(inner.undoes, func(setup string) bool { return g.isBelowSetup(setup, outer) })
	}
	return nests(teardown, other) && !nests(other, teardown)
}

func (g graph) hasUser(teardown, other taskSpec) bool {
	return !other.isTeardown() && g.isBelowSetup(other.name, teardown)
}

// sort returns the tasks upstream first, without those in a cycle.
func (g graph) sort(tasks []taskSpec) (sorted []taskSpec) {
	done := map[string]bool{}
	for {
		next := first(tasks, func(t taskSpec) bool {
			return !done[t.name] && !some(g[t.name], func(u string) bool { return !done[u] })
		})
		if next.name == "" {
			return sorted
		}
		done[next.name] = true
		sorted = append(sorted, next)
	}
}

// newGraph returns nil if there is a cycle.
func newGraph(tasks []taskSpec) graph {
	g := namedGraph(tasks)
	for _, step := range []func(graph, taskSpec, taskSpec) bool{graph.hasInner, graph.hasUser} {
		if g = g.extend(tasks, step); len(g.sort(tasks)) < len(tasks) {
			return nil
		}
	}
	return g
}

func (d spec) isValid() bool {
	misuses := func(teardown taskSpec) bool {
		return some(d.tasks, func(t taskSpec) bool {
			return t.isTeardownOf(teardown.name) || t.takesValueOf(teardown.name)
		})
	}
	return !some(filter(d.tasks, taskSpec.isTeardown), misuses) && newGraph(d.tasks) != nil
}

func (r *run) task(name string) *task {
	return first(r.tasks, func(t *task) bool { return t.name == name })
}

func (r *run) dependsOn(t *task, name string) bool { return slices.Contains(r.graph[t.name], name) }

func (r *run) directUpstream(t *task) []*task {
	return filter(r.tasks, func(u *task) bool { return r.dependsOn(t, u.name) })
}

func (r *run) isDownstream(t, upstream *task) bool {
	return t != nil && r.graph.isDownstream(t.name, upstream.name)
}
