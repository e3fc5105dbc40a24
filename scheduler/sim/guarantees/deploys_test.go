package guarantees

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core"
)

func deployFailingMigration(w *world) {
	w.deployNext(true)
	w.mayFail[w.file.version] = true
}

// deployCount deploys the last file again, with one more instance than the service has.
func deployCount(w *world) {
	n := max(w.size(), w.file.instances) + 1
	w.file.instances = n
	w.latest().restoresSize = false
	w.recounted = w.file.version
	w.scale = nil
	w.deployFile()
	isOver := w.latest().State == succeeded && !w.awaitsScaling() && w.job.Scaling.GetState() != failed
	if isOver && !w.runsEverywhere(w.file.version) {
		w.fail(violation{6, "a deploy that adds instances is over before they run"})
	}
}

// rollBack undoes the deploy in progress, or else returns to the first one.
func rollBack(w *world) {
	if w.rollout != nil {
		w.undo(core.RollBack{Job: serviceKey})
		return
	}
	result := w.undo(core.RollBack{Job: serviceKey, To: uint32(w.baseline)})
	other := find(w.tasks, func(t *task) bool { return t.serves && t.version != firstVersion })
	if !result.Changed && other != nil {
		w.fail(violation{6, "a rollback has nothing to change while another version serves"})
	}
}

func deployExitingUnchecked(w *world) {
	skipHealth(w)
	deployWith(exitsLate, allInstances)(w)
}

// isHeld reports whether a canary step waits for its bake, gate or promotion.
func isHeld(w *world) bool {
	phase := w.rollout.GetPhase()
	return (phase == baking || phase == atGate || phase == atPromotion) && !w.rollout.IsPaused()
}

func promote(w *world) {
	w.latest().promoted = w.rollout.Step + 1
	w.attempt(core.SteerDeploy{Job: serviceKey, Action: core.SteerPromote})
}

func closeGate(w *world) {
	w.condemn()
	w.latest().isRejected = true
}

// condemn notes that the deploy in progress has failed a check of its canary step.
func (w *world) condemn() {
	w.mayFail[w.latest().version] = true
	w.latest().mustFail = true
}

// deploySlow deploys a version whose every task takes most of the deadline to start. Old tasks take their time, too.
func deploySlow(w *world) {
	w.slow = w.file.version + 1
	w.mayFail[w.slow] = w.skipsHealth() // its tasks would serve too early, and turn unready
	w.deployNext(false)
	w.run(quietTime)
	w.idle(8 * w.deadline)
	w.slow = noVersion
	isStarting := func(t *task) bool { return t.isRunning() && !t.process.hasStarted }
	if slices.ContainsFunc(w.tasks, isStarting) {
		w.idle(w.deadline)
	}
}

func bounce(w *world) { w.attempt(core.Bounce{Job: serviceKey, Incremental: true}) }

// deployCountCrashing adds an instance that crashes, and then retries the same file.
func deployCountCrashing(w *world) {
	added := max(w.size(), w.file.instances)
	w.defects = append(w.defects, defect{crashes, w.file.version, added})
	deployCount(w)
	w.settle()
	w.run(quietTime)
	if w.instances[added].crashes[w.file.version] > fewCrashes && w.awaitsScaling() && w.tolerated == 0 {
		w.fail(violation{6, "a change of the count goes on although its instance keeps crashing"})
	}
	if isDeployed(w) {
		deployUnchanged(w)
	}
}

// isDeployed reports whether the last file is what the service runs.
func isDeployed(w *world) bool {
	d := w.latest()
	isOther := func(t *task) bool { return t.version != d.version && t.isActive() }
	return d.State == succeeded && d.version == w.file.version && w.rollout == nil && w.instancesWith(isOther) == 0
}

func deployOwners(w *world) {
	w.file.owner++
	deployUnchanged(w)
}

// deployUnchanged submits a file that replaces no task. It must wait only for instances that have never been ready, for
// unconfirmed tasks, and for surplus ones that may serve.
func deployUnchanged(w *world) {
	w.recounted = w.file.version
	sizeBefore := w.size()
	w.deployFile()
	state := w.job.Scaling.GetState()
	hasSucceeded := w.latest().State == succeeded && state != inProgress && state != failed
	if hasSucceeded && !w.runsEverywhere(w.file.version) {
		w.fail(violation{6, "a spec that replaces no task succeeds although an instance has never been ready"})
	}
	for i := range w.wanted {
		if in := w.instances[i]; in.readyOn != w.file.version || in.isResuming {
			return
		}
	}
	isInDoubt := func(t *task) bool {
		isSurplus := !w.job.HasInstance(t.Instance) && t.isLaunched()
		return isSurplus && (t.isServing() || t.isCutOff()) || t.isCutOff() && t.Ready
	}
	leavesNothing := w.size() < sizeBefore && w.instancesWith((*task).isAvailable) == 0
	if !hasSucceeded && !leavesNothing && count(w.tasks, isInDoubt) == 0 {
		w.fail(violation{6, "a spec that replaces no task waits for an instance that was already missing"})
	}
}
