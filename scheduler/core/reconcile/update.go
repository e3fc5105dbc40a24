package reconcile

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/disruption"
)

// update takes the next step from an instance's current version to its next one.
func (r *reconciler) update(in *instance) {
	if in.Current == None {
		r.ensureTask(in, in.Next)
		return
	}
	old := in.incumbent()
	if old == nil || old.isNew { // it is about to restart
		return
	}
	switch next := in.newest(in.Next); {
	case next != nil:
		r.freeCapacity(in, old, next)
	case r.stopsFirst(in), r.isExpendable(in, old):
		r.stopForUpdate(in, old, Update)
	case r.budget.surging >= r.service.Limits.Surge:
		r.wait(old, Update, ForSurge)
	case r.awaitsTermination(in, in.Next):
		r.wait(old, Update, ForTermination)
	default:
		r.budget.surging++
		r.wait(old, Update, ForReplacement)
		r.start(in, in.Next)
	}
}

// freeCapacity stops the old task of an instance if the next one cannot start while it runs.
func (r *reconciler) freeCapacity(in *instance, old, next *Task) {
	switch {
	case next.State != Pending || r.budget.isFreeing || !r.placement.NeedsCapacity(next.ID, old.ID):
		r.wait(old, Update, ForReplacement)
	case r.stopsFirst(in):
		r.stopForUpdate(in, old, Update)
	case r.isProtected(in, old):
		r.awaitRoom(in, old)
	default:
		r.stopForUpdate(in, old, UpdateNeedsCapacity)
	}
}

// isProtected reports whether the service would be down without a task, and its job has not accepted that.
func (r *reconciler) isProtected(in *instance, old *Task) bool {
	serves := old.State == Ready && !old.IsDisconnected
	return r.service.ProtectsOnlyInstance && serves && r.placement.CanOverlap(old.ID, in.Next)
}

// awaitRoom keeps a protected task. If the next version fits nowhere, its pending task says so.
func (r *reconciler) awaitRoom(in *instance, old *Task) {
	if r.canRunNext(in, old) {
		r.wait(old, Update, ForRoom)
	} else {
		r.wait(old, Update, ForReplacement)
	}
}

// stopForUpdate gives up the current version of an instance before the next one is ready, if that is allowed.
func (r *reconciler) stopForUpdate(in *instance, old *Task, cause Cause) {
	isUnreachable := func(t Task) bool { return t.State == Unreachable }
	awaitsAgent := isUnreachable(*old) || r.stopsFirst(in) && slices.ContainsFunc(in.Tasks, isUnreachable)
	// A deploy may skip an agent that is away, whose task then has to be updated when it returns.
	if awaitsAgent && !(r.service.PerAgent && r.canRunNext(in, old)) {
		r.wait(old, Update, ForAgent)
		return
	}
	isWorthKeeping := !r.isExpendable(in, old) && old.State != Unreachable
	if isWorthKeeping && old.State == Pending { // placement can check the stop only once it is launched
		r.wait(old, Update, ForVerdict)
		return
	}
	if isWorthKeeping && !r.disrupt(in, old, cause) {
		return
	}
	r.leaveCurrent(in, cause)
}

// leaveCurrent stops all tasks of an instance's current version, and starts the next.
func (r *reconciler) leaveCurrent(in *instance, cause Cause) {
	for t := in.newest(in.Current); t != nil; t = in.newest(in.Current) {
		r.stop(in, t, Stop{Cause: cause, Successor: in.Next})
	}
	in.Current = None
	r.ensureTask(in, in.Next)
}

// isExpendable reports whether an old task is less likely to serve than one of the next version.
func (r *reconciler) isExpendable(in *instance, old *Task) bool {
	return old.IsBroken && !old.isEstablished() && r.canRunNext(in, old)
}

func (r *reconciler) canRunNext(in *instance, old *Task) bool {
	if r.nextFits == nil {
		r.nextFits = new(r.placement.CanRun(old.ID, in.Next))
	}
	return *r.nextFits
}

// repair updates broken instances ahead of their turn, if nothing else can give the budget back.
func (r *reconciler) repair(instances []instance) {
	isUpdating := func(in instance) bool { return in.Turn == Now && in.counted == disruption.Down && !in.IsGivenUp }
	mayRecover := r.service.Omitted.Updating > 0 || slices.ContainsFunc(instances, isUpdating)
	limit := r.service.Limits.UpdateUnavailable
	if mayRecover || limit <= 0 {
		return
	}
	needed := r.budget.Below(disruption.Available) - limit + 1
	// Instances that have no task yet go first: they give up nothing.
	for _, isNew := range []bool{true, false} {
		for i := 0; i < len(instances) && needed > 0; i++ {
			in := &instances[i]
			awaitsSurge := in.Turn == Now && in.Current != None && in.newest(in.Next) == nil && !r.stopsFirst(in)
			isWaiting := in.Turn == Later || awaitsSurge
			isCandidate := isWaiting && in.isOutdated() && !in.IsExempt
			if isCandidate && (in.Current == None) == isNew && r.advance(in, instances) {
				needed--
			}
		}
	}
}

// advance lets an instance that is new or broken go ahead of its turn, and reports whether it did.
func (r *reconciler) advance(in *instance, instances []instance) bool {
	old := in.incumbent()
	switch {
	case in.Current != None && (old == nil || !old.IsBroken):
		return false
	case r.service.IsCanary && in.Turn == Later:
		return r.swapTurn(in, instances)
	case in.Current == None:
		r.ensureTask(in, in.Next)
	case !in.newest(in.Current).isNew: // a task that this call has started can be stopped only by the next
		r.stopForUpdate(in, old, Update)
	}
	return in.Current == None
}

// swapTurn gives a broken instance the turn of a healthier one that the update has not touched, if there is one.
func (r *reconciler) swapTurn(broken *instance, instances []instance) bool {
	for i := len(instances) - 1; i >= 0; i-- {
		member := &instances[i]
		next := member.newest(member.Next)
		isUntouched := member.isOutdated() && member.Current != None && (next == nil || next.State == Pending)
		if member.Turn == Now && isUntouched && member.counted > broken.counted {
			member.Turn = Paused
			r.emit(Swap{Broken: broken.Number, Member: member.Number})
			return true
		}
	}
	return false
}
