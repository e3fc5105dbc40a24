package core

import (
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The tasks of instances that a service no longer has are surplus. Some stand in for remaining instances that do not
// serve.

// addSurplus adds a slot that should have no task.
func (sv *services) addSurplus(j *job, p *phase, instance uint32) {
	snap, s := &sv.snapshot, j.slot(instance)
	phase := j.summaryOf(instance).phase
	if phase == slotEmpty || phase == slotStopping {
		return
	}
	if j.rec.Paused {
		sv.hastenAll(j, s)
	}
	if phase == slotDraining {
		snap.Omitted.IsFreeing = snap.Omitted.IsFreeing || sv.isDraining(s.live[0]) && !sv.isAway(s.live[0])
		return
	}
	isSurplus := func(t *task) bool { return !j.outlastsInstance(t) && !(p.keepsWithheld && t.isWithheld()) }
	t := s.find(isSurplus)
	if t == nil {
		return
	}
	isEstablished := func(t *task) bool { return isSurplus(t) && t.isEstablished() }
	if old := s.find(isEstablished); snap.Required == 0 && old != nil {
		sv.countRemaining(j, p.instances, old)
	}
	if snap.takePaced() {
		sv.addInstance(reconcile.Instance{Number: instance}, s, isSurplus)
	}
}

func (sv *services) hastenAll(j *job, s *slot) {
	for _, t := range s.live {
		if sv.isDraining(t) && sv.takeInstanceChange(j) {
			sv.tasks.hasten(t)
		}
	}
}

// countRemaining notes how many of n wanted instances serve, and how many have to before a surplus task stops. The
// instances of a per-agent service cannot stand in for each other.
func (sv *services) countRemaining(j *job, n int, surplus *task) {
	if n == 0 || j.isPerAgent() {
		return
	}
	snap := &sv.snapshot
	snap.Required = min(max(j.target().class.spec.Keeps(n), 1), n)
	for position := 0; sv.mesos.subscribed && position < n && snap.Serving < snap.Required; position++ {
		if sv.isAvailable(j, j.rec.InstanceAt(position)) {
			snap.Serving++
		}
	}
	if snap.Serving > 0 && sv.awaitFreshList(surplus) {
		sv.touchAt(j, sv.now+listPoll)
		snap.awaitsList = snap.Serving == snap.Required
		snap.Serving = 0
	}
	snap.paced += snap.Required - snap.Serving // those that stay need no pace
}

// noteStandIn says why a surplus task keeps running, and how to end that.
func (sv *services) noteStandIn(t *task) {
	j := t.job
	if len(sv.absent) > 0 || !sv.mesos.subscribed {
		sv.touchAt(j, sv.now+capacityWait) // nothing touches the job when an agent or the master returns
	}
	if j.wait == nil && !sv.snapshot.awaitsList {
		j.wait = &record.Wait{Kind: waitStandIn, Instance: t.rec.Instance, Detail: t.rec.Id}
	}
}
