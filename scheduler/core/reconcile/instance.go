package reconcile

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/disruption"
)

// instance is a working copy of an Instance. It reflects the actions so far.
type instance struct {
	Instance
	wasMarked bool             // it had a marked task at the start
	counted   disruption.Level // how the budget counts it
}

func copyInstances(all []Instance) []instance {
	copies := make([]instance, len(all))
	tasks := make([]Task, 0, len(all))
	for i, in := range all {
		first := len(tasks)
		tasks = append(tasks, in.Tasks...)
		in.Tasks = slices.Clip(tasks[first:])
		copies[i].Instance = in
		copies[i].wasMarked = slices.ContainsFunc(in.Tasks, func(t Task) bool { return t.Mark != Unmarked })
	}
	return copies
}

func (g Goal) wants(v Version) bool { return v == g.Current || v == g.Next || v == g.Withheld }

func (g Goal) isOutdated() bool { return g.Next != None && g.Next != g.Current }

// Upcoming returns the version that an instance without tasks starts on, or None.
func (g Goal) Upcoming() Version {
	if g.Turn == Now {
		return cmp.Or(g.Current, g.Next)
	}
	return g.Current
}

// find returns the newest of some tasks that matches and is not stopping, or nil.
func find(tasks []Task, matches func(*Task) bool) *Task {
	for i := len(tasks) - 1; i >= 0; i-- {
		if t := &tasks[i]; !t.IsStopping && matches(t) {
			return t
		}
	}
	return nil
}

func (in *instance) newest(v Version) *Task {
	return find(in.Tasks, func(t *Task) bool { return t.Version == v })
}

func (in *instance) ready(v Version) *Task {
	return find(in.Tasks, func(t *Task) bool { return t.Version == v && t.State == Ready })
}

// incumbent returns the task of the current version that is closest to serving, or nil.
func (in *instance) incumbent() *Task {
	established := find(in.Tasks, func(t *Task) bool { return t.Version == in.Current && t.isEstablished() })
	newest := in.newest(in.Current)
	unreachable := find(in.Tasks, func(t *Task) bool {
		return t.Version == in.Current && t.State == Unreachable && (newest.State == Pending || newest.IsBroken)
	})
	return cmp.Or(in.ready(in.Current), established, unreachable, newest)
}

// readyReplacement returns the task that has taken over from task i, or nil.
func (in *instance) readyReplacement(i int) *Task {
	v := in.Tasks[i].Version
	if !in.wants(v) {
		v = in.Current
	}
	return find(in.Tasks[i+1:], func(t *Task) bool { return t.Version == v && t.State == Ready })
}

// isDuplicate reports whether an older task of the same version stays, so that task i has nothing to replace.
func (in *instance) isDuplicate(i int) bool {
	stays := func(t *Task) bool { return t.Version == in.Tasks[i].Version && t.Mark == Unmarked }
	return find(in.Tasks[:i], stays) != nil
}

// isSurging reports whether the instance runs its next version in addition to the current one, which may be restarting.
func (in *instance) isSurging() bool {
	return in.isOutdated() && in.Current != None && in.newest(in.Next) != nil
}

// isFreeing reports whether the instance is about to free the resources of a task, as another has been launched.
func (in *instance) isFreeing() bool {
	if in.availability() != disruption.Available {
		return false
	}
	launched := 0
	for _, t := range in.Tasks {
		if t.State != Pending && !t.isAway() && t.Mark == Unmarked {
			launched++
		}
	}
	return launched > 1
}

// isStopping reports whether a launched task of a version has yet to end.
func (in *instance) isStopping(v Version) bool {
	return slices.ContainsFunc(in.Tasks, func(t Task) bool {
		return t.Version == v && t.IsStopping && t.State != Pending
	})
}
