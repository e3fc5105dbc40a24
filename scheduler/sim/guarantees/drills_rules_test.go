package guarantees

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

const (
	deadline = usualDeadline
	v1, v2   = firstVersion, secondVersion
)

var deadlineDrills = []drill{
	{"a stuck deploy fails", allKinds, phase{script: script(deployStuck, failsAfter(deadline))}},
	{"a stuck scale fails", []string{"ordinary/roomy"}, phase{script: script(scaleIntoStuck)}},
	{"each further instance is progress", with("batch-all", "ordinary/roomy", "balanced/roomy"), phase{script: script(
		afflict(staysUnready, v2, 0, 1, 2), deploySecond, wait(deadline*3/4), heal(0), failsAfter(deadline))}},
	{"an instance that recovers is no progress", []string{"ordinary:batch-all/roomy"}, phase{script: script(
		deployStuck, wait(deadline/2), hit(0, v2, failReadiness), failsAfter(deadline/2))}},
	{"a pause stops it", allKinds, phase{script: script(
		deployStuck, wait(deadline/2), pauseDeploy, lasts(2*deadline), resumeDeploy, failsAfter(deadline/2))}},
	{"a missing pulse stops it", ordinaryKinds, phase{update: fields{"pulse": pulseTime.String()}, script: script(
		deployStuck, lasts(2*deadline), heal(1), serve(v2, v2, v1), (*world).pulse, endsAs(succeeded))}},
	{"it stands without a leader", allKinds, phase{script: script(
		deployStuck, wait(deadline/2), loseLeaderFor(2*deadline), failsAfter(deadline/2+time.Minute))}},
	{"a failover gives back at most a tenth", ordinaryKinds, phase{script: script(
		deployStuck, wait(deadline*2/5), (*world).elect, failsAfter(deadline*3/5))}},
	{"half a minute is left after a stop", ordinaryKinds, phase{script: script(pauseJustBeforeDeadline)}},
	{"Mesos has a fifth longer to judge an agent", with("slow-ping", ordinaryKinds...),
		phase{update: fields{"deadline": "8m"}, script: script(mayFail, deployLastStuck, hit(0, v2, cutPower), heal(2),
			lasts(8*time.Minute+45*time.Second), endsAs(rolledBack))}},
	{"it stands for a lost machine", []string{"volumes/full", "stop-first:never-replace/full"}, phase{script: script(
		hit(0, v1, cutPower), deploySecond, lasts(3*deadline), (*world).repairCluster, endsAs(succeeded))}},
	{"it stands for the first machine that a new task loses", []string{"stop-first:never-replace/full"},
		phase{script: script(deployStuck, hit(1, v2, cutPower), lasts(2*deadline))}},
	{"it stands for a drained volume", []string{"volumes/full"}, phase{script: script(
		hit(0, v1, drain), deploySecond, lasts(3*deadline), (*world).endDrains, endsAs(succeeded))}},
	{"it stands for a grace period", []string{"stop-first:slow-stop/full"}, phase{update: fields{"deadline": "1m"},
		script: script(deploySecond, lasts(margin))}},
	{"it runs despite a fault if the version is stuck", with("never-replace", ordinaryKinds...), phase{script: script(
		hit(2, v1, cutPower), deployStuck, failsAfter(deadline))}},
	{"it runs despite a fault if nothing fits", with("never-replace", "ordinary/roomy"), phase{isTooLarge: true,
		script: script(hit(2, v1, cutPower), deploySecond, failsAfter(deadline))}},
	{"it runs on a full cluster", []string{"ordinary:unavailable-0/full"}, phase{script: script(
		deploySecond, failsAfter(deadline))}},
	{"it starts over after a drain", ordinaryKinds, phase{script: script(
		deployStuck, wait(deadline*3/4), hit(1, v2, drain), failsAfter(deadline))}},
	{"it starts over after a loss", ordinaryKinds, phase{script: script(
		deployStuck, wait(deadline*3/4), hit(1, v2, cutPower), failsAfter(deadline))}},
	{"a per-agent deploy waits for no agent", []string{"per-agent:late-replace:slow-ping/full"},
		phase{update: fields{"deadline": "8m"}, script: script(
			mayFail, deployStuck, hit(1, v2, cutPower), failsAfter(8*time.Minute-time.Minute))}},
	{"a per-agent deploy skips a full agent", []string{"per-agent:failures-1/full"}, phase{script: script(
		hit(1, v1, preempt), deploySecond, lasts(deadline-margin), wait(margin), endsAs(succeeded))}},
	{"success waits for an unconfirmed task", with("slow-ping", ordinaryKinds...), phase{script: script(
		deployLastStuck, hit(0, v2, cutPower), heal(2), lasts(margin), (*world).repairCluster, endsAs(succeeded))}},
}

