package reconcile

import "github.com/perigee-sched/perigee/scheduler/core/disruption"

// availabilityBy returns what a task does for its instance.
func (in *instance) availabilityBy(t *Task) disruption.Level {
	switch {
	case t.IsStopping, t.Version == in.Withheld, t.State == Unreachable:
		return disruption.Down
	case t.State == Ready:
		return disruption.Available
	case t.State == Unready:
		return disruption.Recovering
	case t.Version == in.Current && !t.IsBroken:
		return disruption.Restarting
	}
	return disruption.Down
}

func (in *instance) availability() (best disruption.Level) {
	for i := range in.Tasks {
		best = max(best, in.availabilityBy(&in.Tasks[i]))
	}
	return best
}

// budget is the disruption budget of a service, and its use of the surge.
type budget struct {
	disruption.Budget
	surging int
	// isFreeing means that some instance is about to free resources, so that no update has to stop a task first.
	isFreeing bool
}

func newBudget(s Service, instances []instance) budget {
	b := budget{Budget: disruption.Budget{
		UpdateLimit: s.Limits.UpdateUnavailable, Limit: s.Limits.Unavailable, Disconnected: s.Omitted.Disconnected,
	}, isFreeing: s.Omitted.IsFreeing}
	b.Instances[disruption.Down] = s.Omitted.Updating
	b.Instances[disruption.Restarting] = s.Omitted.Restarting
	for i := range instances {
		in := &instances[i]
		in.counted = disruption.Available
		if !in.IsExempt && in.Goal != (Goal{}) {
			in.counted = in.availability()
			b.isFreeing = b.isFreeing || in.isFreeing()
			if in.isSurging() {
				b.surging++
			}
		}
		b.Instances[in.counted]++
	}
	return b
}

// recount updates the budget after a stop.
func (b *budget) recount(in *instance) {
	b.Instances[in.counted]--
	in.counted = in.availability()
	b.Instances[in.counted]++
}

// allowsStop reports whether the service can spare a task.
func (b *budget) allowsStop(in *instance, t *Task, cause Cause) bool {
	purpose := disruption.Move
	if cause.IsUpdate() {
		purpose = disruption.Update
	} else if t.Mark == Restart {
		purpose = disruption.Restart
	}
	return b.Allows(disruption.Stop{Purpose: purpose, Task: in.availabilityBy(t), Instance: in.counted,
		IsBroken: t.IsBroken, IsDisconnected: t.IsDisconnected})
}

// disrupt stops a task before its replacement is ready, if the budget and placement allow that, and reports whether
// it did.
func (r *reconciler) disrupt(in *instance, t *Task, cause Cause) bool {
	if !r.budget.allowsStop(in, t, cause) {
		r.isUpdateBlocked = r.isUpdateBlocked || cause.IsUpdate()
		r.wait(t, cause, ForAvailability)
		return false
	}
	return r.stopIfReplaceable(in, t, cause)
}

// stopIfReplaceable stops a task if its replacement could start, and reports whether it did.
func (r *reconciler) stopIfReplaceable(in *instance, t *Task, cause Cause) bool {
	successor := t.Version
	if cause.IsUpdate() {
		successor = in.Next
	}
	switch verdict := r.placement.CheckStop(t.ID, successor); {
	case verdict.NeedsReservation:
		r.wait(t, cause, ForReplacement)
		r.start(in, successor)
	case verdict.IsDeferred:
		r.wait(t, cause, ForVerdict)
	case verdict.Obstacle != "":
		r.emit(Wait{Task: t.ID, Reason: ForPlacement, Obstacle: verdict.Obstacle, IsForMark: !cause.IsUpdate()})
	default:
		r.stop(in, t, Stop{Cause: cause, Successor: successor, Agent: verdict.Agent})
		return true
	}
	return false
}
