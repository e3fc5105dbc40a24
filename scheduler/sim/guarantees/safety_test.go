package guarantees

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// unreadyGrace is how long even a limit of 0 protects a task that has served and is unready.
const unreadyGrace = time.Minute

// checkStep checks what must hold after every step. previous is the rollout before it.
func (w *world) checkStep(previous *record.Rollout) {
	for _, t := range w.tasks {
		if t.isNew {
			w.checkStart(t)
		}
		if w.isReaching(t) {
			w.checkReach(t, previous)
		}
		isSkipped := t.isUnreachable() && w.service.isPerAgent // it is updated when its agent returns
		if t.isStopping() && !t.wasStopping && !isSkipped && !(t.isNeedless && !t.hasServed) {
			w.checkCause(t)
			w.checkScaleDown(t)
			w.checkInterruptedRestart(t)
		}
		if t.isActive() && !t.hasServed && !w.phase.isBlueGreen && w.isAbandoned(t) {
			w.fail(violation{5, "a task of an abandoned version does not stop at once"})
		}
		if t.serves && !t.wasServing {
			w.checkReady(t)
			w.checkTraffic(t)
			w.checkOneSet(t)
		}
		if w.isStoppedFirst(t) && !isSkipped {
			w.checkStop(t)
		} else if t.wasServing && !t.serves && t.isRunning() && !t.isUnreachable() {
			w.checkWithdrawal(t)
		}
	}
	for _, d := range w.deploys {
		if d.State != d.was {
			w.checkVerdict(d, previous)
		}
	}
	w.checkFailurePause(previous)
	w.checkStepEnd(previous)
	w.checkTemporaryScale()
	w.checkPresumedLost()
	if w.job.Paused && w.latest().State == rollingBack {
		w.fail(violation{5, "pausing the job does not complete its rollback"})
	}
}

// isAbandoned reports whether nothing entitles a task's version to its instance.
func (w *world) isAbandoned(t *task) bool {
	if d := w.latest(); d.was == inProgress && d.owns(t) && t.serves { // it was ready before its deploy failed
		return false
	}
	in := w.instances[t.Instance]
	mayFindItsData := t.version == in.lastLaunched || t.version == w.lastSucceeded() // despite a stopped rollback
	hasOpenedVolumes := w.service.hasVolumes && mayFindItsData
	return t.version != w.target() && t.version != w.lastSuccessful() && t.version != in.lastServed && !hasOpenedVolumes
}

// checkTraffic checks the version of a task that joins the endpoints.
func (w *world) checkTraffic(t *task) {
	if w.isAbandoned(t) {
		w.fail(violation{5, "an abandoned version gets new traffic"})
	}
	in := w.instances[t.Instance]
	if t.version == in.lastServed || t.version == in.returnedTo {
		return
	}
	hasMoved := in.lastServed == w.target() && !in.isAdded && in.madeWayFor != t.version
	if hasMoved && t.version < in.lastServed {
		w.fail(violation{1, "an instance that has moved goes back to an earlier version"})
	}
}

// checkReady checks that a task has shown that it works before it first gets traffic.
func (w *world) checkReady(t *task) {
	if t.hasServed || !t.hasProcess() {
		return
	}
	age := w.since(t.process.launchedAt)
	if age < w.readyAfter {
		w.fail(violation{2, "a task gets traffic before ready.after"})
	}
	hasPassed := t.process.hasStarted && !t.process.isStuck && !w.has(exitsLate, t)
	if !hasPassed && age < time.Duration(api.DefaultReadyAfter) {
		w.fail(violation{7, "a task that has passed no check gets traffic within 5s"})
	}
}

// hasSets reports whether the traffic switches as a whole. A deploy that began paused has no old set.
func (w *world) hasSets() bool { return w.phase.isBlueGreen && !w.latest().beganPaused }

func (w *world) checkOneSet(t *task) {
	if w.hasSets() && w.instancesWith(func(o *task) bool { return o.serves && o.version != t.version }) > 0 {
		w.fail(violation{5, "both sets of a blue-green service get traffic"})
	}
}

// checkUpstream checks a task that a request adds to the load balancer. A new leader repeats the last request.
func (w *world) checkUpstream(request string, t *task) {
	if request != w.balancerRequest && t != nil && !w.upstreams[t.Id] && w.isAbandoned(t) {
		w.fail(violation{5, "an abandoned version is added to the load balancer"})
	}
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

func (w *world) checkTemporaryScale() {
	if w.scale != nil && w.now.Before(w.scale.until) && w.size() != w.scale.to {
		w.fail(violation{7, "scale --for ends early"})
	}
}