var (
	lenientBake = canary(fields{"bake": holdTime.String()})
	strictBake  = canary(fields{"bake": holdTime.String(), "checks": fields{"healthy": true}})
	manualStep  = canary(fields{"manual": true, "checks": fields{"failures": stepFailures}})
	gatedStep   = canary(fields{"checks": fields{
		"gate": fields{"url": "http://gate.example/", "interval": "30s", "deadline": "1h"}}})
	pausesOnFailure = fields{"on_failure": "pause"}
)

var stepDrills = []drill{
	{"each step bakes", allKinds, phase{update: lenientBake, script: script(deploySecond,
		wait(holdTime-margin), isAt(baking, 0), wait(holdTime), isAt(baking, 1), wait(margin), endsAs(succeeded))}},
	{"a crash restarts the bake", allKinds, phase{update: lenientBake, script: script(deploySecond,
		wait(holdTime-margin), hit(0, v2, crashOnly), wait(holdTime-margin), isAt(baking, 0),
		wait(margin), isAt(baking, 1))}},
	{"the bake is added to the deadline", ordinaryKinds, phase{update: lenientBake, script: script(deploySecond,
		wait(holdTime-margin), afflict(staysUnready, v2, 0), hit(0, v2, crashOnly), failsAfter(deadline+margin/2))}},
	{"a crash fails a checked bake", ordinaryKinds, phase{update: strictBake, script: script(deploySecond,
		mayFail, hit(0, v2, crashOnly), endsAs(rolledBack))}},
	{"a loss fails no checked bake", ordinaryKinds, phase{update: strictBake, script: script(deploySecond,
		wait(holdTime-margin), hit(0, v2, cutPower), wait(holdTime-margin), isAt(baking, 0))}},
	{"a crash in a pause fails a checked bake afterwards", ordinaryKinds, phase{update: strictBake, script: script(
		deploySecond, pauseDeploy, mayFail, hit(0, v2, crashOnly), lasts(margin), resumeDeploy, endsAs(rolledBack))}},
	{"crashes in a pause count afterwards", with("retries-2", ordinaryKinds...), phase{update: manualStep,
		script: script(deploySecond, pauseDeploy, hit(0, v2, crashOnly), hit(0, v2, crashOnly), lasts(margin),
			resumeDeploy, endsAs(rolledBack))}},
	{"each step has its own failures and promotion", with("retries-2", allKinds...), phase{update: manualStep,
		script: script(deploySecond, hit(0, v2, crashOnly), lasts(3*deadline), isAt(atPromotion, 0), promote,
			mayCrashAgain, hit(1, v2, crashOnly), lasts(margin), isAt(atPromotion, 1), promote, endsAs(succeeded))}},
	{"a gate has its own deadline", ordinaryKinds, phase{update: gatedStep, script: script(
		deploySecond, mayFail, failsAfter(time.Hour))}},
	{"each step asks its gate", ordinaryKinds, phase{update: gatedStep, script: script(
		deploySecond, passGateOnce, lasts(margin), isAt(atGate, 1), (*world).release, endsAs(succeeded))}},
	{"resuming forgives the failure that has paused it", ordinaryKinds, phase{update: pausesOnFailure, script: script(
		deployCrashing, lasts(2*deadline), heal(1), resumeDeploy, endsAs(succeeded))}},
	{"an instance has its retries", with("retries-2", ordinaryKinds...), phase{script: script(deployStuck,
		hit(1, v2, crashOnly), hit(1, v2, crashOnly), lasts(margin), hit(1, v2, crashOnly), endsAs(rolledBack))}},
	{"update.failures is tolerated", with("failures-1", ordinaryKinds...), phase{script: script(
		deployCrashing, endsAs(succeeded), serve(v2, v1, v2))}},
	{"update.failures is a limit", with("failures-1", ordinaryKinds...), phase{script: script(
		afflict(crashes, v2, 1, 2), deploySecond, endsAs(rolledBack), serve(v1, v1, v1))}},
	{"scaling to 0 rolls nothing back", []string{"ordinary/roomy"}, phase{script: script(
		deployStuck, scaleAway, endsAs(failed))}},
	{"the old set is kept for its time", []string{"ordinary/roomy", "balanced/roomy"}, phase{isBlueGreen: true,
		script: script(deploySecond, wait(holdTime-margin), isAt(keeping, 0), wait(margin), hasOneSet)}},
}

