package rerun

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxNamedTasks is how many tasks a warning names outside its command.
const maxNamedTasks = 5

// handlersThatRan returns the handlers that have run in the earlier run, except those that are teardowns now.
func (p *planner) handlersThatRan() (handlers []*flow.Task) {
	for _, t := range p.Tasks {
		if t.IsHandler() && hasRun(t) && !p.Graph.Node(t.Name).IsTeardown() {
			handlers = append(handlers, t)
		}
	}
	return handlers
}

// recordHandlers records which kept results a handler has run after, so that later reruns warn of them too.
func (p *planner) recordHandlers(kept []*record.ResolvedTask) {
	handlers := p.handlersThatRan()
	for i, s := range kept {
		t := p.earlier[s.Task]
		hasResults := s.State == record.RunState_RUN_STATE_SUCCEEDED || s.Kept != nil
		if t == nil || !hasResults || s.Task == p.Mark.GetTask() {
			continue
		}
		isDownstream := func(handler *flow.Task) bool { return handler.IsDownstreamOf(t.Node) }
		if t.Settled.GetBeforeHandler() || slices.ContainsFunc(handlers, isDownstream) {
			kept[i] = proto.CloneOf(s)
			kept[i].BeforeHandler = true
		}
	}
}

// handlerWarnings warns if the rerun keeps results that a handler may have deleted.
func (p *planner) handlerWarnings(kept []*record.ResolvedTask) []string {
	var results, first []*flow.Node
	for _, s := range kept {
		if !s.BeforeHandler {
			continue
		}
		n := p.Graph.Node(s.Task)
		results = append(results, n)
		if !slices.ContainsFunc(first, n.IsDownstreamOf) {
			first = append(first, n)
		}
	}
	if len(results) == 0 {
		return nil
	}
	var handlers []string
	for _, handler := range p.handlersThatRan() {
		isUpstream := func(n *flow.Node) bool { return handler.IsDownstreamOf(p.earlier[n.Name].Node) }
		if slices.ContainsFunc(results, isUpstream) {
			handlers = append(handlers, handler.Name)
		}
	}
	return []string{fmt.Sprintf("%s ran after %s, and may have deleted results that the rerun keeps. "+
		"To repeat them, cancel the rerun if it is unfinished, and run %s",
		cmp.Or(english.List(handlers, maxNamedTasks), "in an earlier run, a handler"),
		english.ListFunc(results, maxNamedTasks, func(n *flow.Node) string { return n.Name }), p.command(first...))}
}

// command returns the quoted command that repeats tasks.
func (p *planner) command(tasks ...*flow.Node) string {
	words := []string{"perigee workflow rerun", p.Earlier.Job + "/" + p.Earlier.Id}
	for _, n := range tasks {
		words = append(words, "--task", n.Name)
	}
	return "`" + strings.Join(words, " ") + "`"
}

// undoneWarnings warns of the first undone setup that is not repeated only because of a mark. runs are the tasks that
// the rerun runs.
func (p *planner) undoneWarnings(kept []*record.ResolvedTask, runs []*flow.Node) []string {
	for _, s := range kept {
		if !p.undoneSetups[s.Task] || s.State != record.RunState_RUN_STATE_SUCCEEDED {
			continue
		}
		setup := p.Graph.Node(s.Task)
		if i := slices.IndexFunc(runs, func(n *flow.Node) bool { return n.Uses(setup) }); i >= 0 {
			return []string{fmt.Sprintf("a teardown has undone %s, and because of a mark, %s runs without repeating "+
				"it. To repeat it, cancel the rerun if it is unfinished, and run %s",
				setup.Name, runs[i].Name, p.command(setup))}
		}
	}
	return nil
}

// removedTeardownWarnings warns of the first unsuccessful teardown that the new definition lacks.
func (p *planner) removedTeardownWarnings() []string {
	for _, t := range p.Tasks {
		if t.IsTeardown() && p.isOutstanding(t.Node) && !p.Graph.Node(t.Name).IsTeardown() {
			return []string{fmt.Sprintf("resources may remain: the teardown %s did not succeed, "+
				"and the workflow no longer has it", t.Name)}
		}
	}
	return nil
}

// staleInputWarnings warns of the first kept task whose inputs a deploy has changed.
func (w Workflow) staleInputWarnings(kept []*record.ResolvedTask) []string {
	isKept := map[string]bool{}
	for _, s := range kept {
		isKept[s.Task] = s.By == "" && s.Cleanup != flow.Outstanding
	}
	for _, t := range w.Tasks {
		n := w.Graph.Node(t.Name)
		if !isKept[t.Name] || n == t.Node {
			continue
		}
		otherItems := t.State == flow.Succeeded && !reflect.DeepEqual(t.Task.Each, n.Task.Each)
		if otherItems || !maps.Equal(t.Task.Parameters, n.Task.Parameters) ||
			!slices.Equal(t.Task.AllNeeds(), n.Task.AllNeeds()) {
			return []string{fmt.Sprintf(
				"results of %s are kept, although its parameters, items or upstream tasks have changed: "+
					"--task %[1]s repeats it", t.Name)}
		}
	}
	return nil
}
