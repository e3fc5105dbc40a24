package flow

import (
	"maps"
	"reflect"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Definition is a deploy of a workflow, with the parameters that a run has there.
type Definition struct {
	*Graph
	Parameters map[string]string
}

// PlanConflict says why the plan of a waiting rerun does not hold for another definition: it names a task and what
// would happen to it. Both are "" if the rerun can move.
func PlanConflict(w *record.Run, from, to Definition) (task, problem string) {
	runs, _ := to.Preview(w.Resolved)
	willRun := map[*Node]bool{}
	for _, n := range runs {
		willRun[n] = true
	}
	for _, s := range w.Resolved {
		before, now := from.Node(s.Task), to.Node(s.Task)
		if s.Cleanup == Outstanding {
			if !now.undoesAllOf(before) {
				return s.Task, "has yet to clean up, and would no longer undo the same tasks"
			}
			if name := now.ChangedParameter(from.Parameters, to.Parameters); name != "" {
				return s.Task, "has yet to clean up, and would get another value of the parameter " + name
			}
			continue
		}
		hasResults := s.State == record.RunState_RUN_STATE_SUCCEEDED || s.Kept != nil
		if !hasResults || s.By != "" || now == nil || w.TeardownsOnly {
			continue
		}
		getsNewValue := func(source *Node) bool { return willRun[source] && now.ReadsValuesOf(source) }
		if !now.declaresInputsOf(before) || slices.ContainsFunc(now.Needs, getsNewValue) ||
			now.ChangedParameter(from.Parameters, to.Parameters) != "" {
			return s.Task, "is kept, but would get other parameters or items"
		}
	}
	return "", ""
}

// undoesAllOf reports whether the task is a teardown of all the setups of another one. Both may be nil.
func (n *Node) undoesAllOf(other *Node) bool {
	isLost := func(setup string) bool { return !slices.Contains(n.Task.Undoes, setup) }
	return n.IsTeardown() && (other == nil || !slices.ContainsFunc(other.Task.Undoes, isLost))
}

// declaresInputsOf reports whether the task takes its parameters and items from the same sources as other, which may
// be nil.
func (n *Node) declaresInputsOf(other *Node) bool {
	return other != nil && n.Task.Run == other.Task.Run && maps.Equal(n.Task.Parameters, other.Task.Parameters) &&
		reflect.DeepEqual(n.Task.Each, other.Task.Each)
}
