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

// isOutstanding reports whether a teardown must run in the rerun, even if none of its setups does.
func (p *planner) isOutstanding(n *flow.Node) bool {
	t := p.earlierTask(n)
	if slices.Contains(p.From, n.Name) {
		return true
	}
	if p.Earlier.StartedAt == 0 {
		return t.Settled.GetCleanup() == flow.Outstanding
	}
	return t.State == flow.Failed || t.State == flow.Cancelled
}

// outstanding returns the record of a teardown in the rerun, nil if it is only decided again.
func (p *planner) outstanding(n *flow.Node, keepsItems bool) *record.ResolvedTask {
	if !p.isOutstanding(n) {
		return nil
	}
	s := &record.ResolvedTask{Task: n.Name, Cleanup: flow.Outstanding}
	if t := p.earlierTask(n); keepsItems && n.Task.Each != nil && t.State != flow.Succeeded {
		s.Kept = p.keepItems(t)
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

// keptWithSetups returns the resolved tasks of a rerun that repeats each undone setup that it needs. A repeated setup
// repeats its users, which may need further setups.
func (p *planner) keptWithSetups() []*record.ResolvedTask {
	needed := map[*flow.Node]bool{}
	for {
		kept, known := p.keptTasks(needed), len(needed)
		if len(p.undone) == 0 {
			return kept
		}
		undone := p.Graph.UndoneSetups(kept)
		runs, _ := p.Graph.Preview(kept)
		for _, n := range runs {
			for _, setup := range undone.NeededBy(n) {
				needed[setup] = true
			}
		}
		if len(needed) == known {
			return kept
		}
	}
}

// checkTeardownValues returns an error if the rerun would forget which resources an outstanding teardown has to remove.
func (p *planner) checkTeardownValues(kept []*record.ResolvedTask) error {
	stays := map[string]bool{}
	for _, s := range kept {
		stays[s.Task] = s.State.Terminal()
	}
	for _, n := range p.Graph.Teardowns {
		isOnlyRequested := p.Earlier.StartedAt != 0 && !p.earlierTask(n).State.IsFailure()
		if stays[n.Name] || !p.isOutstanding(n) || isOnlyRequested {
			continue
		}
		for _, source := range n.Needs {
			t := p.earlier[source.Name]
			if t == nil || stays[source.Name] || !n.ReadsValuesOf(source) {
				continue
			}
			if len(t.WrittenValues().Only(source.ValuesTakenBy(n))) > 0 {
				return fmt.Errorf("is not cleaned up: its teardown %s did not succeed, and repeating %s would replace "+
					"the values that it takes. First retry it with `perigee workflow rerun %s/%s --task %[1]s`, "+
					"or clean up by hand and mark it", n.Name, source.Name, p.Earlier.Job, p.Earlier.Id)
			}
		}
	}
	return nil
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
