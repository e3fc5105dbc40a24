package guarantees

import (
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
	isOneBatch  bool // batch: 100%, with the lowest possible max_unavailable

	// These describe the second version.
	update       fields
	hasMigration bool
	isTooLarge   bool

	script []func(*world) // the service comes to rest after each entry
}

var phases = []*phase{
	{name: "steady", shows: noRollout},
	{name: "degraded", shows: noRollout, script: script(stickLastInstance)},
	{name: "before", shows: migrating, hasMigration: true, script: script(deploySecond)},
	{name: "rolling", shows: moving, script: script(deployStuck)},
	{name: "rolling-paused", shows: moving, script: script(deployStuck, pauseDeploy, (*world).unstick)},
	{name: "canary-manual", shows: atPromotion, update: canary(fields{"manual": true}), script: script(deploySecond)},
	{name: "canary-bake", shows: baking, script: script(deploySecond),
		update: canary(fields{"bake": holdTime.String(), "checks": fields{"healthy": true}})},
	{name: "canary-gate", shows: atGate, script: script(deploySecond), update: canary(fields{
		"checks": fields{"gate": fields{"url": "http://gate.example/", "interval": "30s", "deadline": "1h"}}})},
	{name: "rollback", shows: returning, script: script(deployLastStuck, cancelIntoStuck)},
	{name: "failure-paused", shows: moving, update: fields{"on_failure": "pause"}, script: script(deployCrashing)},
	{name: "failure-stopped", shows: noRollout, update: fields{"on_failure": "stop"}, script: script(deployCrashing)},
	{name: "too-large", shows: moving, isTooLarge: true, script: script(deploySecond)},
	{name: "one-batch", shows: moving, isOneBatch: true, script: script(deployAllStuck)},
	{name: "bg-unswitched", shows: moving, isBlueGreen: true, script: script(deployStuck)},
	{name: "bg-paused", shows: moving, isBlueGreen: true, script: script(deployStuck, pauseDeploy)},
	{name: "bg-keep", shows: keeping, isBlueGreen: true, script: script(deploySecond)},
	{name: "bg-switch-back", shows: returning, isBlueGreen: true,
		script: script(deploySecond, stickOldSet, switchBack)},
}

func script(steps ...func(*world)) []func(*world) { return steps }

func canary(step fields) fields {
	step["instances"] = 1
	return fields{"strategy": "canary", "steps": []fields{step}}
}

// defect selects the tasks of a version that misbehave. The zero value selects none.
type defect struct {
	version  version
	instance int
}

const allInstances = -1

func (d defect) affects(t *task) bool {
	return d.version == t.version && (d.instance == allInstances || d.instance == int(t.Instance))
}

func deploySecond(w *world) { w.deployNext(w.phase.hasMigration) }

// deployStuck leaves a rolling deploy with one instance moved, one moving, and one untouched.
func deployStuck(w *world) {
	w.stuck = defect{secondVersion, 1}
	deploySecond(w)
}

func deployLastStuck(w *world) {
	w.stuck = defect{secondVersion, initialInstances - 1}
	deploySecond(w)
}

func deployAllStuck(w *world) {
	w.stuck = defect{secondVersion, allInstances}
	deploySecond(w)
}

func deployCrashing(w *world) {
	w.crashing = defect{secondVersion, 1}
	w.mayFail[secondVersion] = true
	deploySecond(w)
	w.await(func() *violation {
		if w.rollout != nil && !w.rollout.Paused {
			return &violation{0, "a deploy that crashes does not fail"}
		}
		return nil
	})
}

func pauseDeploy(w *world) { w.steer(core.SteerPause) }

func cancelIntoStuck(w *world) {
	w.stuck = defect{firstVersion, 1}
	w.undo(core.SteerDeploy{Job: serviceKey, Action: core.SteerCancel})
}

func stickOldSet(w *world)       { w.stick(defect{firstVersion, allInstances}) }
func stickLastInstance(w *world) { w.stick(defect{firstVersion, initialInstances - 1}) }

// stick also makes tasks unready that are already running.
func (w *world) stick(d defect) {
	w.stuck = d
	for _, p := range w.processes {
		p.isStuck = w.stuck.affects(p.task)
		p.reportReadiness()
	}
}

func switchBack(w *world) { w.undo(core.RollBack{Job: serviceKey}) }

func (w *world) unstick() {
	w.stuck = defect{}
	for _, p := range w.processes {
		if p.isStuck {
			p.isStuck = false
			p.reportReadiness()
		}
	}
}

func (w *world) enterPhase() {
	w.startCluster()
	w.elect()
	w.file.instances = initialInstances
	if w.service.isAutoscaled {
		w.file.instances-- // so that it can scale down
	}
	w.deployNext(false)
	if w.service.isAutoscaled {
		w.scaleTo(initialInstances)
	}
	w.settle()
	for _, step := range w.phase.script {
		step(w)
		w.settle()
	}
	if w.rollout.GetPhase() != w.phase.shows {
		w.fail(violation{0, "the phase is not reached"})
	}
}
