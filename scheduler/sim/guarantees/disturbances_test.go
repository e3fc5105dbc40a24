package guarantees

import (
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

const (
	outageTime   = 6 * time.Second // of a readiness failure, and of a pause of the job
	overrideTime = 3 * time.Minute
)

type disturbance struct {
	name    string
	applies func(*world) bool
	apply   func(*world)
}

var disturbances = []*disturbance{
	onTask("crash-old", oldTask, crash),
	onTask("crash-new", newTask, crash),
	onTask("crash-pair", pairedTask, crash),
	onTask("crash-unready", unreadyTask, crash),
	onTask("drain-old", oldTask, drain),
	onTask("drain-new", newTask, drain),
	onTask("drain-pair", pairedTask, drain),
	onTask("drain-unready", unreadyTask, drain),
	onTask("restart", firstEndpoint, restart),
	onTask("restart-unready", unreadyEndpoint, restart),
	onTask("restart-lost", lostTask, restart),
	onTask("drain-lost", lostTask, drain),
	onTask("kill", firstEndpoint, kill),
	onTask("restart-all", firstEndpoint, onEndpoints(restart)),
	onTask("drain-all", firstEndpoint, onEndpoints(drain)),
	onTask("drain-by-deadline", preemptibleTask, drainByDeadline),
	onTask("drain-in-turns", preemptibleTask, drainInTurns),
	onTask("lose-new-agent", newTask, cutPower),
	onTask("lose-agent", firstEndpoint, cutPower),
	onTask("fill-disk", oldTask, fillDisk),
	onTask("fill-new-disk", newTask, fillDisk),
	{"deploy-full-disk", hasIdleAgent, deployOntoFullDisk},
	onTask("partition", firstEndpoint, partition),
	onTask("cut-off-master", firstEndpoint, cutOffMaster),
	onTask("preempt", preemptibleTask, preempt),
	onTask("unready", firstEndpoint, failReadiness),
	onTask("unready-all-old", oldTask, failReadinessOfVersion),
	{"scale-up", always, scaleUp},
	{"scale-down", canScaleDown, func(w *world) { w.scaleTo(w.size() - 1) }},
	{"scale-to-one", func(w *world) bool { return canScaleDown(w) && !w.service.isAutoscaled }, scaleToOne},
	{"scale-for", hasCount, scaleTemporarily},
	{"skip-health-for", always, skipHealth},
	{"expire", hasOverride, awaitExpiry},
	{"replace", always, func(w *world) { w.deployNext(false) }},
	{"replace-failing-before", always, deployFailingMigration},
	{"deploy-crashing", always, deployWith(crashes, allInstances)},
	{"deploy-crashing-first", always, deployWith(crashes, 0)},
	{"deploy-exiting-unchecked", always, deployExitingUnchecked},
	{"deploy-crashing-sidecar", hasSteadySidecar, deployWith(breaksSidecar, allInstances)},
	{"deploy-late-crashing-sidecar", hasSteadySidecar, deployWith(breaksSidecarLate, allInstances)},
	{"deploy-killing-agents", isPerAgent, deployWith(killsAgent, allInstances)},
	{"deploy-unchanged", isDeployed, deployUnchanged},
	{"deploy-owners", isDeployed, deployOwners},
	{"pause-deploy", func(w *world) bool { return isDeploying(w) && !w.rollout.IsPaused() }, pauseDeploy},
	{"promote", isHeld, promote},
	{"gate-stop", func(w *world) bool { return w.rollout.GetPhase() == atGate && !w.rollout.IsPaused() }, closeGate},
	{"deploy-slow", always, deploySlow},
	{"deploy-count-crashing", func(w *world) bool { return hasCount(w) && isDeployed(w) }, deployCountCrashing},
	{"bounce", func(w *world) bool { return isDeployed(w) && !w.phase.isBlueGreen }, bounce},
	{"month", always, passMonth},
	{"pause-month", func(w *world) bool { return !w.job.Paused }, pauseForMonth},
	{"zero-month", canScaleToZero, scaleToZeroForMonth},
	{"deploy-count", hasCount, deployCount},
	{"cancel", isDeploying, cancel},
	{"rollback", hasHistory, rollBack},
	{"pause-job", func(w *world) bool { return !w.job.Paused }, pauseJob},
	{"upgrade", canUpgrade, upgrade},
	{"failover", always, (*world).elect},
}

func always(*world) bool        { return true }
func hasCount(w *world) bool    { return !w.service.isPerAgent }
func hasHistory(w *world) bool  { return len(w.deploys) > w.baseline && w.baseline > 0 }
func hasOverride(w *world) bool { return w.scale != nil || w.skipsHealth() }
func isDeploying(w *world) bool { return w.latest().State == inProgress }

func isPerAgent(w *world) bool       { return w.service.isPerAgent }
func hasSteadySidecar(w *world) bool { return w.sidecar == steadySidecar }

func canScaleDown(w *world) bool {
	scalesOnlyUp := w.service.isAutoscaled && isDeploying(w)
	return hasCount(w) && w.size() >= initialInstances && !scalesOnlyUp
}

func onTask(name string, target func(*world) *task, apply func(*world, *task)) *disturbance {
	return &disturbance{name, func(w *world) bool { return target(w) != nil }, func(w *world) {
		t := target(w)
		w.tracef("it hits %s", t)
		apply(w, t)
	}}
}

func crash(w *world, t *task) {
	w.falter(t)
	t.process.crash()
}

// falter notes what checks.healthy makes of a task that is about to stop serving.
func (w *world) falter(t *task) {
	if w.phase.shows != baking || t.version != secondVersion {
		return
	}
	w.mayFail[t.version] = true
	if w.rollout.GetPhase() == baking && w.latest().owns(t) && t.serves && !t.isMarked() && !w.skipsHealth() {
		w.condemn()
	}
}

func restart(w *world, t *task) {
	for _, o := range w.tasks {
		o.mayRestart = o.mayRestart || o.Instance == t.Instance
	}
	t.mustRestart = true
	w.attempt(core.RestartInstance{Job: serviceKey, Instance: t.Instance})
}

func kill(w *world, t *task) {
	t.isKilled = true
	w.request(core.KillTask{Task: t.Id})
}

// onEndpoints disturbs all tasks that serve.
func onEndpoints(apply func(*world, *task)) func(*world, *task) {
	return func(w *world, _ *task) {
		for _, t := range w.runningTasks() {
			if t.serves {
				apply(w, t)
			}
		}
	}
}

func cutPower(w *world, t *task) { w.powerOff(t.process.agent) }

func preempt(w *world, t *task) {
	t.process.agent.isTaken = true
	w.request(core.PutJob{Job: w.preemptor(t.process.agent)})
	for began := w.now; t.isRunning(); w.run(stopTime / 4) {
		if w.since(began) > overrideTime {
			w.fail(violation{0, "production preempts nothing"})
		}
	}
}

func failReadiness(w *world, t *task) {
	w.falter(t)
	p := t.process
	p.outages++
	p.reportReadiness()
	w.after(outageTime, func() {
		p.outages--
		p.reportReadiness()
	})
}

func failReadinessOfVersion(w *world, example *task) {
	for _, t := range w.tasks {
		if t.isRunning() && t.version == example.version {
			failReadiness(w, t)
		}
	}
}

func scaleUp(w *world) {
	if w.service.isPerAgent {
		w.addAgent()
		w.listAgents()
		return
	}
	w.scaleTo(w.size() + 1)
}

func scaleToOne(w *world) { w.scaleTo(1) }

func scaleTemporarily(w *world) {
	scale := &temporaryScale{from: w.size(), to: w.size() + 1, until: w.now.Add(overrideTime)}
	if w.scale != nil {
		scale.from = w.scale.from
	}
	w.scale = nil
	w.resize(core.ScaleJob{Job: serviceKey, Instances: scale.to, Until: scale.until.UnixMilli()})
	w.scale = scale
}

func skipHealth(w *world) {
	w.skipsUntil = w.now.Add(overrideTime)
	w.request(core.SkipHealth{Job: serviceKey, Until: w.skipsUntil.UnixMilli()})
}

func awaitExpiry(w *world) {
	if w.scale != nil {
		w.run(w.scale.until.Sub(w.now))
	}
	if w.skipsHealth() {
		w.run(w.skipsUntil.Sub(w.now))
	}
}

func pauseJob(w *world) {
	w.request(core.PauseJob{Job: serviceKey})
	w.after(outageTime, func() { w.request(core.ResumeJob{Job: serviceKey}) })
}
