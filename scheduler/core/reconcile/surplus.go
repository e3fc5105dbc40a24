package reconcile

import "cmp"

// findLastEndpoint returns a surplus task without which the service would be down, or nil. That happens when a service
// is scaled down to just the instances that a deploy is replacing.
func (r *reconciler) findLastEndpoint(instances []instance) *Task {
	if !r.service.KeepsLastEndpoint || r.service.Omitted.Ready > 0 {
		return nil
	}
	canStay := func(t *Task) bool { return t.State == Ready && t.Mark == Unmarked }
	var endpoint, pending *Task
	for i := range instances {
		switch in := &instances[i]; {
		case in.Goal == Goal{}:
			endpoint = cmp.Or(find(in.Tasks, canStay), endpoint)
		case in.availability() == available:
			return nil
		default:
			pending = cmp.Or(pending, find(in.Tasks, (*Task).isQueued))
		}
	}
	if endpoint != nil && pending != nil && r.placement.NeedsCapacity(pending.ID, endpoint.ID) {
		return nil
	}
	return endpoint
}
