package guarantees

import (
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
)

var (
	bakedGate = canary(fields{"bake": holdTime.String(), "checks": fields{
		"gate": fields{"url": "http://gate.example/", "interval": "30s", "deadline": "10m"}}})
	bakedPromotion = canary(fields{"bake": holdTime.String(), "manual": true, "checks": fields{"healthy": true}})
	longMigration  = fields{"before": fields{"command": versionPrefix + "2", "resources": resources(0.1),
		"timeout": "1h"}}
)

// conditionDrills follow what a deploy must pass: its migration, bakes, gates, checks and sidecars.
var conditionDrills = []drill{
	{"a migration has its own timeout", []string{"ordinary/roomy"}, phase{hasMigration: true, update: longMigration,
		script: script(deploySecond, lasts(2*deadline), (*world).release, endsAs(succeeded))}},
	{"a failed migration fails its deploy", []string{"ordinary/roomy"}, phase{script: script(
		deployFailingMigration, endsAs(failed), serve(v1, v1, v1))}},
	{"a resumed job still waits for its migration", []string{"ordinary/roomy"}, phase{hasMigration: true,
		script: script(deploySecond, pauseTasks, resumeTasks, isAt(migrating, 0), serve(v1, v1, v1))}},

	{"a bake that starts over may outlast the deadline", with("retries-2", ordinaryKinds...),
		phase{update: lenientBake, script: script(deploySecond, wait(holdTime-margin/2), hit(0, v2, crashOnly),
			wait(holdTime-margin/2), hit(0, v2, crashOnly), lasts(holdTime), isAt(baking, 1))}},
	{"a crash starts the bake over, but not the deadline", with("retries-2", ordinaryKinds...),
		phase{update: lenientBake, script: script(deploySecond, wait(holdTime-margin), hit(0, v2, crashOnly),
			afflict(staysUnready, v2, 0), hit(0, v2, crashOnly), failsAfter(deadline+margin/2))}},
	{"an early crash leaves the time of the bake", ordinaryKinds, phase{update: lenientBake, script: script(
		deploySecond, afflict(staysUnready, v2, 0), hit(0, v2, crashOnly), failsAfter(deadline+holdTime-time.Minute))}},
	{"a loss starts the whole step over", ordinaryKinds, phase{update: lenientBake, script: script(deploySecond,
		afflict(staysUnready, v2, 0), hit(0, v2, cutPower), failsAfter(deadline))}},
	{"a canary that serves in a pause bakes", ordinaryKinds, phase{update: lenientBake, script: script(
		deployWith(staysUnready, 0), pauseDeploy, heal(0), wait(holdTime), resumeDeploy, isAt(baking, 1))}},
	{"a bake ends only once its task is confirmed", with("slow-ping", ordinaryKinds...), phase{update: lenientBake,
		script: script(deploySecond, wait(holdTime-margin), hit(0, v2, cutOffUnnoticed), wait(margin),
			serve(noVersion, v1, v1))}},
	{"a crash without a leader restarts the bake", []string{"ordinary/roomy"}, phase{update: lenientBake,
		script: script(deploySecond, wait(holdTime-margin), hit(0, v2, crashWithoutLeader), isAt(baking, 0))}},
	{"checks.healthy ends with the bake", ordinaryKinds, phase{update: bakedPromotion, script: script(
		deploySecond, wait(holdTime), isAt(atPromotion, 0), hit(0, v2, crashOnly), lasts(margin))}},
	{"pausing the job forgives no crash in a checked bake", []string{"ordinary/roomy"}, phase{update: strictBake,
		script: script(deploySecond, pauseDeploy, mayFail, hit(0, v2, crashOnly), pauseTasks, resumeTasks,
			(*world).release, endsAs(rolledBack))}},
	{"resuming forgets the failures of the step", []string{"ordinary:retries-2/roomy"},
		phase{update: withFields(manualStep, pausesOnFailure), script: script(deploySecond, hit(0, v2, crashOnly),
			hit(0, v2, crashOnly), isWaiting, resumeDeploy, goesOn, isAt(atPromotion, 0))}},
	{"a canary step needs a ready instance", with("failures-1", ordinaryKinds...), phase{update: lenientBake,
		script: script(deployWith(crashes, 0), endsAs(rolledBack), serve(v1, v1, v1))}},

	{"a crash takes no time from a gate", ordinaryKinds, phase{update: gatedStep, script: script(deploySecond,
		wait(2*deadline), hit(0, v2, crashOnly), lasts(margin), (*world).release, endsAs(succeeded))}},
	{"a repeated bake takes no time from a gate", ordinaryKinds, phase{update: bakedGate, script: script(deploySecond,
		wait(holdTime), isAt(atGate, 0), hit(0, v2, crashOnly), lasts(holdTime+margin), isAt(atGate, 0))}},
	{"a gate's deadline runs despite a fault", []string{"stop-first:never-replace/full"}, phase{update: gatedStep,
		script: script(deploySecond, mayFail, hit(2, v1, cutPower), failsAfter(time.Hour))}},

	{"a sidecar that keeps crashing fails the deploy", []string{"ordinary:sidecar/roomy"}, phase{script: script(
		retryWithoutEnd, deployWith(breaksSidecar, 0), endsAs(rolledBack), serve(v1, v1, v1))}},
}

