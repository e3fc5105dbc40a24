package placement

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Kept is the place on an agent that a stop has counted on. Other jobs' tasks and stops leave it to the instance,
// unless they are production and it is not.
type Kept struct {
	Agent    string
	Instance uint32
	Class    *Class // of the instance's next task
	// Awaited means that this task has yet to be launched. Otherwise the place is only for a rollback.
	Awaited bool
	// Rollback is the class that a rollback would start there, or nil.
	Rollback *Class
	// Occupant is the class of the instance's live task on the agent, or nil.
	Occupant *Class
	// Stopping means that Mesos may offer the occupant's resources before it reports its end.
	Stopping bool
	// WithinJob means that it is kept only from the other deploys of its job.
	WithinJob bool
}

// keptPlace is a Kept that is in effect.
type keptPlace struct {
	Kept
	isUsed     bool // a task of its class has been launched there
	hasRefused bool // a task has to be retried once it changes
}

// footprint returns what a task of a class, which may be nil, takes from an agent.
func (cl *Class) footprint() Charge {
	if cl == nil {
		return Charge{}
	}
	return Charge{Amounts: cl.need, Ports: int64(cl.ports)}
}

// need returns what the place takes beyond its occupant.
func (k Kept) need() Charge {
	n, has := k.Rollback.footprint(), k.Occupant.footprint()
	if k.Awaited {
		n = n.Max(k.Class.footprint())
	}
	return n.Above(has)
}

// Keep adds to the places of a job.
func (p *Placer) Keep(s *Siblings, places []Kept) {
	for _, k := range places {
		place := &keptPlace{Kept: k}
		s.kept, p.kept[k.Agent] = append(s.kept, place), append(p.kept[k.Agent], place)
	}
}

// SetKept replaces all places of a job.
func (p *Placer) SetKept(s *Siblings, places []Kept) {
	if slices.EqualFunc(s.kept, places, func(old *keptPlace, k Kept) bool { return old.Kept == k }) {
		return
	}
	for _, old := range s.kept {
		p.kept[old.Agent] = slices.DeleteFunc(p.kept[old.Agent], func(k *keptPlace) bool { return k == old })
		if len(p.kept[old.Agent]) == 0 {
			delete(p.kept, old.Agent)
		}
		if old.hasRefused {
			p.Recheck(old.Agent)
		}
	}
	s.kept = nil
	p.Keep(s, places)
}

// keepsPlaceForOtherJob reports whether an agent keeps a place for another job than that of a class.
func (p *Placer) keepsPlaceForOtherJob(agentID string, cl *Class) bool {
	return slices.ContainsFunc(p.kept[agentID], func(k *keptPlace) bool { return k.Class.siblings != cl.siblings })
}

// awaitedOn returns the place that an agent keeps for the next task of a class, or nil.
func (cl *Class) awaitedOn(a *agent) *keptPlace {
	for _, k := range a.placer.kept[a.id] {
		if k.Awaited && !k.WithinJob && !k.isUsed && k.Class == cl.origin() && !a.placer.checksStop {
			return k
		}
	}
	return nil
}

// useKept records that a task has got a place on an agent. The kept one stays if the task is of another instance, or
// has only made its reservation, which has no ports.
func (cl *Class) useKept(a *agent, instance uint32, isLaunched bool) {
	k := cl.awaitedOn(a)
	if k == nil {
		return
	}
	k.isUsed = true
	if k.Instance == instance && isLaunched {
		k.Awaited, k.Occupant, k.Stopping = false, k.Class, false
	}
}

// keeperOn returns a place that keeps a class off an agent, or nil. Its own job's places count only for another stop,
// and against the tasks of its other deploys.
func (cl *Class) keeperOn(a *agent) (keeper *keptPlace) {
	p := a.placer
	hasPlace := cl.awaitedOn(a) != nil // but production may have counted on it too
	if len(p.kept[a.id]) == 0 || hasPlace && cl.Production {
		return nil
	}
	awaitsClass := func(k *keptPlace) bool { return k.Awaited && k.Class == cl.origin() }
	isAwaited := slices.ContainsFunc(p.kept[a.id], awaitsClass)
	var sum Charge
	clashes := false
	for _, place := range p.kept[a.id] {
		k, isOwn := place.Kept, place.Class.siblings == cl.siblings
		isForOtherDeploy := !isAwaited && cl.binding == nil
		bindsOwnJob := k.Awaited && (p.checksStop || isForOtherDeploy)
		applies := !k.WithinJob
		if isOwn {
			applies = bindsOwnJob
			k.Rollback = nil
		}
		isOutranked := (cl.Production || hasPlace) && !k.Class.Production
		if !applies || isOutranked {
			continue
		}
		if k.Stopping && !p.checksStop {
			k.Occupant = nil
		}
		keeper, sum = place, sum.Plus(k.need())
		blocksReplacement := k.Awaited && cl.clashesWith(k.Class, a)
		blocksRollback := k.Rollback != nil && cl.clashesWith(k.Rollback, a)
		clashes = clashes || blocksReplacement || blocksRollback
	}
	free := a.available()
	if a.total != (Amounts{}) && !p.checksStop {
		free = free.Min(a.unused()) // an occupant may have failed
	}
	free = cl.usable(a, free)
	if keeper == nil ||
		!clashes && free.Above(sum.Amounts).covers(cl.need) && max(cl.portsOn(a)-int(sum.Ports), 0) >= cl.ports {
		return nil
	}
	for _, place := range p.kept[a.id] {
		place.hasRefused = place.hasRefused || !p.checksStop
	}
	return keeper
}

// clashesWith reports whether a new task of a class would keep another class off its agent, whatever is free.
func (cl *Class) clashesWith(other *Class, a *agent) bool {
	isOutranked := other.Production && !cl.Production
	ownsPorts := cl.binding != nil && (!isOutranked || cl.binding.IsOneOff)
	takesPort := !ownsPorts && cl.sharesPortWith(other)
	return takesPort || cl.isApartFrom(other, a, a)
}

// countAwaited adds n to the limits' counts of the tasks that a job's places wait for.
func (p *Placer) countAwaited(cl *Class, n int) {
	if len(cl.limits) == 0 {
		return
	}
	p.Visits += len(cl.siblings.kept) / residentsPerVisit
	for _, k := range cl.siblings.kept {
		if a := p.agents[k.Agent]; a != nil && k.Awaited && k.Occupant == nil {
			cl.siblings.count(&record.Task{Host: a.host}, n)
		}
	}
}
