package placement

import (
	"math"
	"slices"
)

// A rival keeps a class off an agent whatever is free there: it has a port that the class names, or one of the two must
// be apart from the other. Preemption, stops and explanations apply the filters to a copy of the agent without the
// rivals that the class outranks. As in Kubernetes, rivals on other agents of a rack are not preempted.

// clearance is what a copy of an agent assumes to be gone.
type clearance struct{ rivals []*resident }

// isRivalOf reports whether a task of another job, or its reservation, keeps a class off an agent.
func (r *resident) isRivalOf(cl *Class, a *agent) bool {
	t := r.task.Record()
	if r.class.isReserved() {
		if own := a.placer.reservationOf(t); own != nil && own.isRivalOf(cl, a) {
			return true
		}
	}
	return slices.ContainsFunc(t.Ports, cl.namesPort) || slices.ContainsFunc(r.class.checkedPorts, cl.namesPort) ||
		cl.isApartFrom(r.class, a, a)
}

// withoutRivals returns a copy of an agent once the rivals that a class outranks have ended or yielded. If there are
// none, it returns the agent itself.
func (cl *Class) withoutRivals(a *agent, priority int32) *agent {
	p := a.placer
	if !cl.Production || !cl.namesPorts() && !p.hasApart(cl) {
		return a
	}
	p.Visits += len(a.residents) / residentsPerVisit
	var rivals []*resident
	for i := range a.residents {
		if r := &a.residents[i]; r.class.Job != cl.Job && cl.outranks(priority, r) && r.isRivalOf(cl, a) {
			rivals = append(rivals, r)
		}
	}
	if len(rivals) == 0 && !slices.ContainsFunc(a.reservations(), func(r *ReservedInstance) bool {
		return !r.class.Production && r.isRivalOf(cl, a)
	}) {
		return a
	}
	open := *a
	open.cleared, open.checkers = &clearance{rivals}, slices.Clone(a.checkers)
	for _, r := range rivals {
		freed := r.class.TaskNeed()
		open.free, open.lastFree = open.free.Plus(freed), open.lastFree.Plus(freed)
		open.used = open.used.Minus(freed)
		open.assumePortsFree(r.task.Record())
		open.countCheckers(r.class.Job, r.class.checkedPorts, -1)
	}
	open.residents = slices.DeleteFunc(slices.Clone(a.residents), func(r resident) bool {
		return slices.ContainsFunc(rivals, func(rival *resident) bool { return rival.task == r.task })
	})
	return &open
}

// reclaimed is withoutRivals for a decision that counts on a later preemption. Like reclaimable, it counts only on
// tasks outside production.
func (p *Placer) reclaimed(cl *Class, a *agent) *agent {
	if !p.Preempts {
		return a
	}
	return cl.withoutRivals(a, math.MinInt32)
}

// rivals returns the tasks that a copy of an agent assumes to have ended.
func (a *agent) rivals() []*resident {
	if a.cleared == nil {
		return nil
	}
	return a.cleared.rivals
}
