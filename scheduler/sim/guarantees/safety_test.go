package guarantees

import (
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// unreadyGrace is how long even a limit of 0 protects a task that has served and is unready.
const unreadyGrace = time.Minute

// checkStep checks what must hold after every step. previous is the rollout before it.
func (w *world) checkStep(previous *record.Rollout) {
	for _, t := range w.tasks {
		if t.serves && !t.wasServing {
			w.checkTraffic(t)
			w.checkOneSet(t)
		}
		if w.isStoppedFirst(t) {
			w.checkStop(t)
		} else if t.wasServing && !t.serves && t.isRunning() {
			w.checkWithdrawal(t)
		}
	}
	for _, d := range w.deploys {
		if d.State != d.was {
			w.checkVerdict(d)
		}
	}
	w.checkBake(previous)
	w.checkTemporaryScale()
}

// isAbandoned reports whether nothing entitles a task's version to its instance.
func (w *world) isAbandoned(t *task) bool {
	in := w.instances[t.Instance]
	hasOpenedVolumes := w.service.hasVolumes && t.version == in.lastLaunched
	return t.version != w.target() && t.version != w.lastSuccessful() && t.version != in.lastServed && !hasOpenedVolumes
}

// checkTraffic checks the version of a task that joins the endpoints.
func (w *world) checkTraffic(t *task) {
	if w.isAbandoned(t) {
		w.fail(violation{5, "an abandoned version gets new traffic"})
	}
	in := w.instances[t.Instance]
	if t.version == in.lastServed {
		return
	}
	hasMoved := in.lastServed == w.target() && !in.isAdded && in.madeWayFor != t.version
	if hasMoved && t.version < in.lastServed {
		w.fail(violation{1, "an instance that has moved goes back to an earlier version"})
	}
	isNeededEarly := in.isAddedByDeploy && w.mayStopFirst()
	if w.deploys[t.Deploy-1].beganPaused || isNeededEarly {
		return
	}
	isCanary := w.phase.update["strategy"] == "canary" && t.version == secondVersion && !w.isReleased
	if isCanary && !in.hasBeenFirst {
		w.fail(violation{1, "a canary serves an instance beyond its step"})
	}
}

func (w *world) checkOneSet(t *task) {
	if w.phase.isBlueGreen && w.instancesWith(func(o *task) bool { return o.serves && o.version != t.version }) > 0 {
		w.fail(violation{5, "both sets of a blue-green service get traffic"})
	}
}

// checkUpstream checks a task that a request adds to the load balancer. A new leader repeats the last request.
func (w *world) checkUpstream(request string, t *task) {
	if request != w.balancerRequest && t != nil && !w.upstreams[t.Id] && w.isAbandoned(t) {
		w.fail(violation{5, "an abandoned version is added to the load balancer"})
	}
}

func (w *world) checkLaunch(t *task) {
	hasProcess := func(o *task) bool { return o.process != nil && !o.process.hasEnded }
	if w.service.hasVolumes && w.hasTask(t.Instance, hasProcess) {
		w.fail(violation{3, "an instance with volumes has two processes"})
	}
	if w.deploys[t.Deploy-1].AwaitsBefore() {
		w.fail(violation{1, "a version starts before its update.before has succeeded"})
	}
}

// checkSignal checks a process that is told to stop.
func (w *world) checkSignal(p *process) {
	if p.task != nil && (p.task.serves || w.upstreams[p.task.Id]) {
		w.fail(violation{2, "a process is stopped while it gets traffic"})
	}
}

// holdsInstance reports whether a task serves, or would if it were ready again.
func (w *world) holdsInstance(t *task) bool {
	isCurrent := t.hasServed && t.version == w.instances[t.Instance].lastServed
	return t.serves || isCurrent && t.process.isRunning()
}

func (w *world) isWorthKeeping(t *task) bool { return w.holdsInstance(t) && !t.isStopping() }

// isStoppedFirst reports whether this step voluntarily stops a task before its replacement is ready.
func (w *world) isStoppedFirst(t *task) bool {
	if !t.isStopping() || t.wasStopping || !w.holdsInstance(t) {
		return false
	}
	isForced := !w.wants(t.Instance) || t.process.agent.isTaken
	return !isForced && !w.hasTask(t.Instance, w.isWorthKeeping)
}

func (w *world) checkStop(t *task) {
	isDrained := t.process.agent.isDrained
	isReplacement := func(o *task) bool { return o.Deploy == t.Deploy && o.isPlaced() }
	isMoved := isDrained || t.mustRestart || w.hasTask(t.Instance, isReplacement) // a move can outlast its drain
	if w.service.isPerAgent && isMoved {
		return
	}
	waitsForMachine := w.service.hasVolumes && isDrained
	canStart := w.hasCapacity(t.Instance) || w.hasTask(t.Instance, (*task).isPlaced)
	if !canStart && !waitsForMachine {
		w.fail(violation{2, "a task is stopped although its replacement has no capacity"})
	}
	if !isMoved && w.isTooLarge(w.target()) {
		w.fail(violation{2, "a task is stopped for a version that fits nowhere"})
	}
	required := w.service.minAvailable
	isBatch := !isMoved && !w.phase.isBlueGreen // a switch of sets needs only the availability
	if required == 0 || isBatch {
		required = max(required, w.size()-w.maxUnavailable()-w.starvedInstances()-w.downInLaterSteps(t))
	}
	required -= w.instancesWith((*task).isJustPreempted) // which may have been decided after this stop
	if t.wasServing && t.process.passesCheck() {
		if w.instancesWith((*task).isServing) < required {
			w.fail(violation{2, "a serving task is stopped below the availability"})
		}
		return
	}
	if t.mustRestart && !t.wasServing && w.since(t.leftAt) >= unreadyGrace {
		required = min(required, w.size()-1)
	}
	if w.instancesWith(w.isWorthKeeping) < required {
		w.fail(violation{2, "an unready task that has served is stopped below the availability"})
	}
}

// downInLaterSteps counts the instances of a per-agent service that are down by themselves, and whose turn comes
// after that of a task. A rollback goes in reverse.
func (w *world) downInLaterSteps(t *task) (n int) {
	if !w.service.isPerAgent || w.phase.isOneBatch {
		return 0
	}
	for i := range w.wanted {
		isLater := i > t.Instance
		if w.latest().isUndone {
			isLater = i < t.Instance
		}
		isDownForDeploy := w.instances[i].madeWayFor == w.target() || w.hasTask(i, w.isStoppedFirst)
		if isLater && !w.isServed(i) && !isDownForDeploy {
			n++
		}
	}
	return n
}

// checkWithdrawal checks a task that leaves the endpoints, and keeps running.
func (w *world) checkWithdrawal(t *task) {
	if w.isServed(t.Instance) || !w.wants(t.Instance) {
		return
	}
	if !t.Ready && t.failsCheck() {
		if w.skipsHealth() {
			w.fail(violation{7, "a readiness check takes effect during skip-health"})
		}
		return
	}
	before := w.instancesWith(func(o *task) bool { return o.wasServing })
	if w.instancesWith((*task).isServing) < min(before, w.minAvailable()) {
		w.fail(violation{2, "a switch takes the endpoints below the availability"})
	}
}

// checkVerdict checks the new state of a deploy.
func (w *world) checkVerdict(d *deploy) {
	if d.State == succeeded && !w.runsEverywhere(d.version) {
		w.fail(violation{6, "a deploy succeeds although an instance does not run it"})
	}
	isGivenUp := d.was == inProgress && d.State != succeeded && d.State != superseded
	if isGivenUp && !w.isUndoing && !w.mayFail[d.version] {
		w.fail(violation{4, "a deploy fails through no fault of its version"})
	}
}

// checkScaling checks the verdict on a spec that needed no deploy.
func (w *world) checkScaling() {
	v := w.recounted
	state := w.job.Scaling.GetState()
	if state == succeeded && !w.runsEverywhere(v) {
		w.fail(violation{6, "a change of the count succeeds although an instance does not run its spec"})
	}
	isWithdrawn := v != w.file.version || w.isUndoing || w.latest().isUndone
	if state == failed && w.isHealthy(v) && !w.mayFail[v] && !isWithdrawn {
		w.fail(violation{4, "a change of the count fails through no fault of its version"})
	}
}

// runsEverywhere reports whether all instances that a deploy must wait for run a version, as far as Perigee can know.
func (w *world) runsEverywhere(v version) bool {
	runs := func(t *task) bool {
		return t.version == v && t.ReadyAt != 0 && (t.isPlaced() || t.isJustPreempted())
	}
	for i := range w.wanted {
		if w.hasTask(i, runs) {
			continue
		}
		isStarved := !w.isServed(i) && (!w.hasCapacity(i) || w.isStarved(i))
		if !w.isOptional(i) || !isStarved {
			return false
		}
	}
	return true
}

func (w *world) checkBake(previous *record.Rollout) {
	wasBaking := previous.GetPhase() == baking && w.rollout.GetDeploy() == previous.Deploy
	hasBaked := wasBaking && w.rollout.Step > previous.Step
	if hasBaked && w.since(w.instances[w.job.InstanceAt(0)].servedSince) < holdTime {
		w.fail(violation{4, "an interrupted bake does not start over"})
	}
}

func (w *world) checkTemporaryScale() {
	if w.scale != nil && w.now.Before(w.scale.until) && w.size() != w.scale.to {
		w.fail(violation{7, "scale --for ends early"})
	}
}
