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
	if len(names) == 0 {
		return nil
	}
	taken := make([][]byte, len(items))
	for i, text := range items {
		taken[i] = ParseValues(text).Only(names).Text()
	}
	return joinPartial(n, resolved, taken).Only(names)
}

func joinPartial(n *Node, resolved *record.ResolvedTask, items [][]byte) Values {
	switch {
	case len(items) == 0:
		return ParseValues(resolved.GetValues())
	case n.Task.Each == nil:
		return ParseValues(items[0])
	}
	return Join(items)
}

// WrittenValues returns the values of the task, however it has ended. They include those that no teardown takes, since
// a deploy may repair a teardown by giving it one.
func (t *Task) WrittenValues() Values {
	if t.State == Succeeded {
		return t.Values()
	}
	return joinPartial(t.Node, t.Settled, t.itemValues())
}

// itemValues returns the encoded values of each item.
func (t *Task) itemValues() (items [][]byte) {
	if t.Task.Each == nil && len(t.Runs) > 0 {
		return [][]byte{t.ownValues()}
	}
	for _, item := range t.Items() {
		items = append(items, item.Values)
	}
	return items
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
