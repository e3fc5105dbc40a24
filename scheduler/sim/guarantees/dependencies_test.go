package guarantees

import (
	"slices"
	"time"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// noticeTime is how long Perigee may rely on its last check of a system.
	noticeTime = 5 * time.Second
	// dependencyOutageTime outlasts the wait of a stopping task for its load balancer.
	dependencyOutageTime = 150 * time.Second
)

// dependencyOutage is the outage of another system. The zero value means that all work.
type dependencyOutage struct {
	system       preflight.System
	since, until time.Time
	// needsCache has the instances that were stopped first although the registry was known to be down.
	needsCache [maxInstances]bool
}

var dependencyDisturbances = []*disturbance{
	duringOutage("vault-down-deploy", preflight.Vault, always, deployFix),
	duringOutage("vault-down-restart", preflight.Vault, always, restartEndpoints),
	duringOutage("vault-down-drain", preflight.Vault, always, drainEndpoint),
	duringOutage("vault-down-rollback", preflight.Vault, hasHistory, rollBack),
	duringOutage("registry-down-deploy", preflight.Registry, always, deployFix),
	duringOutage("registry-down-restart", preflight.Registry, always, restartEndpoints),
	duringOutage("registry-down-drain", preflight.Registry, always, drainEndpoint),
	duringOutage("registry-down-rollback", preflight.Registry, hasHistory, rollBack),
	duringOutage("balancer-down-deploy", preflight.Balancer, always, deployFix),
	duringOutage("balancer-down-restart", preflight.Balancer, always, restartEndpoints),
	duringOutage("balancer-down-rollback", preflight.Balancer, hasHistory, rollBack),
	onTask("store-down-crash-old", oldTask, crashWithoutStore),
	onTask("store-down-crash-new", newTask, crashWithoutStore),
	{"hog-database", canHogDatabase, hogDatabase},
}

var allDisturbances = slices.Concat(disturbances, dependencyDisturbances)

func deployFix(w *world)        { w.deployNext(false) }
func restartEndpoints(w *world) { onEndpoints(restart)(w, nil) }

func drainEndpoint(w *world) {
	if t := firstEndpoint(w); t != nil {
		drain(w, t)
	}
}

// crashWithoutStore ends a process whose executor then tries in vain to upload its log.
func crashWithoutStore(w *world, t *task) {
	const uploadTime = 5 * time.Second
	w.falter(t)
	p := t.process
	p.isStopping = true
	p.update(mesosapi.TASK_KILLING, encode(api.Report{Phase: api.PhaseStop, Exited: true, ExitCode: 1}), nil)
	w.deliver()
	if t.serves {
		w.fail(violation{12, "a task counts as ready after its exit"})
	}
	w.run(uploadTime)
	p.crash()
}

// duringOutage disturbs a service while a system that it uses is down. The leader changes halfway.
func duringOutage(name string, system preflight.System, applies func(*world) bool, apply func(*world)) *disturbance {
	isAffected := func(w *world) bool {
		uses := [...]bool{
			preflight.Vault:    w.usesVault,
			preflight.Registry: w.usesImages,
			preflight.Balancer: w.service.isBalanced,
		}
		return uses[system] && !w.job.Paused && !hasOverride(w) && applies(w)
	}
	return &disturbance{name, isAffected, func(w *world) {
		until := w.now.Add(noticeTime + dependencyOutageTime)
		w.dependency = dependencyOutage{system: system, since: w.now, until: until}
		w.run(noticeTime)
		apply(w)
		w.run(dependencyOutageTime / 2)
		w.elect()
		w.run(dependencyOutageTime / 2)
	}}
}

// downFor returns how much longer a system is down.
func (w *world) downFor(system preflight.System) time.Duration {
	if w.dependency.system != system {
		return 0
	}
	return max(w.dependency.until.Sub(w.now), 0)
}

func (w *world) checkSystem(p core.Preflight) {
	report := core.ReportPreflight{Preflight: p}
	if w.downFor(p.System) > 0 {
		report.Failures = []preflight.Failure{{Problem: "it is down"}}
	}
	w.send(core.Request{Op: report})
}

// checkStopInOutage checks a task that stops before its replacement is ready.
func (w *world) checkStopInOutage(t *task) {
	isKnown := w.now.Before(w.dependency.until) && w.since(w.dependency.since) >= noticeTime
	getsNoReplacement := w.service.isPinned() && t.agent.isDrained
	switch {
	case !isKnown, !t.wasServing, getsNoReplacement, w.phase.isBlueGreen:
	case w.dependency.system == preflight.Registry: // it depends on where the replacement starts
		w.dependency.needsCache[t.Instance] = true
	default:
		w.fail(violation{12, "a task is stopped first while its replacement lacks another system"})
	}
}

