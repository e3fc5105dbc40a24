package rerun

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file has the rules of "Reruns with teardowns" in docs/reference/workflow-rules.md.

// hasRun reports whether a task may have had an effect, in its run or by the hand of a user.
func hasRun(t *flow.Task) bool { return len(t.Runs) > 0 || t.State == flow.Succeeded }

// findUndone finds the tasks that are undone. The new definition counts too: it may declare a task a teardown that has
// run as a handler.
func (p *planner) findUndone() {
	p.undone, p.undoneSetups = map[string]bool{}, map[string]bool{}
	for _, t := range p.Tasks {
		if flow.IsUndone(t.Settled) {
			p.undone[t.Name] = true
			p.undoneSetups[t.Name] = p.undoneSetups[t.Name] || t.Settled.Cleanup == flow.UndoneSetup
		}
		teardown := t.Node
		if !teardown.IsTeardown() {
			teardown = p.Graph.Node(t.Name)
		}
		if !teardown.IsTeardown() || !hasRun(t) && p.Mark.GetTask() != t.Name {
			continue
		}
		for _, n := range teardown.Needs {
			p.undone[n.Name] = true
			p.undoneSetups[n.Name] = p.undoneSetups[n.Name] || n.IsSetup()
		}
	}
}

// withUndone returns a kept or carried task with a record of whether it is undone.
func (p *planner) withUndone(s *record.ResolvedTask) *record.ResolvedTask {
	if !p.undone[s.Task] {
		return s
	}
	s = proto.CloneOf(s)
	s.Cleanup = flow.Undone
	if p.undoneSetups[s.Task] {
		s.Cleanup = flow.UndoneSetup
	}
	return s
}

// wasLeftOutstanding reports whether a teardown of the earlier run has yet to succeed.
func (p *planner) wasLeftOutstanding(t *flow.Task) bool {
	if p.Earlier.StartedAt == 0 {
		return t.Settled.GetCleanup() == flow.Outstanding
	}
	return t.State == flow.Failed || t.State == flow.Cancelled
}

// predecessors returns the outstanding teardowns of the setups that a deploy has given to a teardown.
func (p *planner) predecessors(n *flow.Node) (all []*flow.Task) {
	for _, setup := range n.Setups {
		before := p.earlier[setup.Name]
		if before == nil || slices.ContainsFunc(before.Teardowns, hasName(n.Name)) {
			continue
		}
		for _, teardown := range before.Teardowns {
			if t := p.earlier[teardown.Name]; p.wasLeftOutstanding(t) && !slices.Contains(all, t) {
				all = append(all, t)
			}
		}
	}
	return all
}

func hasName(name string) func(*flow.Node) bool {
	return func(n *flow.Node) bool { return n.Name == name }
}

// isDue reports whether a teardown has work left from the earlier run.
func (p *planner) isDue(n *flow.Node) bool {
	return p.wasLeftOutstanding(p.earlierTask(n)) || len(p.predecessors(n)) > 0
}

// isReplaced reports whether a teardown of the earlier run is gone, and other teardowns have taken over all its setups.
func (p *planner) isReplaced(t *flow.Task) bool {
	isOrphaned := func(before *flow.Node) bool {
		isNew := func(n *flow.Node) bool { return !slices.ContainsFunc(before.Teardowns, hasName(n.Name)) }
		setup := p.Graph.Node(before.Name)
		return setup == nil || !slices.ContainsFunc(setup.Teardowns, isNew)
	}
	return !p.Graph.Node(t.Name).IsTeardown() && !slices.ContainsFunc(t.Setups, isOrphaned)
}

// removedTeardownWarnings warns of the first unsuccessful teardown whose work no task of the new definition does.
func (p *planner) removedTeardownWarnings() []string {
	for _, t := range p.Tasks {
		if t.IsTeardown() && p.wasLeftOutstanding(t) && !p.Graph.Node(t.Name).IsTeardown() && !p.isReplaced(t) {
			return []string{fmt.Sprintf("resources may remain: the teardown %s did not succeed, "+
				"and the workflow no longer has it", t.Name)}
		}
	}
	return nil
}

// outstanding returns the record of a teardown in the rerun, nil if it is only decided again.
func (p *planner) outstanding(n *flow.Node, keepsItems bool) *record.ResolvedTask {
	if !p.isDue(n) && !slices.Contains(p.From, n.Name) {
		return nil
	}
	s := &record.ResolvedTask{Task: n.Name, Cleanup: flow.Outstanding}
	t := p.earlierTask(n)
	if keepsItems && n.Task.Each != nil && t.State != flow.Succeeded {
		s.Kept = p.keepItems(t)
	}
	if p.wasLeftOutstanding(t) {
		s.Replaces = slices.Clone(t.Settled.GetReplaces())
	}
	for _, before := range p.predecessors(n) {
		if p.isReplaced(before) {
			s.Replaces = append(append(s.Replaces, before.Name), before.Settled.GetReplaces()...)
		}
	}
	return s
}

