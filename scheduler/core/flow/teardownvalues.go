package flow

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// ValuesTakenBy returns the names of the task's values that another task takes.
func (n *Node) ValuesTakenBy(reader *Node) []string { return reader.sources[n] }

// PartialValues returns the values that teardowns take from a task that did not succeed. items has the encoded values
// of each of its items, however they ended.
func PartialValues(n *Node, resolved *record.ResolvedTask, items [][]byte) Values {
	var names []string
	for _, next := range n.Next {
		if next.IsTeardown() {
			names = append(names, n.ValuesTakenBy(next)...)
		}
	}
	switch {
	case len(names) == 0:
		return nil
	case len(items) == 0:
		return ParseValues(resolved.GetValues()).Only(names)
	case n.Task.Each == nil:
		return ParseValues(items[0]).Only(names)
	}
	taken := make([][]byte, len(items))
	for i, text := range items {
		taken[i] = ParseValues(text).Only(names).Text()
	}
	return Join(taken)
}

// WrittenValues returns the values of the task that teardowns get, however it has ended.
func (t *Task) WrittenValues() Values {
	if t.State == Succeeded {
		return t.Values()
	}
	var items [][]byte
	if t.Task.Each == nil && len(t.Runs) > 0 {
		items = append(items, t.ownValues())
	}
	for _, item := range t.Items() {
		items = append(items, item.Values)
	}
	return PartialValues(t.Node, t.Settled, items)
}

// For returns the sources of a task's inputs. For a teardown, no value is missing: it is empty instead.
func (s *Sources) For(n *Node) *Sources {
	if !n.IsTeardown() {
		return s
	}
	return &Sources{Interval: s.Interval, Parameters: s.Parameters, Task: s.Task, Partial: s.Partial, isTeardown: true}
}

// writtenOutput returns the output that has the value at a source for a teardown, or nil if nobody wrote that value.
func (s *Sources) writtenOutput(from string) *Output {
	task, name := api.SplitSource(from)
	o, state := s.Task(task)
	if state != Succeeded {
		o = s.Partial(task)
	}
	if !o.has(name) {
		return nil
	}
	return o
}

func (it Items) withoutEmpty() Items {
	list := make([]string, it.Len())
	for i := range list {
		list[i] = it.At(i)
	}
	return itemsOf(slices.DeleteFunc(list, func(item string) bool { return item == "" }))
}
