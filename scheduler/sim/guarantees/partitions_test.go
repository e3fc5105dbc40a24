package guarantees

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// partitionGuarantee is that an unreachable task is not taken for dead.
const partitionGuarantee = 11

// returnWait is how long replacements wait for the next agent at the end of a mass outage.
const returnWait = 90 * time.Second

// tell passes something from a process to its agent, as soon as that has a master.
func (a *agent) tell(message func()) {
	if a.isPartitioned {
		a.heldBack = append(a.heldBack, message)
	} else if !a.isLost {
		message()
	}
}

func (w *world) disconnect(a *agent) {
	a.isLost, a.isPartitioned = true, true
	w.mesos.StopAgent(w.now, a.host)
	for _, p := range w.processes {
		if p.agent != a {
			continue
		}
		a.heldBack = append(a.heldBack, p.subscribe)
		if p.isMigration {
			w.mayFail[p.version] = true
		}
		if p.task != nil {
			w.observeLoss(p.task)
		}
	}
}

func (w *world) reconnect(a *agent) {
	if !a.isPartitioned { // a task has taken it down meanwhile
		return
	}
	w.tracef("%s returns", a.host)
	a.isLost, a.isPartitioned, a.repairedAt = false, false, w.now
	w.mesos.StartAgent(w.now, a.host, maps.Clone(a.records))
	for _, message := range a.heldBack {
		message()
	}
	a.heldBack = nil
	for _, p := range slices.Clone(w.processes) {
		if p.agent == a && p.lingers { // the checks do not know the capacity that a stray takes
			p.finishStop()
		}
	}
	w.run(3 * startTime) // enough for a replacement to become ready there
	w.listAgents()
}

// partition cuts an agent off until the replacements of its tasks have just begun.
func partition(w *world, t *task) {
	a := t.agent
	w.disconnect(a)
	w.listAgents()
	w.run(w.pingTimeout + min(w.replaceAfter, usualDeadline/2) + startTime/2)
	w.reconnect(a)
}

// cutOffMaster separates the master from all agents for longer than a deadline. They return one by one.
func cutOffMaster(w *world, _ *task) {
	agents := slices.DeleteFunc(slices.Clone(w.agents), func(a *agent) bool { return a.isLost })
	isMassOutage := count(agents, func(a *agent) bool { return !a.isHeld() }) > 1
	for _, a := range agents {
		w.disconnect(a)
	}
	w.listAgents()
	w.run(2 * w.pingTimeout)
	endpoints := slices.DeleteFunc(slices.Concat(w.tasks, w.presumedLost), func(t *task) bool {
		return !isMassOutage || !t.servedUntilCutOff || !t.agent.isPartitioned
	})
	w.checkEndpointsStay(endpoints)
	w.elect()
	w.run(w.deadline + time.Minute)
	w.checkEndpointsStay(endpoints)
	for _, a := range agents {
		w.reconnect(a)
	}
	for _, t := range endpoints {
		if t.State == record.TaskState_TASK_STATE_LOST && w.isStillOwed(t) {
			w.fail(violation{partitionGuarantee, "a task that has served is given up while the master is cut off"})
		}
	}
	w.run(returnWait)
}

// isStillOwed reports whether nothing but the outage could have taken a task out of the endpoints.
func (w *world) isStillOwed(t *task) bool {
	return !t.isStopping() && w.wants(t.Instance) && !w.routeOf(t).IsWithheld &&
		(!t.process.hasEnded || t.process.isStopping)
}

func (w *world) checkEndpointsStay(tasks []*task) {
	for _, t := range tasks {
		if w.isStillOwed(t) && !w.routeOf(t).IsEndpoint {
			w.fail(violation{partitionGuarantee, "an endpoint is dropped while the master is cut off"})
		}
	}
}

// observePresumedLost moves a task out of the live ones and back. It reports whether the record needs no other check.
func (w *world) observePresumedLost(rec *record.Task) bool {
	hasID := func(t *task) bool { return t.Id == rec.Id }
	if t := w.task(rec.Id); t != nil {
		if !t.isUnreachable() {
			t.servedUntilCutOff = t.serves && rec.State == record.TaskState_TASK_STATE_UNREACHABLE
		}
		if rec.IsPresumedLost() {
			w.presumeLost(t, rec)
		}
		return rec.IsPresumedLost()
	}
	t := find(w.presumedLost, hasID)
	if t == nil {
		return false
	}
	t.Task = rec
	if !rec.IsPresumedLost() {
		w.presumedLost = slices.DeleteFunc(w.presumedLost, hasID)
	}
	if rec.IsPresumedLost() || rec.State.Terminal() {
		return true
	}
	w.tasks = append(w.tasks, t)
	slices.SortFunc(w.tasks, func(a, b *task) int {
		return cmp.Or(cmp.Compare(a.Instance, b.Instance), cmp.Compare(a.Attempt, b.Attempt))
	})
	for _, other := range w.tasks {
		other.isNeedless = other.isNeedless || other != t && other.Instance == t.Instance && other.version == t.version
	}
	return false
}

// presumeLost lets the other checks see the end of a task, since it must hold up nothing from now on.
func (w *world) presumeLost(t *task, rec *record.Task) {
	w.tracef("  %s is presumed lost", t.Id)
	w.checkLoss(t, rec)
	if w.service.isPinned() || w.forbidsOverlap(t.version) {
		w.fail(violation{2, "a task that allows no overlap may return beside its replacement"})
	}
	ended := *t
	ended.Task = rec.Copy()
	ended.State = record.TaskState_TASK_STATE_LOST
	w.tasks[slices.Index(w.tasks, t)] = &ended
	t.Task, t.serves, t.wasServing = rec, false, false
	w.presumedLost = append(w.presumedLost, t)
	w.changedAt = w.now
}

func (w *world) checkPresumedLost() {
	for _, t := range w.presumedLost {
		isReplacement := func(other *task) bool {
			isOtherSet := w.phase.isBlueGreen && other.Deploy != t.Deploy
			return other.serves && other.version == t.version && !isOtherSet
		}
		if !w.wants(t.Instance) || w.hasTask(t.Instance, isReplacement) {
			w.fail(violation{partitionGuarantee, "an unreachable task outlasts its instance or its replacement"})
		}
	}
}

// isSpared reports whether giving up an unreachable task could cost an endpoint, and gain nothing.
func (w *world) isSpared(t *task) bool {
	return t.servedUntilCutOff && (w.isExclusive(t) || t.agent.isHeld()) && w.mayBeMassOutage()
}

func (w *world) hasJustReturned(a *agent) bool { return w.since(a.repairedAt) <= returnWait+quietTime }

func (w *world) mayBeMassOutage() bool {
	isAway := func(a *agent) bool { return a.isLost || w.hasJustReturned(a) }
	return 2*count(w.agents, isAway) >= len(w.agents)
}

// awaitsReturn reports whether the replacement of an instance's task waits, since agents return from a mass outage.
func (w *world) awaitsReturn(instance uint32) bool {
	mayReturn := func(t *task) bool { return t.Instance == instance }
	return slices.ContainsFunc(w.presumedLost, mayReturn) && w.mayBeMassOutage() &&
		slices.ContainsFunc(w.agents, w.hasJustReturned)
}