// pullImage gives an agent the image of a process, and checks that no stop has relied on a registry that is down. An
// attempt elsewhere costs nothing while the old task still has its place.
func (w *world) pullImage(p *process) {
	if p.task != nil && w.dependency.needsCache[p.task.Instance] {
		w.dependency.needsCache[p.task.Instance] = false
		isEarly := w.hasTask(p.task.Instance, func(old *task) bool { return old != p.task && old.hasProcess() })
		if w.downFor(preflight.Registry) > 0 && !p.agent.hasImage[p.version] && !isEarly {
			w.fail(violation{12, "a task is stopped first while its replacement cannot get its image"})
		}
	}
	p.agent.hasImage[p.version] = true
}

// mayIgnoreBalancer reports whether a task has waited long enough for a load balancer that has another one.
func (w *world) mayIgnoreBalancer(t *task) bool {
	remains := func(o *task) bool { return o != t && w.upstreams[o.Id] && !o.isStopping() }
	isUnconfirmed := w.since(w.dependency.until) < balancerTime && w.dependency.system == preflight.Balancer
	hasWaited := isUnconfirmed && w.since(time.UnixMilli(t.StopAt)) >= 2*time.Minute
	isForced := t.isKilled || t.agent.isTaken || w.job.Paused
	return hasWaited && (slices.ContainsFunc(w.tasks, remains) || isForced)
}

// checkTrafficMoved checks the load balancer at the end of a rollback.
func (w *world) checkTrafficMoved() {
	isMisrouted := func(t *task) bool {
		isLeftIn := t.hasServed && t.version != w.target() && t.process.isRunning() && t.isStopping()
		return t.serves && !w.upstreams[t.Id] || isLeftIn && w.upstreams[t.Id]
	}
	if w.service.isBalanced && !w.job.Paused && slices.ContainsFunc(w.tasks, isMisrouted) {
		w.fail(violation{12, "a rollback ends before the load balancer has moved the traffic"})
	}
}

func (d *deploy) isRollback() bool { return d.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK }

// isGivenUpByRollback reports whether a task has long been unready, and a rollback has no ready task left to replace.
func (w *world) isGivenUpByRollback(t *task) bool {
	isRollback := w.latest().State == rollingBack || isDeploying(w) && w.latest().isRollback()
	isReplaced := func(o *task) bool {
		isOfLaterDeploy := w.latest().State == rollingBack && o.Deploy > w.job.Deploy
		return o.version != w.target() || isOfLaterDeploy || w.latest().isRollback() && !w.latest().owns(o)
	}
	worksOn := func(o *task) bool { return isReplaced(o) && o.serves }
	isBroken := !t.wasServing && w.since(t.leftAt) >= unreadyGrace
	return isRollback && isReplaced(t) && isBroken && !slices.ContainsFunc(w.tasks, worksOn)
}

func canHogDatabase(w *world) bool {
	isIntact := w.instancesWith((*task).isAvailable) == w.size() && count(w.agents, (*agent).isUsable) == len(w.agents)
	return w.rollout == nil && isIntact && w.degrade == nil && !w.stopsSlowly && !hasOverride(w)
}

// hogDatabase deploys a version that later blocks what all readiness checks need, and rolls it back.
func hogDatabase(w *world) {
	w.deployNext(false)
	w.settle()
	w.passHolds()
	if !canHogDatabase(w) || w.lastSuccessful() != w.file.version {
		return
	}
	var blocked []*process
	block := func() {
		for _, t := range w.runningTasks() {
			if p := t.process; !slices.Contains(blocked, p) {
				blocked = append(blocked, p)
				p.outages++
				p.reportReadiness()
			}
		}
		w.run(time.Second)
	}
	block()
	hogs := slices.Clone(blocked)
	rollBack(w)
	for began := w.now; slices.ContainsFunc(hogs, (*process).isRunning); block() {
		if w.since(began) > unreadyGrace+progressTimeout {
			w.fail(violation{12, "a version with nothing ready blocks its rollback"})
		}
	}
	for _, p := range blocked {
		p.outages--
		p.reportReadiness()
	}
}

// checkRestartBatch checks the restart of a per-agent instance that serves.
func (w *world) checkRestartBatch(t *task) {
	isRestarted := func(o *task) bool {
		return o.mustRestart && o.wasServing && w.isStoppedFirst(o) && !o.agent.isDrained && w.rollout == nil
	}
	if isRestarted(t) && count(w.tasks, isRestarted) > max(w.maxUnavailable(), 1) {
		w.fail(violation{2, "too many instances of a per-agent service restart together"})
	}
}

// awaitsRestartBatch reports whether the restart of a per-agent instance may wait for another that has not come back.
func (w *world) awaitsRestartBatch(t *task) bool {
	isRestarting := func(o *task) bool {
		in := w.instances[o.Instance]
		isItsOwn := o.version == in.lastServed || o.isStopping()
		return in.madeWayFor != noVersion && isItsOwn && !w.isServed(o.Instance) && !o.isCutOff()
	}
	isLimited := w.service.isPerAgent && t.serves && !t.agent.isDrained
	return isLimited && w.instancesWith(isRestarting) >= max(w.maxUnavailable(), 1)
}
