package engine

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// AbsentAgents returns the agents whose tasks are unconfirmed. Callers must not modify it.
func (v *View) AbsentAgents() service.AbsentAgents { return v.absent }

// setAbsentAgents follows a change of the cluster's record. It counts as a change of the jobs on those agents.
func (v *View) setAbsentAgents(absent service.AbsentAgents) {
	before := v.absent
	v.absent = absent
	invalidate := func(t *record.Task) bool {
		v.invalidateMemo(t.Job)
		return true
	}
	for agent, absence := range absent {
		if before[agent] != absence {
			v.AgentTasks(agent, "", invalidate)
		}
	}
	for agent := range before {
		if !absent.Has(agent) {
			v.AgentTasks(agent, "", invalidate)
		}
	}
}

// Route returns the route of a task of job r, which is nil if it has been removed.
func (v *View) Route(r *record.Job, t *record.Task) service.Route {
	return service.RouteOf(r, v.absent, t)
}

// Serving returns the tasks in a job's endpoints, by instance and id.
func (v *View) Serving(r *record.Job) []*record.Task {
	all, _ := v.filterInstances(r, func(route service.Route) bool { return route.IsEndpoint })
	return all
}

// Reachable returns the tasks in a job's endpoints, and those that will join them once requests can reach
// them, by instance and id. If more is true, other tasks may follow without an event.
func (v *View) Reachable(r *record.Job) (all []*record.Task, more bool) {
	return v.filterInstances(r, func(route service.Route) bool {
		isSwitched := r.Switching != 0 && route.IsReady
		return route.IsEndpoint || isSwitched || route.IsJoining && route.GetsTraffic
	})
}

func (v *View) filterInstances(r *record.Job, match func(service.Route) bool) (all []*record.Task, more bool) {
	v.JobTasks(r.Key, "", func(t *record.Task) bool {
		switch route := v.Route(r, t); {
		case t.Run != "":
		case match(route):
			all = append(all, t)
		case route.IsRunning:
			more = true
		}
		return true
	})
	slices.SortFunc(all, func(a, b *record.Task) int {
		return cmp.Or(cmp.Compare(a.Instance, b.Instance), cmp.Compare(a.Id, b.Id))
	})
	return all, more
}

// Rollback is record.JobHistory.Rollback for a job of the view.
func (v *View) Rollback(r *record.Job, requested uint32) record.Rollback {
	return v.history(r).Rollback(requested)
}

// SuccessfulDeploy is record.JobHistory.Successful for a job of the view.
func (v *View) SuccessfulDeploy(r *record.Job) *record.Deploy { return v.history(r).Successful() }

func (v *View) history(r *record.Job) record.JobHistory {
	deploys := func(yield func(*record.Deploy) bool) { v.Deploys(r.Key, yield) }
	return record.JobHistory{
		Job: r, Rollout: v.Rollout(r.Key),
		Deploys:   slices.SortedFunc(deploys, func(a, b *record.Deploy) int { return cmp.Compare(a.Number, b.Number) }),
		Tasks:     func(yield func(*record.Task) bool) { v.JobTasks(r.Key, "", yield) },
		Instances: func(yield func(*record.Instance) bool) { v.Instances(r.Key, yield) },
	}
}

// Instances yields the records of a service's instances. Those that serve have none.
func (v *View) Instances(job string, yield func(*record.Instance) bool) {
	prefix := record.PrefixInstance + job + "/"
	ascend(v.records, prefix, prefix, yield)
}
