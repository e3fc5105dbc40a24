package reconcile

import (
	"cmp"

	"github.com/perigee-sched/perigee/scheduler/core/disruption"
)

// findLastEndpoint returns a surplus task without which the service would be down, or nil. That happens when a service
// is scaled down to just the instances that a deploy is replacing.
func (r *reconciler) findLastEndpoint(instances []instance) *Task {
	if !r.service.KeepsLastEndpoint || r.service.Omitted.Ready > 0 {
		return nil
	}
	mayServe := func(t *Task) bool { return t.isEstablished() && !t.IsWithheld }
	serves := func(t *Task) bool { return mayServe(t) && t.State == Ready }
	var serving, unready, pending *Task
	for i := range instances {
		switch in := &instances[i]; {
		case in.Goal == Goal{}:
			serving = cmp.Or(find(in.Tasks, serves), serving)
			unready = cmp.Or(find(in.Tasks, mayServe), unready)
		case in.availability() == disruption.Available:
			return nil
		default:
			pending = cmp.Or(pending, find(in.Tasks, (*Task).isQueued))
		}
	}
	endpoint := cmp.Or(serving, unready)
	if endpoint != nil && pending != nil && r.placement.NeedsCapacity(pending.ID, endpoint.ID) {
		return nil
	}
	return endpoint
}
