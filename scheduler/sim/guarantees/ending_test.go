package guarantees

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// finish removes every obstacle, and checks that the service ends up complete, on one version.
func (w *world) finish() {
	w.tracef("THE ENDING")
	w.isQuiet = true
	w.finishStops()
	w.deliver()
	w.cure(killsAgent)
	w.ensureSpareInstance()
	w.repairCluster()
	w.release()
	if w.needsFix() {
		w.deployNext(false)
		w.repairCluster()
	}
	w.settle()
	if hasOverride(w) {
		awaitExpiry(w)
		w.settle()
	}
	w.passHolds()
	if d := w.latest(); d.State == failed && (d.keepsData || d.isUndone) || d.isStoppedRollback() { // the user has to act
		w.cure(crashes) // the version that it returns to may have succeeded without its defective instance
		w.request(core.RollBack{Job: serviceKey})
		w.settle()
		w.passHolds()
	}
	if w.tolerated > 0 && w.rollout == nil && slices.ContainsFunc(slices.Collect(w.wanted), w.isLeftBehind) {
		w.deployNext(false)
		w.settle()
		w.passHolds()
	}
	if w.rollout != nil { // a rollback may have restored a lower count
		w.ensureSpareInstance()
	}
	w.repairCluster() // a deploy may have grown the service after its update.before
	w.await(w.unfinished)
	if !w.skipsUntil.IsZero() {
		w.checkReadinessApplies()
	}
	w.traceState()
}

// ensureSpareInstance scales a service up if it has to stop tasks first, and its availability allows that for none.
func (w *world) ensureSpareInstance() {
	size := w.size()
	if w.scale != nil {
		size = w.scale.from
	}
	if hasCount(w) && w.stopsFirst() && size <= w.availability {
		w.scaleTo(initialInstances)
	}
}

// repairCluster returns all agents to the service, and adds those that it lacks for a deploy.
func (w *world) repairCluster() {
	needed := w.agentsToDeploy(max(w.size(), w.file.instances))
	needsRepair := func(a *agent) bool { return !a.isUsable() || a.isHeld() }
	if len(w.agents) >= needed && !slices.ContainsFunc(w.agents, needsRepair) {
		return
	}
	for _, a := range w.agents {
		if needsRepair(a) {
			a.repairedAt = w.now
		}
		if a.isTaken {
			w.request(core.RemoveJob{Job: preemptorKey(a)})
			a.isTaken = false
		}
		if a.isLost {
			w.powerOn(a)
		}
	}
	w.endDrains()
	for len(w.agents) < needed {
		w.addAgent()
	}
	w.run(quietTime / 2) // agents recover before they register
	w.listAgents()
	w.settle()
}

func (w *world) release() {
	w.isReleased = true
	w.unstick()
	for _, p := range slices.Clone(w.processes) {
		if p.isMigration {
			p.migrate()
		}
	}
	w.pulse()
	if w.rollout.IsPaused() && !w.needsFix() {
		w.steer(core.SteerResume)
	}
}

func (w *world) pulse() {
	if w.phase.update["pulse"] != nil && isDeploying(w) && w.latest().version == secondVersion {
		w.submit(core.SteerDeploy{Job: serviceKey, Action: core.SteerPulse})
	}
}

// needsFix reports whether only another deploy can bring all instances to a healthy version.
func (w *world) needsFix() bool {
	return !w.isHealthy(w.target()) || w.latest().State == failed || w.latest().isStoppedRollback()
}

// passHolds promotes a canary, or waits for the end of a bake or of the old set.
func (w *world) passHolds() {
	for range canarySteps {
		if phase := w.rollout.GetPhase(); phase == atPromotion {
			promote(w)
			w.settle()
		} else if phase == baking || phase == keeping {
			w.idle(holdTime)
			w.settle()
		}
	}
}

func (w *world) unfinished() *violation {
	if v := w.stall(); v != nil {
		return v
	}
	isFinal := func(t *task) bool { return t.serves && t.version == w.lastSuccessful() }
	switch {
	case w.rollout != nil || !w.latest().State.Terminal():
		return &violation{4, "in the end, a deploy is unfinished"}
	case w.awaitsScaling():
		return &violation{6, "in the end, a change of the count has no verdict"}
	case w.service.isPerAgent && w.size() != len(w.agents):
		return &violation{1, "in the end, an agent has no instance"}
	case w.instancesWith(isFinal) != w.size():
		return &violation{6, "in the end, an instance does not serve the last successful version"}
	case len(w.processes) != w.size(), count(w.tasks, (*task).isActive)+len(w.presumedLost) != w.size():
		return &violation{5, "in the end, there are more tasks than instances"}
	}
	return nil
}

func (w *world) checkReadinessApplies() {
	failReadinessOfVersion(w, oldTask(w))
	w.run(time.Second)
	if firstEndpoint(w) != nil {
		w.fail(violation{7, "skip-health outlasts its time"})
	}
}
