package guarantees

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func (w *world) overdueReplacement(t *task) *violation {
	if t.isUnreachable() && !w.neverReplaces() && !w.isSpared(t) && w.since(time.UnixMilli(t.StateAt)) > w.replaceAfter {
		return &violation{1, "an unreachable task outlasts unreachable.replace_after"}
	}
	return nil
}

// stalledMove reports a task that a drain or restart could replace.
func (w *world) stalledMove(t *task) *violation {
	switch {
	case t.agent.isDrained && w.canMove(t):
		return &violation{3, "a drain does not move a task"}
	case t.mustRestart && (w.canMove(t) || w.canRestartInPlace(t)):
		return &violation{3, "a restart does not replace a task"}
	}
	return nil
}

func (w *world) canMove(t *task) bool {
	if w.mayWait(t.Instance) || w.awaitsRestartBatch(t) {
		return false
	}
	a := t.process.agent
	othersServing := w.instancesWith(func(o *task) bool { return o.isAvailable() && o != t })
	isUnproven := !t.hasServed && !w.service.hasVolumes
	isSpare := isUnproven || w.service.isPerAgent || othersServing >= w.minAvailable()
	if w.service.isPinned() && a.isDrained {
		isLast := !slices.ContainsFunc(w.processes, func(p *process) bool { return p.agent == a && p.task == nil })
		return isSpare && isLast && (othersServing > 0 || w.service.isPerAgent)
	}
	if w.forbidsOverlap(t.version) {
		isContested := !w.service.isPinned() && w.instancesWith((*task).isPlaced) < w.size()
		keepsItsPlace := a.isUsable() && !isContested
		isPromised := isContested && slices.ContainsFunc(w.tasks, (*task).lingers) // to that task's replacement
		return isSpare && (keepsItsPlace || w.hasSpareCapacity(t.Instance) && !isPromised)
	}
	if t.ReadyAt == 0 && !t.Proven { // nothing is lost if it stops first
		return w.hasSpareCapacity(t.Instance)
	}
	isReplacement := func(o *task) bool { return o != t && o.version == t.version && w.isTrying(o) }
	return w.hasSpareCapacity(t.Instance) && !w.hasTask(t.Instance, isReplacement)
}

// canRestartInPlace reports whether a task may stop first, and leave its place to its replacement.
func (w *world) canRestartInPlace(t *task) bool {
	isOtherPending := func(o *task) bool { return o.Host == "" && o.Instance != t.Instance }
	isContested := slices.ContainsFunc(w.tasks, isOtherPending) || slices.ContainsFunc(w.tasks, (*task).lingers)
	if isContested || !t.agent.isUsable() || !w.holdsInstance(t) || w.mayWait(t.Instance) || w.isCrashing(t) {
		return false
	}
	if !t.serves {
		return w.instancesWith(w.isWorthKeeping) == w.size()
	}
	isReplacement := func(o *task) bool { return o != t && o.Deploy >= t.Deploy && o.isPlaced() }
	hasSpare := w.instancesWith((*task).isAvailable) > w.minAvailable() && (!w.phase.isBlueGreen || w.availability > 0)
	return hasSpare && !w.hasTask(t.Instance, isReplacement)
}

// stalledRescue reports a task on a lost agent that a drain could replace.
func (w *world) stalledRescue(t *task) *violation {
	if !t.isCutOff() || !t.isActive() || !t.agent.isDrained || w.isExclusive(t) || !w.hasSpareCapacity(t.Instance) {
		return nil
	}
	if !w.wants(t.Instance) || w.hasTask(t.Instance, func(o *task) bool { return o != t }) {
		return nil
	}
	return &violation{3, "a drain does not move a task from a lost agent"}
}

// needlessReplacement reports a queued task whose predecessor no longer has to go.
func (w *world) needlessReplacement(t *task) *violation {
	stays := func(o *task) bool { return o.Deploy == t.Deploy && o.serves && !o.mayRestart && !o.agent.isDrained }
	if t.Host == "" && t.NotBefore == 0 && w.hasTask(t.Instance, stays) {
		return &violation{3, "a replacement outlasts its drain"}
	}
	return nil
}

// checkLoss checks the next state of a task that may be unreachable.
func (w *world) checkLoss(t *task, next *record.Task) {
	if !t.isUnreachable() || !t.isCutOff() || !next.State.Terminal() && !next.IsPresumedLost() {
		return
	}
	if w.neverReplaces() || w.since(time.UnixMilli(t.StateAt)) < w.replaceAfter {
		w.fail(violation{2, "an unreachable task is given up before unreachable.replace_after"})
	}
}
