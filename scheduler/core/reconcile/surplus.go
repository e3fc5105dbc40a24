package reconcile

import "slices"

// findStandIns returns the surplus tasks that keep running, since too few wanted instances serve. If no task is ready
// at all, one that has served stays, as it may recover first.
func (r *reconciler) findStandIns(instances []instance) map[*Task]bool {
	missing := r.service.Required - r.service.Serving
	if missing <= 0 {
		return nil
	}
	standIns := map[*Task]bool{}
	keep := func(limit int, matches func(*Task) bool) {
		for i := len(instances) - 1; i >= 0 && len(standIns) < limit; i-- {
			in := &instances[i]
			if in.Goal != (Goal{}) || find(in.Tasks, func(t *Task) bool { return standIns[t] }) != nil {
				continue
			}
			if t := find(in.Tasks, func(t *Task) bool { return !t.IsWithheld && matches(t) }); t != nil {
				standIns[t] = true
			}
		}
	}
	keep(missing, func(t *Task) bool { return t.State == Ready && !t.IsDisconnected })
	if len(standIns) < missing { // any of the unconfirmed ones may be dead
		keep(len(instances), func(t *Task) bool { return t.State == Ready })
	}
	if r.service.Serving == 0 {
		keep(1, (*Task).isEstablished)
	}
	return standIns
}

// reclaimStandIn stops one stand-in, if that lets a wanted instance start its only task.
func (r *reconciler) reclaimStandIn(instances []instance) {
	if len(r.standIns) == 0 || r.service.Omitted.IsFreeing {
		return
	}
	isStopping := func(t Task) bool { return t.IsStopping && t.State != Pending && !t.isAway() }
	needsPlace := func(t *Task) bool { // one with volumes has a reservation
		return t.isQueued() && !t.HasVolumes && !t.IsWithheld
	}
	mayServe := func(t *Task) bool { return t.isEstablished() && !t.IsWithheld }
	var pending *Task
	for i := range instances {
		in := &instances[i]
		if slices.ContainsFunc(in.Tasks, isStopping) { // that may free enough
			return
		}
		if pending == nil && in.Goal != (Goal{}) && find(in.Tasks, mayServe) == nil {
			pending = find(in.Tasks, needsPlace)
		}
	}
	for i := range instances {
		in := &instances[i]
		if r.reclaim(in, find(in.Tasks, func(t *Task) bool { return r.standIns[t] }), pending) {
			return
		}
	}
}
