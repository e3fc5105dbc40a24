package guarantees

import (
	"slices"
	"strings"
	"time"
)

// Nothing that serves stops until clients can reach its successor.

const defaultDrain = 15 * time.Second

// requiredAfterScale returns how many instances have to serve before a surplus task that serves stops.
func (w *world) requiredAfterScale() int {
	if w.job.Paused || w.service.isPerAgent {
		return 0
	}
	if w.phase.isBlueGreen && w.availability == 0 { // by default, a set needs all of its instances
		return w.size()
	}
	return min(max(w.minAvailable(), 1), w.size())
}

// standsIn reports whether a surplus task has a reason to keep running.
func (w *world) standsIn(t *task) bool {
	if w.wants(t.Instance) || !t.hasServed {
		return false
	}
	others := w.instancesWith(func(o *task) bool { return o != t && o.isAvailable() })
	surplus := count(w.tasks, func(o *task) bool { return o != t && o.isAvailable() && !w.job.HasInstance(o.Instance) })
	wanted := w.instancesWith(func(o *task) bool { return o.isAvailable() && w.job.HasInstance(o.Instance) })
	if !t.serves {
		return others == 0 && w.requiredAfterScale() > 0
	}
	return wanted+surplus < w.requiredAfterScale()
}

// checkScaleDown checks a surplus task that this step stops.
func (w *world) checkScaleDown(t *task) {
	if w.wants(t.Instance) || !t.wasServing || !t.process.passesCheck() || t.isCutOff() {
		return
	}
	if isForced := t.isKilled || t.agent.isTaken || w.isOverdue(t.agent); isForced {
		return
	}
	needsRoom := func(o *task) bool { return o.isActive() && !o.hasProcess() && w.wants(o.Instance) }
	mayYield := !w.service.hasVolumes && slices.ContainsFunc(w.tasks, needsRoom) && w.requiredAfterScale() > 0
	isSwitchedAway := w.phase.isBlueGreen && w.job.Stable != t.Deploy
	remains := func(o *task) bool { return o.serves || o.wasServing && w.isStoppedFirst(o) } // checkStop judges that
	if count(w.tasks, remains) < w.requiredAfterScale() && !mayYield && !isSwitchedAway {
		w.fail(violation{2, "a scale-down stops a serving task although too few instances serve"})
	}
}

// protectsOnlyInstance reports whether a deploy has to wait for room.
func (w *world) protectsOnlyInstance() bool {
	forbidsOverlap := func(d *deploy) bool { return w.forbidsOverlap(d.version) }
	hasChosen := w.unavailableLimit != nil || slices.ContainsFunc(w.deploys, forbidsOverlap) || w.service.isPerAgent
	return w.size() == 1 && !hasChosen && isDeploying(w) && !w.latest().isRollback()
}

// checkOnlyInstance checks a task that this step stops first.
func (w *world) checkOnlyInstance(t *task) {
	isHealthy := t.wasServing && t.process.passesCheck() && !t.isCutOff()
	couldOverlap := count(w.agents, (*agent).isUsable) > 1
	if w.protectsOnlyInstance() && isHealthy && couldOverlap && t.isStoppedFor(w.latest()) {
		w.fail(violation{4, "a deploy stops the only instance of a service"})
	}
}

func (w *world) isInDefaultDrain(t *task) bool {
	return w.drainTime == 0 && t.wasReadyAtStop && t.hasProcess() && w.since(t.leftAt) <= defaultDrain
}

// checkDefaultDrain checks a process that is told to stop.
func (w *world) checkDefaultDrain(t *task) {
	isForced := t.isKilled || w.job.Paused || t.agent.isTaken || w.isOverdue(t.agent)
	isAwaited := !w.isServed(t.Instance) || w.stopsFirst() || w.neverReplaces() || w.service.isPerAgent
	isAwaited = isAwaited || strings.Contains(t.GetStopReason(), "does not fit while this one runs")
	isEarly := w.drainTime == 0 && t.wasReadyAtStop && w.since(t.leftAt) < defaultDrain
	if isEarly && t.wasReplaced && !isForced && !isAwaited {
		w.fail(violation{2, "a replaced task is stopped before clients can notice"})
	}
}
