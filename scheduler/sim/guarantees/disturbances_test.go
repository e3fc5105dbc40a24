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
	onTask("lose-agent", firstEndpoint, cutPower),
	onTask("preempt", preemptibleTask, preempt),
	onTask("unready", firstEndpoint, failReadiness),
	onTask("unready-all-old", oldTask, failReadinessOfVersion),
	{"scale-up", always, scaleUp},
	{"scale-down", canScaleDown, func(w *world) { w.scaleTo(w.size() - 1) }},
	{"scale-for", hasCount, scaleTemporarily},
	{"skip-health-for", always, skipHealth},
	{"expire", hasOverride, awaitExpiry},
	{"replace", always, func(w *world) { w.deployNext(false) }},
	{"replace-failing-before", always, deployFailingMigration},
	{"deploy-count", hasCount, deployCount},
	{"cancel", isDeploying, func(w *world) { w.undo(core.SteerDeploy{Job: serviceKey, Action: core.SteerCancel}) }},
	{"rollback", hasHistory, rollBack},
	{"pause-job", func(w *world) bool { return !w.job.Paused }, pauseJob},
	{"failover", always, (*world).elect},
}

func always(*world) bool        { return true }
func hasCount(w *world) bool    { return !w.service.isPerAgent }
func hasHistory(w *world) bool  { return len(w.deploys) > 1 }
func hasOverride(w *world) bool { return w.scale != nil || w.skipsHealth() }
func isDeploying(w *world) bool { return w.latest().State == inProgress }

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

// oldTask returns the last instance's task of the oldest version that runs.
func oldTask(w *world) (old *task) {
	for _, t := range w.tasks {
		if t.isRunning() && (old == nil || t.version <= old.version) {
			old = t
		}
	}
	return old
}

// newTask returns the first task of a later version than oldTask's.
func newTask(w *world) *task {
	old := oldTask(w)
	return find(w.tasks, func(t *task) bool { return t.isRunning() && t.version > old.version })
}

// pairedTask returns a task that serves beside an unready one, unless it is already the old or the new task.
func pairedTask(w *world) *task {
	return otherTask(w, func(t *task) bool { return t.serves && w.hasTask(t.Instance, (*task).failsCheck) })
}

func unreadyTask(w *world) *task { return otherTask(w, (*task).failsCheck) }

func otherTask(w *world, matches func(*task) bool) *task {
	older, newer := oldTask(w), newTask(w)
	return find(w.tasks, func(t *task) bool { return t.isRunning() && matches(t) && t != older && t != newer })
}

func firstEndpoint(w *world) *task {
	return find(w.tasks, func(t *task) bool { return t.isRunning() && t.serves })
}

func preemptibleTask(w *world) *task {
	return find(w.tasks, func(t *task) bool { return t.isRunning() && t.serves && t.process.agent.isUsable() })
}

func crash(w *world, t *task) {
	at := defect{t.version, int(t.Instance)}
	w.crashes[at]++
	if w.crashes[at] > retries || w.mustStayHealthy(t) {
		w.mayFail[t.version] = true
	}
	t.process.crash()
}

// mustStayHealthy reports whether checks.healthy applies to a task.
func (w *world) mustStayHealthy(t *task) bool {
	return w.phase.shows == baking && t.version == secondVersion
}

func drain(w *world, t *task) {
	t.process.agent.isDrained = true
	w.request(core.HoldAgents{Hosts: []string{t.Host}, Drain: true})
}

func restart(w *world, t *task) {
	t.mustRestart = true
	w.attempt(core.RestartInstance{Job: serviceKey, Instance: t.Instance})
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
	if w.mustStayHealthy(t) {
		w.mayFail[t.version] = true
	}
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

func deployFailingMigration(w *world) {
	w.deployNext(true)
	w.mayFail[w.file.version] = true
}

// deployCount deploys the last file again, with one more instance than the service has.
func deployCount(w *world) {
	n := max(w.size(), w.file.instances) + 1
	w.file.instances = n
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
	result := w.undo(core.RollBack{Job: serviceKey, To: 1})
	other := find(w.tasks, func(t *task) bool { return t.serves && t.version != firstVersion })
	if !result.Changed && other != nil {
		w.fail(violation{6, "a rollback has nothing to change while another version serves"})
	}
}

func pauseJob(w *world) {
	w.request(core.PauseJob{Job: serviceKey})
	w.after(outageTime, func() { w.request(core.ResumeJob{Job: serviceKey}) })
}
