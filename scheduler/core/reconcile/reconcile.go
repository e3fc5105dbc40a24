// Package reconcile decides which tasks of a service start and stop. It compares the goal of each instance with its
// live tasks, and knows nothing of deploy phases, clocks or agents. See DESIGN.md.
package reconcile

import (
	"iter"
	"slices"
)

// Reconcile returns the actions that bring a service closer to its goals. It does not modify s.
//
// The sequence is lazy. Apply each action before taking the next, so that p does not promise one place to two stops.
func Reconcile(s Service, p Placement) iter.Seq[Action] {
	return func(yield func(Action) bool) {
		r := reconciler{service: s, placement: p, yield: yield}
		r.run(copyInstances(s.Instances))
	}
}

// reconciler is the state of one call of Reconcile.
type reconciler struct {
	service   Service
	placement Placement
	budget    budget
	// standIns has the surplus tasks that keep running.
	standIns map[*Task]bool
	// isUpdateBlocked means that the budget has refused a stop for an update.
	isUpdateBlocked bool
	// nextFits caches Placement.CanRun, which may visit all agents.
	nextFits *bool

	yield  func(Action) bool
	isDone bool // the caller wants no more actions
}

func (r *reconciler) run(instances []instance) {
	r.standIns = r.findStandIns(instances)
	for i := range instances {
		r.stopUnwanted(&instances[i])
	}
	r.budget = newBudget(r.service, instances)
	// Marked instances get the budget first, so that a drain does not queue behind a deploy.
	for _, marked := range []bool{true, false} {
		for i := range instances {
			if instances[i].wasMarked == marked {
				r.converge(&instances[i])
			}
		}
	}
	if r.isUpdateBlocked {
		r.repair(instances)
	}
	r.reclaimStandIn(instances)
	r.reclaimWithheld(instances)
	r.reclaimReplacement(instances)
}

// converge starts what an instance lacks, and replaces its outdated and marked tasks.
func (r *reconciler) converge(in *instance) {
	if in.Goal == (Goal{}) {
		return
	}
	r.ensureTask(in, in.Current)
	if !in.WithheldExpires {
		r.ensureTask(in, in.Withheld)
	}
	if old := r.findAbandoned(in); old != nil {
		r.abandon(in, old)
	} else if in.isOutdated() && in.Turn == Now {
		r.update(in)
	}
	for i := range in.Tasks {
		if t := &in.Tasks[i]; t.Mark != Unmarked && !t.IsStopping {
			r.replaceMarked(in, t)
		}
	}
}

// stopUnwanted stops the tasks that an instance's goal has no use for. None of them is the last one that serves it.
func (r *reconciler) stopUnwanted(in *instance) {
	if in.ready(in.Next) != nil {
		in.Current = in.Next
	}
	for i := range in.Tasks {
		t := &in.Tasks[i]
		if t.IsStopping {
			continue
		}
		switch replacement := in.readyReplacement(i); {
		case r.standIns[t]:
			r.emit(Wait{Task: t.ID, Reason: ForRemaining, IsForMark: t.Mark != Unmarked})
		case in.Goal == Goal{}:
			r.stop(in, t, Stop{Cause: Surplus})
		case replacement != nil:
			r.stop(in, t, Stop{Cause: Replaced, Successor: replacement.Version, Other: replacement.ID})
		case !in.wants(t.Version):
			r.stop(in, t, Stop{Cause: Obsolete, Successor: in.Upcoming()})
		case in.isDuplicate(i):
			r.stop(in, t, Stop{Cause: Redundant})
		case r.blocksRestart(in, t):
			r.stop(in, t, Stop{Cause: Postponed})
		case r.wouldOverlap(in, t):
			r.stop(in, t, Stop{Cause: Premature})
		}
	}
}

// blocksRestart reports whether t waits for the stop of a task that has ended for another reason. That one restarts,
// since nothing has shown that t can start.
func (r *reconciler) blocksRestart(in *instance, t *Task) bool {
	runsCurrent := func(t *Task) bool { return t.Version == in.Current && t.State != Pending }
	lacksCurrent := in.Current != None && in.isOutdated() && find(in.Tasks, runsCurrent) == nil
	return r.stopsFirst(in) && lacksCurrent && t.Version == in.Next && t.State == Pending
}

// wouldOverlap reports whether t is pending beside a launched task of its version, which does not allow that. It
// happens if stop_first is added while a task is being replaced.
func (r *reconciler) wouldOverlap(in *instance, t *Task) bool {
	if t.State != Pending || t.HasVolumes || !r.mustNotOverlap(t.Version, t.Version) {
		return false
	}
	return slices.ContainsFunc(in.Tasks, func(old Task) bool { return old.Version == t.Version && old.State != Pending })
}

// ensureTask starts a task of a version if the instance has none.
func (r *reconciler) ensureTask(in *instance, v Version) {
	if v != None && in.newest(v) == nil && !r.awaitsTermination(in, v) {
		r.start(in, v)
	}
}

// awaitsTermination reports whether a stopping task has to end before one of a version starts.
func (r *reconciler) awaitsTermination(in *instance, v Version) bool {
	return r.awaitEnd(in, func(t *Task) bool { return r.delaysStart(in, t, v) })
}

// awaitEnd reports whether an instance has stopping tasks that match, and ends their optional drains.
func (r *reconciler) awaitEnd(in *instance, matches func(*Task) bool) (found bool) {
	for i := range in.Tasks {
		t := &in.Tasks[i]
		if !matches(t) {
			continue
		}
		found = true
		if t.IsDraining {
			t.IsDraining = false
			r.emit(Hasten{Task: t.ID})
		}
	}
	return found
}

// delaysStart reports whether t is stopping, and has to end before a task of a version starts. By default it has to, so
// that a kill does not run a lone consumer twice.
func (r *reconciler) delaysStart(in *instance, t *Task, v Version) bool {
	switch {
	case !t.IsStopping, t.State == Pending: // a pending task ends at once
		return false
	case r.mustNotOverlap(t.Version, v), r.service.PerAgent:
		return true
	case t.Version != v && in.Withheld != None && in.wants(t.Version): // blue-green sets are independent
		return false
	}
	return t.IsExclusive || !(t.IsOverlapped || t.isAway())
}

// mustNotOverlap reports whether the tasks of two versions, which may be the same, must not run concurrently.
func (r *reconciler) mustNotOverlap(a, b Version) bool {
	return slices.Contains(r.service.StopFirst, a) || slices.Contains(r.service.StopFirst, b)
}

// stopsFirst reports whether the update of an instance stops the old task before it starts the new one.
func (r *reconciler) stopsFirst(in *instance) bool { return r.mustNotOverlap(in.Current, in.Next) }

func (r *reconciler) start(in *instance, v Version) {
	in.Tasks = append(in.Tasks, Task{Version: v, State: Pending, isNew: true})
	r.emit(Start{Instance: in.Number, Version: v})
}

func (r *reconciler) stop(in *instance, t *Task, stop Stop) {
	t.IsStopping = true
	r.budget.recount(in)
	stop.Task = t.ID
	r.emit(stop)
}

// wait says why a task does not stop for a cause yet.
func (r *reconciler) wait(t *Task, cause Cause, reason Reason) {
	r.emit(Wait{Task: t.ID, Reason: reason, IsForMark: !cause.IsUpdate()})
}

func (r *reconciler) emit(a Action) {
	if !r.isDone {
		r.isDone = !r.yield(a)
	}
}