// isTeardownsOnly reports whether the request names teardowns, and no other task.
func (w Workflow) isTeardownsOnly() bool {
	if w.Mark != nil {
		return w.Graph.Node(w.Mark.Task).IsTeardown()
	}
	isOther := func(name string) bool { return !w.Graph.Node(name).IsTeardown() }
	return len(w.From) > 0 && !slices.ContainsFunc(w.From, isOther)
}

// keptForTeardowns returns the resolved tasks of a rerun that retries only teardowns.
func (p *planner) keptForTeardowns() (kept []*record.ResolvedTask) {
	for _, n := range p.Graph.Nodes {
		var s *record.ResolvedTask
		switch t := p.earlier[n.Name]; {
		case n.Name == p.Mark.GetTask():
			s = p.Mark
		case n.IsTeardown():
			s = p.outstanding(n, true)
		case t == nil:
			s = &record.ResolvedTask{Task: n.Name, State: record.RunState_RUN_STATE_CANCELLED, Run: p.Earlier.Id}
		case t.State == flow.Succeeded:
			s = p.withOverrun(p.keepTask(t), t)
		case t.State != flow.Skipped && t.State != flow.UpstreamFailed:
			s = p.withOverrun(p.keepFailure(t), t)
		}
		if s != nil {
			kept = append(kept, s)
		}
	}
	return kept
}

// withOverrun returns a kept or carried task with a record of whether it was too slow, so that a retried teardown is
// told the same outcome as before.
func (p *planner) withOverrun(s *record.ResolvedTask, t *flow.Task) *record.ResolvedTask {
	wasTooSlow := t.Overrun != flow.InTime && t.Detail.ReadyAt != 0
	s = proto.CloneOf(s)
	s.Overran = wasTooSlow || p.Earlier.TeardownsOnly && t.Settled.GetOverran()
	return s
}

// neededSetups returns the undone setups that are kept, although a task that would run depends on their resources.
func (p *planner) neededSetups(kept []*record.ResolvedTask, runs []*flow.Node) repetitions {
	if len(p.undone) == 0 {
		return nil
	}
	needed, undone := repetitions{}, p.Graph.UndoneSetups(kept)
	for _, n := range runs {
		for _, setup := range undone.NeededBy(n) {
			needed[setup] = allItems
		}
	}
	return needed
}

// checkTeardownValues returns an error if the rerun would forget which resources an outstanding teardown has to remove.
func (p *planner) checkTeardownValues(kept []*record.ResolvedTask) error {
	stays := map[string]bool{}
	for _, s := range kept {
		stays[s.Task] = s.State.Terminal()
	}
	parameters, _ := p.Graph.Spec.BindParameters(p.Parameters) // core reports the problems
	for _, n := range p.Graph.Teardowns {
		if stays[n.Name] || !p.isDue(n) {
			continue
		}
		if name := n.ChangedParameter(p.Earlier.Parameters, parameters); name != "" {
			return p.uncleanedError(n, "the parameter "+name+" that it takes has another default now")
		}
		for _, source := range n.Needs {
			t := p.earlier[source.Name]
			if t == nil || stays[source.Name] || !n.ReadsValuesOf(source) {
				continue
			}
			if len(t.WrittenValues().Only(source.ValuesTakenBy(n))) > 0 {
				return p.uncleanedError(n, "repeating "+source.Name+" would replace the values that it takes")
			}
		}
	}
	return nil
}

func (p *planner) uncleanedError(teardown *flow.Node, danger string) error {
	return fmt.Errorf("is not cleaned up: its teardown %s did not succeed, and %s. "+
		"First retry it with `perigee workflow rerun %s/%s --task %[1]s`, or clean up by hand and mark it",
		teardown.Name, danger, p.Earlier.Job, p.Earlier.Id)
}

// CanMarkTeardown reports whether a rerun can record the mark of a teardown that has failed in the earlier run's chain.
// It cannot if the run is superseded or too old, if a deploy has removed the teardown, or if the teardown counts
// as succeeded already: it ran beside an abandoned setup, or the rerun with its mark was cancelled before it began.
func (w Workflow) CanMarkTeardown(name string) bool {
	hasSucceeded := func(t *flow.Task) bool { return t.Name == name && t.State == flow.Succeeded }
	if w.Earlier.State.Terminal() && slices.ContainsFunc(w.Tasks, hasSucceeded) {
		return false
	}
	return w.SupersededBy == "" && w.Tasks != nil && w.Graph.Node(name).IsTeardown()
}