func resumeDeploy(w *world) { w.steer(core.SteerResume) }

// mayCrashAgain tells the checks of each step that a new step has begun to count failures.
func mayCrashAgain(w *world) { clear(w.latest().failures[:]) }

func passGateOnce(w *world) {
	w.isReleased = true
	for w.rollout.GetPhase() == atGate {
		w.run(time.Second)
	}
	w.isReleased = false
}

// scaleAway fails a deploy, which the checks of each step would blame on its version.
func scaleAway(w *world) {
	w.isUndoing = true
	w.scaleTo(0)
	w.run(margin)
}

func hasOneSet(w *world) {
	w.expect(w.rollout == nil && len(w.tasks) == w.size(), "the old set has stopped")
}

func scaleIntoStuck(w *world) {
	w.defects = append(w.defects, defect{staysUnready, v1, initialInstances})
	w.scaleTo(initialInstances + 1)
	w.run(deadline - margin)
	w.expect(w.job.Scale.State == inProgress, "the scale waits")
	w.run(2 * margin)
	w.expect(w.job.Scale.State == failed, "the scale fails at its deadline")
}

func pauseJustBeforeDeadline(w *world) {
	deployWith(staysUnready, 0)(w)
	w.run(deadline - 10*time.Second)
	pauseDeploy(w)
	w.run(margin)
	resumeDeploy(w)
	lasts(25 * time.Second)(w)
	w.run(10 * time.Second)
	w.expect(w.latest().isUndone, "the deploy fails after 30s")
}

func loseLeaderFor(d time.Duration) func(*world) {
	return func(w *world) {
		w.now = w.now.Add(d)
		w.elect()
	}
}

var skippingKinds = slices.Concat(ordinaryKinds, []string{"per-agent/roomy"})

