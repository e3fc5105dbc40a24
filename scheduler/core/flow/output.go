package flow

import (
	"fmt"
	"maps"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Output holds the values of a task that downstream tasks need. Each value is parsed once, however many tasks read it,
// and the values of items are never joined as a whole.
type Output struct {
	node    *Node
	skips   map[*Node]bool
	badSkip string // the first name in skip that is not a downstream task
	noItems bool   // see NewMappedOutput

	values Values              // the values that other tasks read; for a mapped task, the lists requested so far
	lists  map[string][]string // values that were split into items

	items   int                       // how many were added
	columns map[string]map[int]string // by name and item
	names   map[string]bool           // of all values of items
	bytes   int
}

// NewOutput returns the output of a task from the values in a record: that of its only run.
func NewOutput(n *Node, text []byte) *Output {
	o := &Output{node: n}
	o.values = ParseValues(text)
	if skip := o.values[skipValue]; skip != "" {
		for _, list := range List(skip) { // the kept values of a task with items are a list of lists
			o.addSkips(list)
		}
	}
	maps.DeleteFunc(o.values, func(name, _ string) bool { return !n.used[name] })
	return o
}

// NewMappedOutput returns the output of a mapped task, for AddItem. Without items, each value is an empty list.
func NewMappedOutput(n *Node, items int) *Output { return &Output{node: n, noItems: items == 0} }

// ResolvedOutput returns the output of a kept or marked task.
func ResolvedOutput(n *Node, s *record.ResolvedTask) *Output {
	if s.NoItems {
		return NewMappedOutput(n, 0)
	}
	return NewOutput(n, s.Values)
}

// AddItem adds the values in the record of an item, which count from 0.
func (o *Output) AddItem(item int, text []byte) {
	o.items++
	o.bytes += len(text)
	for name, value := range ParseValues(text) {
		if o.names == nil {
			o.names, o.columns = map[string]bool{}, map[string]map[int]string{}
		}
		o.names[name] = true
		if name == skipValue {
			o.addSkips(value)
		}
		if o.node.used[name] {
			if o.columns[name] == nil {
				o.columns[name] = map[int]string{}
			}
			o.columns[name][item] = value
		}
	}
}

// skipValue is the value with the names of tasks to skip.
const skipValue = "skip"

func (o *Output) addSkips(list string) {
	if o.node.IsTeardown() { // reruns do not keep its values
		return
	}
	for _, name := range List(list) {
		switch n := o.node.graph.Node(name); {
		case n != nil && n.IsDownstreamOf(o.node):
			if o.skips == nil {
				o.skips = map[*Node]bool{}
			}
			o.skips[n] = true
		case o.badSkip == "":
			o.badSkip = ItemName(name)
		}
	}
}

// IgnoreInvalidSkips makes Check accept the names in skip so far. Kept items may name tasks that a deploy has removed
// since.
func (o *Output) IgnoreInvalidSkips() { o.badSkip = "" }

// Check returns an error if skip names a task that it cannot skip, or if the values so far are too large for a task
// with the given number of items. Their own size is not enough: each name gets a list with an entry for each item, so
// the joined size is quadratic if all items write different names.
func (o *Output) Check(items int) error {
	if o == nil {
		return nil
	}
	overhead := len(o.names) * items * len(`"",`)
	switch {
	case o.badSkip != "":
		return fmt.Errorf(`its value skip names %q, which is not a task downstream of it: write one name per line, `+
			`or a JSON list such as ["a","b"]`, o.badSkip)
	case o.bytes+overhead <= api.MaxJoinedValues:
		return nil
	case overhead > o.bytes:
		return fmt.Errorf("its items wrote values with %d different names, and each name is a list of %d values, "+
			"which is more than %d MiB together: use the same names in all items",
			len(o.names), items, api.MaxJoinedValues>>20)
	}
	return fmt.Errorf("its items wrote more than %d MiB of values together: write larger results to a store, "+
		"and only their location to $PERIGEE_VALUES", api.MaxJoinedValues>>20)
}

func (o *Output) has(name string) bool {
	if o == nil {
		return false
	}
	_, ok := o.values[name]
	return ok || o.noItems || o.columns[name] != nil
}

// value returns a value for a parameter. With items it is a JSON list with those of all items, in their order.
func (o *Output) value(name string) (string, error) {
	if v, ok := o.values[name]; ok {
		return v, nil
	}
	size := o.items * len(`"",`)
	for _, v := range o.columns[name] {
		size += len(v)
	}
	if size > api.MaxValues {
		return "", fmt.Errorf("%s.%s is a list of %d KiB, and a parameter has at most %d KiB: write large results to "+
			"a store, and pass only their location", o.node.Name, name, size>>10, api.MaxValues>>10)
	}
	list := make([]string, o.items)
	for i := range list {
		list[i] = o.columns[name][i]
	}
	if o.values == nil {
		o.values = Values{}
	}
	o.values[name] = string(encode(list))
	return o.values[name], nil
}

// split returns the items of a value.
func (o *Output) split(name string) Items {
	if column := o.columns[name]; column != nil {
		return Items{n: o.items, column: column}
	}
	list, ok := o.lists[name]
	if !ok {
		if list = List(o.values[name]); o.lists == nil {
			o.lists = map[string][]string{}
		}
		o.lists[name] = list
	}
	return itemsOf(list)
}

// Items are the items of a task. They share their memory with the value that they come from.
type Items struct {
	n      int
	list   []string
	column map[int]string
}

func itemsOf(list []string) Items { return Items{n: len(list), list: list} }

// Len returns the number of items.
func (it Items) Len() int { return it.n }

// At returns an item, counted from 0.
func (it Items) At(i int) string {
	if it.list != nil {
		return it.list[i]
	}
	return it.column[i]
}