// sparingKinds can do without one instance, which a blue-green service by default cannot.
var sparingKinds = []string{"ordinary:min-2/roomy", "balanced/roomy"}

// verdictDrills follow how far a rollback goes, and which set of a blue-green service ends up with the traffic.
var verdictDrills = []drill{
	{"a rollback succeeds within update.failures", with("failures-1", "volumes/full", "per-agent/full"),
		phase{script: script(deploySecond, endsAs(succeeded), afflict(crashes, v1, 2), rollBack, endsAs(succeeded),
			serve(v1, v1, noVersion))}},
	{"it goes on while its version works somewhere", []string{"ordinary/roomy"}, phase{script: script(
		deployCount, deploySecond, endsAs(succeeded), afflict(crashes, v1, 1, 2), switchBack, endsAs(failed),
		serve(v1, v2, v2, v1))}},
	{"it tries as many instances as its budget", []string{"ordinary:unavailable-2/roomy"}, phase{script: script(
		deploySecond, endsAs(succeeded), afflict(crashes, v1, 0, 1), rollBack, endsAs(failed), serve(v2, v2, v1))}},
	{"it skips an instance that still has retries at the deadline", []string{"ordinary/roomy"}, phase{script: script(
		retryWithoutEnd, deploySecond, endsAs(succeeded), afflict(crashes, v1, 0), rollBack, failsAfter(deadline),
		serve(v2, v1, v1))}},
	{"it waits for room if its budget is 0", []string{"ordinary:unavailable-0/roomy"}, phase{script: script(
		deploySecond, endsAs(succeeded), drainSpareAgents, rollBack, lasts(margin), (*world).endDrains,
		endsAs(succeeded))}},
	{"it overtakes a drained volume, and waits for it", []string{"volumes/full"}, phase{script: script(
		deploySecond, endsAs(succeeded), hit(0, v2, drain), rollBack, lasts(2*deadline), serve(noVersion, v1, v1),
		(*world).endDrains, endsAs(succeeded))}},
	{"a return keeps trying although its deploy has skipped an agent", []string{"per-agent:failures-1/full"},
		phase{script: script(hit(0, v1, preempt), deployLastStuck, wait(deadline+margin), (*world).repairCluster,
			afflict(crashes, v1, 1, 2), cancel, lasts(margin), heal(1), heal(2), wait(margin), endsAs(cancelled))}},

	{"the new set keeps serving if the old one is too small", []string{"ordinary/roomy", "ordinary:failures-1/roomy"},
		phase{isBlueGreen: true, script: script(deploySecond, stickLastInstance, switchBack, failsAfter(deadline),
			serve(v2, v2, v2))}},
	{"the old set needs only its availability", sparingKinds, phase{isBlueGreen: true, script: script(
		deploySecond, stickLastInstance, switchBack, serve(v1, v1, noVersion))}},
	{"a blue-green rollback skips an instance that crashes", sparingKinds, phase{isBlueGreen: true, script: script(
		deploySecond, wait(holdTime), afflict(crashes, v1, 0), rollBack, endsAs(failed), serve(noVersion, v1, v1))}},
	{"a blue-green rollback stops at the budget", sparingKinds, phase{isBlueGreen: true, script: script(
		deploySecond, wait(holdTime), afflict(crashes, v1, 0, 1), rollBack, endsAs(failed), serve(v2, v2, v2))}},
	{"a paused deploy switches no traffic", []string{"balanced/roomy"}, phase{isBlueGreen: true, script: script(
		deployStuck, takeDown(preflight.Balancer, margin), heal(1), pauseDeploy, lasts(2*margin), oldSetHasTraffic)}},
	{"only a whole set gets the traffic", []string{"balanced/roomy"}, phase{isBlueGreen: true, script: script(
		deployStuck, takeDown(preflight.Balancer, margin), heal(1), afflict(staysUnready, v2, 0),
		hit(0, v2, crashOnly), lasts(2*margin), oldSetHasTraffic)}},
}

// cutOffUnnoticed disconnects a task's agent. Mesos sends no event for that.
func cutOffUnnoticed(w *world, t *task) { w.disconnect(t.agent) }

// crashWithoutLeader leaves the next leader with a journal in which the task is still ready.
func crashWithoutLeader(w *world, t *task) {
	w.mesos.Closed(w.now, w.subscription.Stream)
	t.process.crash()
	loseLeaderFor(2 * margin)(w)
}

func oldSetHasTraffic(w *world) {
	serve(v1, v1, v1)(w)
	for _, t := range w.tasks {
		w.expect(w.upstreams[t.Id] == (t.version == v1), "the load balancer has the old set")
	}
}

func drainSpareAgents(w *world) {
	for _, a := range filter(w.agents, w.isFree) {
		w.request(core.HoldAgents{Hosts: []string{a.host}, Drain: true})
	}
}
