package httpapi

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// withHolders returns a copy of a job's pending reasons with their holders, named as far as the caller may see them.
func withHolders(c *caller, v *engine.View, job string, reasons []api.PendingReason) []api.PendingReason {
	reasons = slices.Clone(reasons)
	for i := range reasons {
		reasons[i].Holders = c.redactHolders(v.Observed.Holders[core.DeployOf{Job: job, Number: reasons[i].Deploy}])
	}
	return reasons
}

func (c *caller) redactHolders(all []api.Holder) []api.Holder {
	all = slices.Clone(all)
	for i := range all {
		if !c.sees(all[i].Job) {
			all[i].Job = ""
		}
	}
	return all
}

// reservationsOn returns the reservations on an agent. Those of jobs that the caller may not see show only resources.
func reservationsOn(c *caller, v *engine.View, agent string) (all []api.Reservation) {
	v.Volumes("", func(r *record.Volume) bool {
		if r.Agent != agent {
			return true
		}
		out := api.Reservation{Resources: resources(reservedFor(r)), Ports: r.Ports, InUse: isInUse(v, r)}
		if c.sees(r.Job) {
			out.Volume, out.Job, out.Instance = r.Id, r.Job, int(r.Instance)
		}
		all = append(all, out)
		return true
	})
	return all
}

func reservedFor(r *record.Volume) placement.Amounts {
	return placement.ReservedWith(r).Plus(placement.Amounts{Disk: r.Size})
}

func isInUse(v *engine.View, r *record.Volume) bool {
	t := v.Task(r.Task)
	return t != nil && !t.State.Terminal()
}

// idleReservations returns the resources that are reserved for the instances of a job that do not run.
func idleReservations(v *engine.View, job string) (sum placement.Amounts) {
	v.JobVolumes(job, func(r *record.Volume) bool {
		if !isInUse(v, r) {
			sum = sum.Plus(placement.ReservedWith(r))
		}
		return true
	})
	return sum
}
