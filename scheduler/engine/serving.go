package engine

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// IsProven reports whether a task itself is ready to serve.
func IsProven(t *record.Task) bool {
	return t.Ready && isRunning(t)
}

// IsServing reports whether a task of job r is a confirmed endpoint. A blue-green deploy withholds its own tasks until
// it switches over, and then only its tasks serve.
func IsServing(r *record.Job, t *record.Task) bool { return IsProven(t) && deployMayServe(r, t) }

// IsEndpoint reports whether routers should have a task of job r: it serves, or is assumed to in a mass outage.
func IsEndpoint(r *record.Job, t *record.Task) bool {
	return (IsProven(t) || t.IsUnconfirmedEndpoint()) && deployMayServe(r, t)
}

// deployMayServe reports whether a blue-green deploy allows the tasks of t's deploy to serve. r may be nil.
func deployMayServe(r *record.Job, t *record.Task) bool {
	return r == nil || !r.IsWithheld(t)
}

// Serving returns the tasks in a job's endpoints, by instance and id.
func (v *View) Serving(r *record.Job) []*record.Task {
	all, _ := v.filterInstances(r, func(t *record.Task) bool { return IsEndpoint(r, t) })
	return all
}

// Reachable returns the tasks in a job's endpoints, and those that will join them once requests can reach
// them, by instance and id. If more is true, other tasks may follow without an event.
func (v *View) Reachable(r *record.Job) (all []*record.Task, more bool) {
	return v.filterInstances(r, func(t *record.Task) bool {
		isSwitched := r.Switching != 0 && IsProven(t)
		return IsEndpoint(r, t) || isSwitched || isRunning(t) && t.Proven && r.GetsTraffic(t)
	})
}

func (v *View) filterInstances(r *record.Job, match func(*record.Task) bool) (all []*record.Task, more bool) {
	v.JobTasks(r.Key, "", func(t *record.Task) bool {
		switch {
		case t.Run != "":
		case match(t):
			all = append(all, t)
		case isRunning(t):
			more = true
		}
		return true
	})
	slices.SortFunc(all, func(a, b *record.Task) int {
		return cmp.Or(cmp.Compare(a.Instance, b.Instance), cmp.Compare(a.Id, b.Id))
	})
	return all, more
}

// isRunning reports whether the main process of a task is running and should continue.
func isRunning(t *record.Task) bool {
	return t.State == record.TaskState_TASK_STATE_RUNNING && t.StopAt == 0 && !t.Withdrawn
}

// RollbackTarget is record.Job.RollbackTarget for a job of the view.
func (v *View) RollbackTarget(r *record.Job, requested uint32) (to uint32, undo bool) {
	deploys := func(yield func(*record.Deploy) bool) { v.Deploys(r.Key, yield) }
	tasks := func(yield func(*record.Task) bool) { v.JobTasks(r.Key, "", yield) }
	instances := func(yield func(*record.Instance) bool) { v.Instances(r.Key, yield) }
	return r.RollbackTarget(requested, v.Rollout(r.Key), deploys, tasks, instances)
}

// Instances yields the records of a service's instances. Those that serve have none.
func (v *View) Instances(job string, yield func(*record.Instance) bool) {
	prefix := record.PrefixInstance + job + "/"
	ascend(v.records, prefix, prefix, yield)
}