var rollbackDrills = []drill{
	{"a return forgets the deploy's failures", []string{"stop-first/full", "per-agent/full"}, phase{script: script(
		deployCrashing, endsAs(rolledBack), serve(v1, v1, v1))}},
	{"it skips an instance that crashes", slices.Concat(skippingKinds, with("failures-1", ordinaryKinds...)),
		phase{script: script(deploySecond, endsAs(succeeded), afflict(crashes, v1, 0), rollBack, endsAs(failed),
			serve(v2, v1, v1), hit(0, v2, crashOnly), serve(v2, v1, v1), heal(0), repeatRollback, endsAs(succeeded),
			serve(v1, v1, v1))}},
	{"a return skips one too, and tries it until its deadline", ordinaryKinds, phase{script: script(
		deployLastStuck, afflict(crashes, v1, 1), cancel, wait(margin), serve(v1, v2, v1), failsAfter(deadline-margin))}},
	{"a return outlasts a short fault", ordinaryKinds, phase{script: script(deployLastStuck,
		afflict(crashes, v1, 0, 1), cancel, lasts(margin), heal(0), heal(1), wait(margin), endsAs(cancelled))}},
	{"a return goes on without what its deploy has taken down", []string{"per-agent/full"}, phase{script: script(
		deployStuck, afflict(crashes, v1, 1), cancel, wait(margin), serve(v1, noVersion, v1))}},
	{"a return risks no quorum", []string{"volumes/full"}, phase{script: script(
		deployStuck, afflict(crashes, v1, 0, 1), cancel, failsAfter(deadline), serve(v2, noVersion, v1))}},
	{"it skips an instance that is stuck", ordinaryKinds, phase{script: script(deploySecond, endsAs(succeeded),
		afflict(staysUnready, v1, 0), rollBack, failsAfter(deadline), serve(v2, v1, v1))}},
	{"instances that still serve use no budget", []string{"ordinary:unavailable-0/roomy"}, phase{script: script(
		deploySecond, endsAs(succeeded), afflict(crashes, v1, 1), rollBack, endsAs(failed), serve(v1, v2, v1))}},
	{"it gives up a version that works nowhere", []string{"ordinary/roomy"}, phase{script: script(
		deploySecond, endsAs(succeeded), afflict(crashes, v1, 0, 1), rollBack, endsAs(failed), serve(v2, v2, v2),
		repeatRollback, endsAs(failed), serve(v2, v2, v1))}},
	{"it stops at the budget", []string{"volumes/full", "per-agent/full"}, phase{script: script(deploySecond,
		endsAs(succeeded), afflict(crashes, v1, 1), rollBack, endsAs(failed), serve(v1, noVersion, v2))}},
	{"an instance that was down uses no budget", []string{"volumes/full", "per-agent/full"}, phase{script: script(
		deploySecond, endsAs(succeeded), afflict(crashes, v1, 0), afflict(crashes, v2, 0), hit(0, v2, crashOnly),
		rollBack, endsAs(failed), serve(noVersion, v1, v1))}},
	{"it overtakes a lost machine, and waits for it", []string{"volumes/full"}, phase{script: script(
		deploySecond, endsAs(succeeded), hit(0, v2, cutPower), rollBack, lasts(2*deadline), serve(noVersion, v1, v1),
		(*world).repairCluster, endsAs(succeeded))}},
	{"a cancel only stops it", ordinaryKinds, phase{script: script(
		deploySecond, endsAs(succeeded), rollBackIntoStuck, cancel, endsAs(cancelled), serve(v1, v2, v2))}},
	{"a failure on a volume is not undone", []string{"volumes/full"}, phase{script: script(
		deployCrashing, endsAs(failed), serve(v2, noVersion, v1))}},
	{"a ready old set gets all traffic at once", []string{"ordinary/roomy", "balanced/roomy"}, phase{isBlueGreen: true,
		script: script(deploySecond, switchBack, endsAs(rolledBack), serve(v1, v1, v1))}},
	{"an unready old set gets no traffic", []string{"ordinary/roomy", "balanced/roomy"}, phase{isBlueGreen: true,
		script: script(deploySecond, stickOldSet, switchBack, serve(v2, v2, v2), (*world).unstick, endsAs(rolledBack))}},
}

func cancel(w *world) { w.undo(core.SteerDeploy{Job: serviceKey, Action: core.SteerCancel}) }

// repeatRollback expects that the instances which are back keep their tasks.
func repeatRollback(w *world) {
	back := filter(w.tasks, func(t *task) bool { return t.serves && t.version == v1 })
	w.undo(core.RollBack{Job: serviceKey})
	w.run(margin)
	w.expect(!slices.ContainsFunc(back, (*task).isStopping), "a repeated rollback keeps what is back")
}
