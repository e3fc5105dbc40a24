package placement

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// isBrokenFor reports whether an agent is suspect, or has failed a task's instance through a fault of the machine.
func (a *agent) isBrokenFor(rec *record.Task) bool {
	blamesMachines := rec.FollowsLoss && !rec.Retry.GetNeedsCache()
	return a.isSuspect || blamesMachines && slices.Contains(rec.Retry.GetFailedOn(), a.id)
}

// FitsOnlyOnBroken reports whether only broken agents have room for a pending task, while the task that it replaces
// holds a place on a working one.
func (p *Placer) FitsOnlyOnBroken(t, old Task) (fitsOnBroken bool) {
	cl, rec := t.Class(), t.Record()
	own := p.agents[old.Record().Agent]
	if own == nil || own.isBrokenFor(rec) || cl.isBarredFrom(own) || cl.setAsideRejects(own) != fits {
		return false
	}
	if !own.in(cl.role).unused().Plus(old.Class().need).covers(cl.need) {
		return false
	}
	p.prepareRules(cl)
	for _, a := range p.all {
		p.Visits++
		if f, _ := cl.wouldReject(a); f != fits && cl.patienceFor(a) == 0 {
			continue
		}
		if !a.isBrokenFor(rec) {
			return false
		}
		fitsOnBroken = true
	}
	return fitsOnBroken
}

// awaitRoom reports whether a task passes over a broken agent because its job is making room for it.
func (p *Placer) awaitRoom(t Task, a *agent) bool {
	if p.ExpectsRoomUntil == nil || !a.isBrokenFor(t.Record()) {
		return false
	}
	until := p.ExpectsRoomUntil(t, a.isSuspect)
	if until <= p.now {
		return false
	}
	t.Class().blocked = false
	p.retryBy(until)
	return true
}
