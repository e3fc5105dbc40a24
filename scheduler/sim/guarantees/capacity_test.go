package guarantees

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// isFree reports whether another task of the service could start on an agent, once those that are stopping have ended.
func (w *world) isFree(a *agent) bool {
	room := 1
	if w.hasLargeAgents() {
		room = 3
	}
	return a.isUsable() && count(w.tasks, func(t *task) bool { return t.Host == a.host && t.isPlaced() }) < room
}

// isIdle is like isFree, but does not wait for the end of a long grace period.
func (w *world) isIdle(a *agent) bool { return w.isFree(a) && !w.isSlowToFree(a) }

func (w *world) isSlowToFree(a *agent) bool {
	return slices.ContainsFunc(w.tasks, func(t *task) bool { return t.agent == a && t.lingers() })
}

// hasCapacity reports whether another task of an instance could start.
func (w *world) hasCapacity(instance uint32) bool {
	if home := w.instances[instance].home; w.service.isPinned() && home != nil {
		return w.isFree(home)
	}
	return slices.ContainsFunc(w.agents, func(a *agent) bool { return w.isFree(a) && !w.isReserved(a) })
}

// hasSpareCapacity is like hasCapacity, but leaves an agent to another instance that waits for the end of its backoff,
// or of its old task.
func (w *world) hasSpareCapacity(instance uint32) bool {
	isWaiting := func(t *task) bool {
		return t.Instance != instance && (t.Host == "" && w.isCrashing(t) || w.keepsOtherAgent(t))
	}
	return w.hasCapacity(instance) && (w.service.isPinned() || count(w.agents, w.isIdle) > count(w.tasks, isWaiting))
}

// keepsOtherAgent reports whether a task was stopped first, and another agent than its own is kept for its instance.
func (w *world) keepsOtherAgent(t *task) bool {
	isElsewhere := t.GetHeldAgent() != "" && t.GetHeldAgent() != t.Agent
	return t.isLaunched() && t.isStopping() && isElsewhere && !w.hasTask(t.Instance, (*task).isActive)
}

// isReserved reports whether an agent belongs to an instance that cannot move.
func (w *world) isReserved(a *agent) bool {
	for i := range w.wanted {
		if w.service.isPinned() && w.instances[i].home == a {
			return true
		}
	}
	return false
}

// minAvailable returns how many instances must keep serving.
func (w *world) minAvailable() int {
	if w.availability > 0 {
		return w.availability
	}
	return w.size() - w.maxUnavailable()
}

// isStarved reports whether no agent has had room for an instance since the latest deploy began.
func (w *world) isStarved(instance uint32) bool {
	isRunning := func(t *task) bool { return t.hasProcess() && !t.wasStopping }
	return !w.latest().hadRoom[instance] && !w.hasTask(instance, isRunning)
}

// isOptional reports whether an instance is above autoscale.min.
func (w *world) isOptional(instance uint32) bool {
	return w.service.isAutoscaled && int(instance) >= *must(api.ParseSpec(w.latest().Spec)).Autoscale.Min
}

func (w *world) starvedInstances() (n int) {
	if w.rollout == nil {
		return 0
	}
	for i := range w.wanted {
		if w.isStarved(i) {
			n++
		}
	}
	return n
}

// agentsToDeploy returns how many agents a deploy of n instances needs.
func (w *world) agentsToDeploy(n int) int {
	switch {
	case w.service.isPerAgent:
		return n
	case w.phase.isBlueGreen:
		return 2*n + count(w.tasks, w.isReplacement)
	case w.maxUnavailable() == 0, w.minAvailable() >= w.size(), w.hasOnlyCrashed(w.target()) && !w.stopsFirst(),
		w.protectsOnlyInstance():
		return n + 1 + count(w.tasks, w.isReplacement)
	}
	return n
}

// isReplacement reports whether a task takes an agent as the replacement of another of its deploy.
func (w *world) isReplacement(t *task) bool {
	isEarlier := func(o *task) bool { return o.Deploy == t.Deploy && o.Attempt < t.Attempt && o.isPlaced() }
	return t.isPlaced() && w.hasTask(t.Instance, isEarlier)
}

func (w *world) hasOnlyCrashed(v version) bool {
	isReady := func(t *task) bool { return t.version == v && t.Ready }
	if v == w.lastSuccessful() || slices.ContainsFunc(w.tasks, isReady) {
		return false
	}
	return slices.ContainsFunc(w.instances[:], func(in instance) bool { return in.crashes[v] > 0 })
}

// deployFits reports whether the cluster has the capacity to finish a deploy or rollback.
func (w *world) deployFits() bool {
	for i := range w.wanted {
		if home := w.instances[i].home; w.service.isPinned() && home != nil && !home.isUsable() {
			return false
		}
	}
	usable := count(w.agents, (*agent).isUsable)
	mustServe := max(w.availability, min(w.toleratedInstances(), 1))
	lacksOverlap := w.stopsFirst() || usable <= w.size()
	canSpareNone := lacksOverlap && mustServe >= w.size()-w.toleratedInstances()
	if usable == 0 || canSpareNone {
		return false
	}
	if usable >= w.agentsToDeploy(w.size()) {
		return true
	}
	isDraining := slices.ContainsFunc(w.agents, func(a *agent) bool { return a.isDrained })
	awaited := w.size()
	for i := range w.wanted {
		hadPlace := w.latest().hadPlace[i] || w.instances[i].madeWayFor != noVersion
		if w.isStarved(i) && w.isOptional(i) && !hadPlace && !w.hasTask(i, (*task).isCutOff) {
			awaited--
		}
	}
	return !isDraining && usable >= w.agentsToDeploy(awaited)
}

// blockedAgents counts the instances of a per-agent service whose agents cannot take a task.
func (w *world) blockedAgents() int {
	return count(w.agents, func(a *agent) bool { return w.service.isPerAgent && w.isReserved(a) && !a.isUsable() })
}
