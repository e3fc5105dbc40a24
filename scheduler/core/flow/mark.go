package flow

import (
	"cmp"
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

// TaskStatus is what decides about marks in a task of an unfinished run.
type TaskStatus struct {
	State       State
	WasReady    bool // its upstream tasks have ended
	IsInherited bool // it has its state from a mark or from an earlier run
}

// Status returns the status of a task.
func (t *Task) Status() TaskStatus {
	return TaskStatus{State: t.State, WasReady: t.Detail.ReadyAt != 0,
		IsInherited: t.IsMarkedOrKept() || t.Settled.GetRun() != ""}
}

// IsCommitted reports whether the run has decided to run or to cancel the task n.
func (s TaskStatus) IsCommitted(n *Node) bool {
	if s.IsInherited {
		return n.IsTeardown() // a user has removed the resources
	}
	return s.State != Waiting && s.State != Skipped && s.State != UpstreamFailed
}

// EmptyValueReader returns a task that is committed to the empty values of a skipped one, or nil. These values must
// not change any more: the API and the next leader derive the reader's items and parameters from them.
func EmptyValueReader(source *Node, statusOf func(*Node) TaskStatus) *Node {
	if statusOf(source).State != Skipped {
		return nil
	}
	for _, n := range source.Next {
		if n.ReadsValuesOf(source) && statusOf(n).IsCommitted(n) {
			return n
		}
	}
	return nil
}

// CheckMarks returns why no task of an unfinished run can be marked, or nil.
func CheckMarks(w *record.Run) error {
	if w.State == record.RunState_RUN_STATE_WAITING && w.RerunOf == "" {
		return fmt.Errorf("run %s of %s has not started: %s", w.Id, w.Job, cmp.Or(w.Reason, "waits for its turn"))
	}
	return nil
}

// CheckMark rejects a mark in an unfinished run that would prevent a teardown, or change the input of a task.
func CheckMark(w *record.Run, n *Node, statusOf func(*Node) TaskStatus) error {
	hasStarted := w.State != record.RunState_RUN_STATE_WAITING
	if n.IsTeardown() && !(hasStarted && statusOf(n).State.IsFailure()) {
		return fmt.Errorf("%s is a teardown that has not failed in run %s, so it cannot be marked: "+
			"`perigee workflow cancel %s/%[2]s --skip-teardowns` stops it", n.Name, w.Id, w.Job)
	}
	if !hasStarted {
		return nil
	}
	for _, next := range n.Next {
		if next.IsTeardown() && next.ReadsValuesOf(n) && statusOf(next).WasReady {
			return fmt.Errorf("the teardown %s has already taken the values of %s: mark it when run %s has ended",
				next.Name, n.Name, w.Id)
		}
	}
	if reader := EmptyValueReader(n, statusOf); reader != nil {
		return fmt.Errorf("%s was skipped in run %s of %s, and %s has already taken its empty values: "+
			"mark it when the run has ended, then rerun with --task %[4]s", n.Name, w.Id, w.Job, reader.Name)
	}
	return nil
}
