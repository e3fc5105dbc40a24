package rerun

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file has the rules of "Changed inputs" in docs/reference/workflow-rules.md.

// changedTasks returns the kept tasks that would get other inputs now. runs are the tasks that the rerun would run.
func (p *planner) changedTasks(kept []*record.ResolvedTask, runs []*flow.Node) repetitions {
	if len(kept) == 0 {
		return nil
	}
	willRun := map[*flow.Node]bool{}
	for _, n := range runs {
		willRun[n] = true
	}
	parameters, _ := p.Graph.Spec.BindParameters(p.Parameters) // core reports the problems
	var interval flow.Interval
	if len(p.Tasks) > 0 {
		interval = p.Tasks[0].Sources.Interval
	}
	sources, changed := p.Graph.ResolvedSources(kept, parameters, interval), repetitions{}
	for _, s := range kept {
		n := p.Graph.Node(s.Task)
		if !p.isReused(s) || s.By != "" {
			continue
		}
		getsNewValue := func(source *flow.Node) bool { return willRun[source] && n.ReadsValuesOf(source) }
		before, now := p.inputsOf(p.earlier[s.Task]), sources.Inputs(n.Task, p.defaultsOf(n))
		switch {
		case before.Parameters != now.Parameters, slices.ContainsFunc(n.Needs, getsNewValue):
			changed[n] = allItems
		case before.Items != now.Items && s.State == record.RunState_RUN_STATE_SUCCEEDED:
			changed[n] = newItems
		}
	}
	return changed
}

// isReused reports whether the rerun builds on earlier results of a task. Those of a task that stays failed only pass
// through it, and those of a teardown are resources that are gone.
func (p *planner) isReused(s *record.ResolvedTask) bool {
	return p.hasEarlierResults(s) && s.State != record.RunState_RUN_STATE_FAILED && !p.Graph.Node(s.Task).IsTeardown()
}

func (p *planner) defaultsOf(n *flow.Node) map[string]string {
	if n.Task.Run == "" || p.DefaultsOf == nil {
		return nil
	}
	return p.DefaultsOf(n.Task.Run)
}

// earlierDefaults returns the defaults with which a task ran another job. Its child run has recorded them, among the
// parameters that the task overrides, and outlasts that job's deploy.
func (p *planner) earlierDefaults(t *flow.Task) map[string]string {
	if t.Task.Run == "" || len(t.Runs) == 0 || p.DefaultsOf == nil {
		return p.defaultsOf(t.Node)
	}
	return p.Resolve(t.Runs[0]).Parameters
}

// inputsOf returns the inputs with which a task of the earlier run, or its succeeded items, ran.
func (p *planner) inputsOf(t *flow.Task) *record.Inputs {
	recorded := t.Settled.GetInputs()
	hasOwnResult := len(t.Runs) > 0 || t.State == flow.Succeeded && !t.IsMarkedOrKept()
	if recorded != nil && !hasOwnResult {
		return recorded
	}
	if p.inputs[t.Name] != nil {
		return p.inputs[t.Name]
	}
	inputs := t.Sources.Inputs(t.Task, p.earlierDefaults(t))
	isKept := func(item flow.Item) bool { return item.Kept }
	if recorded != nil && recorded.Parameters != inputs.Parameters && slices.ContainsFunc(t.Items(), isKept) {
		inputs.Parameters = 0 // a deploy or a mark came after the earlier run was planned
	}
	p.inputs[t.Name] = inputs
	return inputs
}

// splitItems returns the items of a mapped task that the earlier run kept as a whole. It returns nil if that run had
// another list already, or has dropped values that tasks take now.
func (p *planner) splitItems(t *flow.Task) *record.KeptItems {
	joined, n := t.Values(), p.Graph.Node(t.Name)
	hadItsList := t.Sources.Inputs(t.Task, nil).Items == p.inputsOf(t).Items
	if t.Task.Each == nil || t.Settled.By != "" || !hadItsList || !n.HasTakenValues(joined) {
		return nil
	}
	items, _ := t.Sources.Items(t.Task.Each)
	values, ok := flow.Split(joined, items.Len())
	if !ok || items.Len() == 0 {
		return nil
	}
	kept := &record.KeptItems{Values: values}
	for i := range items.Len() {
		kept.Digests = append(kept.Digests, flow.Digest(items.At(i)))
	}
	return compact(kept)
}
