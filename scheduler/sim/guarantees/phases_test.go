package guarantees

import (
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	noRollout   = record.RolloutPhase_ROLLOUT_PHASE_UNSPECIFIED
	migrating   = record.RolloutPhase_ROLLOUT_PHASE_BEFORE
	moving      = record.RolloutPhase_ROLLOUT_PHASE_MOVING
	baking      = record.RolloutPhase_ROLLOUT_PHASE_BAKING
	atGate      = record.RolloutPhase_ROLLOUT_PHASE_GATE
	atPromotion = record.RolloutPhase_ROLLOUT_PHASE_PROMOTION
	keeping     = record.RolloutPhase_ROLLOUT_PHASE_KEEPING
	returning   = record.RolloutPhase_ROLLOUT_PHASE_RETURNING
)

// phase is a state of a deploy that lasts until it is released.
type phase struct {
	name        string
	shows       record.RolloutPhase // in the API, once it is reached
	isBlueGreen bool
	set         func(setting) // may be nil

	// These describe the second version.
	update       fields
	hasMigration bool
	isTooLarge   bool

	script []func(*world) // the service comes to rest after each entry
}

var phases = []*phase{
	{name: "steady", shows: noRollout},
	{name: "degraded", shows: noRollout, script: script(stickLastInstance)},
	{name: "short", shows: noRollout, script: script(takeLastAgent)},
	{name: "crash-loop", shows: noRollout, script: script(crashLoopLastInstance)},
	{name: "draining", shows: noRollout, script: script(drainAllButFirst)},
	{name: "disconnected", shows: noRollout, set: pingSlowly, script: script(loseLastAgent)},
	{name: "unreachable", shows: noRollout, set: neverReplace, script: script(loseLastAgent)},
	{name: "stopping", shows: noRollout, set: stopSlowly, script: script(deploySecond)},
	{name: "before", shows: migrating, hasMigration: true, script: script(deploySecond)},
	{name: "rolling", shows: moving, script: script(deployStuck)},
	{name: "rolling-paused", shows: moving, script: script(deployStuck, pauseDeploy, (*world).unstick)},
	{name: "pulse-missed", shows: moving, update: fields{"pulse": pulseTime.String()},
		script: script(deployStuck, missPulse, (*world).unstick)},
	{name: "canary-manual", shows: atPromotion, script: script(deploySecond),
		update: canary(fields{"manual": true, "checks": fields{"failures": stepFailures}})},
	{name: "canary-bake", shows: baking, script: script(deploySecond),
		update: canary(fields{"bake": holdTime.String(), "checks": fields{"healthy": true}})},
	{name: "canary-gate", shows: atGate, script: script(deploySecond), update: canary(fields{
		"checks": fields{"gate": fields{"url": "http://gate.example/", "interval": "30s", "deadline": "1h"}}})},
	{name: "canary-crashed", shows: noRollout, set: tolerateOne, script: script(deployWith(crashes, 0)),
		update: canary(fields{"bake": "5s", "checks": fields{"healthy": true}})},
	{name: "rollback", shows: returning, script: script(deployLastStuck, cancelIntoStuck)},
	{name: "rollback-failed", shows: noRollout, script: script(deployLastStuck, cancelIntoStuck, missDeadline)},
	{name: "redeploy", shows: moving, script: script(deploySecond, rollBackIntoStuck)},
	{name: "redeploy-stopped", shows: noRollout, script: script(deploySecond, rollBackIntoStuck, missDeadline)},
	{name: "failure-paused", shows: moving, update: fields{"on_failure": "pause"}, script: script(deployCrashing)},
	{name: "failure-stopped", shows: noRollout, update: fields{"on_failure": "stop"}, script: script(deployCrashing)},
	{name: "failure-tolerated", shows: noRollout, set: tolerateOne, script: script(deployCrashing)},
	{name: "too-large", shows: moving, isTooLarge: true, script: script(deploySecond)},
	{name: "one-batch", shows: moving, set: useOneBatch, script: script(deployAllStuck)},
	{name: "bg-unswitched", shows: moving, isBlueGreen: true, script: script(deployStuck)},
	{name: "bg-paused", shows: moving, isBlueGreen: true, script: script(deployStuck, pauseDeploy)},
	{name: "bg-keep", shows: keeping, isBlueGreen: true, script: script(deploySecond)},
	{name: "bg-switch-back", shows: returning, isBlueGreen: true,
		script: script(deploySecond, stickOldSet, switchBack)},
}

func script(steps ...func(*world)) []func(*world) { return steps }

func canary(step fields) fields {
	var steps []fields
	for i := range canarySteps {
		steps = append(steps, maps.Clone(step))
		steps[i]["instances"] = i + 1
	}
	return fields{"strategy": "canary", "steps": steps}
}

func deploySecond(w *world) { w.deployNext(w.phase.hasMigration) }

// deployStuck leaves a rolling deploy with one instance moved, one moving, and one untouched.
func deployStuck(w *world) { deployWith(staysUnready, 1)(w) }

func deployLastStuck(w *world) { deployWith(staysUnready, initialInstances-1)(w) }

func deployAllStuck(w *world) { deployWith(staysUnready, allInstances)(w) }

func deployCrashing(w *world) { deployWith(crashes, 1)(w) }

func missDeadline(w *world) { w.idle(w.deadline) }
func missPulse(w *world)    { w.idle(pulseTime) }

func pauseDeploy(w *world) { w.attempt(core.SteerDeploy{Job: serviceKey, Action: core.SteerPause}) }

func cancelIntoStuck(w *world) {
	w.defects = append(w.defects, defect{staysUnready, firstVersion, 1})
	w.undo(core.SteerDeploy{Job: serviceKey, Action: core.SteerCancel})
}

// rollBackIntoStuck leaves the deploy of a rollback with one instance moved, one moving, and one untouched.
func rollBackIntoStuck(w *world) {
	w.defects = append(w.defects, defect{staysUnready, firstVersion, 1})
	w.undo(core.RollBack{Job: serviceKey})
}

func switchBack(w *world) { w.undo(core.RollBack{Job: serviceKey}) }

func (w *world) enterPhase() {
	w.startCluster()
	w.elect()
	w.createService()
	if w.degrade != nil {
		w.degrade(w)
		w.settle()
	}
	for _, step := range w.phase.script {
		step(w)
		w.settle()
		for w.rollout.GetPhase() == moving && slices.ContainsFunc(w.tasks, w.delaysStart) {
			w.finishStops()
			w.settle()
		}
	}
	// Variations may hold a deploy up earlier, or let it go further.
	if len(w.variations) == 0 && w.rollout.GetPhase() != w.phase.shows {
		w.fail(violation{0, "the phase is not reached"})
	}
}

func (w *world) createService() {
	w.file = jobFile{instances: initialInstances, draft: w.draft}
	if w.service.isAutoscaled {
		w.file.instances-- // so that it can scale down
	}
	w.deployNext(false)
	if w.draft != final {
		w.run(quietTime)
		w.file.draft = final
		w.deployFile()
	}
	if w.service.isAutoscaled {
		w.scaleTo(initialInstances)
	}
	w.settle()
	w.baseline = len(w.deploys)
}
