package flow

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// NewMark returns the record of a task that a user marks as succeeded, with the values that it would have written. A
// mark cannot be changed, so one that would make downstream tasks fail is an error.
func NewMark(n *Node, values Values, actor string) (*record.ResolvedTask, error) {
	o := &Output{node: n}
	o.addSkips(values[skipValue])
	if err := o.Check(0); err != nil {
		return nil, fmt.Errorf("%s cannot be marked: %w", n.Name, err)
	}
	for _, next := range n.Next {
		if next.Task.When == api.WhenFailed || o.skips[next] && !next.IsTeardown() {
			continue
		}
		for _, name := range next.sources[n] {
			if _, ok := values[name]; !ok {
				return nil, fmt.Errorf("%s cannot be marked without its value %s, which %s takes: add %[2]s=VALUE",
					n.Name, name, next.Name)
			}
		}
	}
	return &record.ResolvedTask{
		Task: n.Name, State: record.RunState_RUN_STATE_SUCCEEDED, Values: values.Text(), By: actor,
	}, nil
}

// MarkWarnings warns of the first value of a mark that is probably a mistake.
func MarkWarnings(n *Node, values Values) []string {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch {
		case name == skipValue:
		case !n.used[name]:
			return []string{fmt.Sprintf("no task takes the value %s of %s", ItemName(name), n.Name)}
		case n.Task.Each != nil && (!strings.HasPrefix(values[name], "[") || isBrokenList(values[name])):
			return []string{
				fmt.Sprintf("%s is a mapped task, but its value %s is not a JSON list: it replaces those of all items",
					n.Name, name),
			}
		}
	}
	return nil
}

// IgnoredValues returns the warning for a mark of a task that has succeeded already.
func IgnoredValues(task string, values Values) []string {
	if len(values) == 0 {
		return nil
	}
	return []string{
		fmt.Sprintf("%s keeps its values, and the given ones are ignored: a rerun with --task %[1]s repeats it", task),
	}
}

// CarriedFailure returns the first task that stays failed in a waiting rerun created by a mark, or nil.
func CarriedFailure(w *record.Run) *record.ResolvedTask {
	if w.TeardownsOnly { // it waits for no marks
		return nil
	}
	for _, s := range w.Resolved {
		if w.State == record.RunState_RUN_STATE_WAITING && s.State == record.RunState_RUN_STATE_FAILED {
			return s
		}
	}
	return nil
}
