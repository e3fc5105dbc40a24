package core

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// checkStep records the progress of the current deploy step, and acts on it.
func (ro *rollouts) checkStep(r *rollout, n int) {
	if len(r.rec.Skipped) > r.policy.Failures.AtMost(n) { // agents have left, so a percentage tolerates fewer
		ro.editRollout(r).Skipped = nil
	}
	step := r.step(n)
	stable := ro.countStable(r, step)
	if !r.rec.HasBeenReady && stable > 0 && r.hasReadyInstance(step) {
		ro.editRollout(r).HasBeenReady = true
	}
	isHeld := ro.checkHeld(r) != ""
	if ro.enforceFailureLimits(r, n) || ro.enforceLostAgents(r, n) {
		return
	}
	ro.reopenStep(r, step, stable)
	ro.recordProgress(r, stable, step.Target())
	if isHeld {
		ro.endSwitch(r.job)
	} else {
		ro.evaluateStep(r, n, step)
	}
}

// countStable counts the stable instances of a step. It records the excused ones, so that readers need not judge them.
func (ro *rollouts) countStable(r *rollout, step steps.Step) (stable int) {
	var excused []uint32
	for number := range r.instancesOf(step) {
		if !ro.isStable(r, number) {
			continue
		}
		stable++
		if !r.job.isReadyOn(number, r.deploy.class.version()) && !r.isOutOfRetries(number) {
			excused = append(excused, number)
		}
	}
	slices.Sort(excused)
	if !slices.Equal(excused, r.rec.Excused) {
		ro.editRollout(r).Excused = excused
	}
	return stable
}

// evaluateStep starts the next deploy step if the current one is complete, and fails the deploy if it takes too long.
func (ro *rollouts) evaluateStep(r *rollout, n int, step steps.Step) {
	switch {
	case r.rec.StableAt == 0:
		ro.endSwitch(r.job)
		interrupted := r.rec.Phase == phaseBaking
		if r.rec.Phase == phaseGate || r.rec.Phase == phasePromotion { // that wait is not the version's fault
			ro.editRollout(r).FirstStableAt = ro.now
		}
		ro.setPhase(r, phaseMoving)
		if interrupted && step.Checks != nil && step.Checks.Healthy {
			ro.failDeploy(r, fmt.Sprintf("%s: an instance stopped being ready during the bake: %s",
				step.Title(), ro.notReadyReason(r, step)), ro.diagnoseStep(r, step))
			return
		}
		ro.checkProgressDeadline(r, step)
	case n == 0 && r.wasScaledByUser(): // a rollback would return volumes to the earlier version
		ro.endDeploy(r.job, r.deploy, deployFailed, "the service was scaled to 0 before the deploy had finished; "+
			"each instance keeps its version: scale it up, and deploy again")
	case n == 0: // nothing has to start
		if !step.Last() || ro.checkConfirmation(r, step) {
			ro.completeStep(r, n, step.Last())
		}
	case r.lacksProof(step):
		ro.failDeploy(r, ro.describeLackOfProof(r, step), ro.diagnoseStep(r, step))
	case r.job.awaitsBalancerSettings(r.rec.Back):
		ro.checkBalancerSettings(r, step)
	case ro.awaitsAnnouncement(r.job, r.rec):
		ro.checkAnnouncement(r, step)
	case ro.checkBake(r, step) && ro.checkSidecars(r, step) && ro.checkGate(r, step) && ro.checkPromotion(r, step) &&
		(!step.Last() || ro.checkConfirmation(r, step) && ro.switchTraffic(r, n, step) && !ro.awaitTraffic(r)):
		ro.completeStep(r, n, step.Last())
	}
}

// checkProgressDeadline fails a deploy if no further instance has become ready for too long, or if instances do not
// stay ready.
func (ro *rollouts) checkProgressDeadline(r *rollout, step steps.Step) {
	if !ro.mesos.subscribed {
		return // checked again on subscription
	}
	if ro.holdDeadline(r) {
		return
	}
	if ro.awaitDeadline(r, step) {
		return
	}
	if ro.extendDeadline(r) {
		return
	}
	if blocked := ro.blockedInstances(r, step); len(blocked) > 0 {
		ro.skipOrFail(r, blocked)
		return
	}
	if r.rec.FirstStableAt != 0 {
		ro.failDeploy(r, fmt.Sprintf("%s: its instances did not stay ready for %s, even after another %s: %s",
			step.Title(), step.Bake, r.policy.Deadline, ro.notReadyReason(r, step)), ro.diagnoseStep(r, step))
		return
	}
	ro.failDeploy(r, fmt.Sprintf("no instance became ready within %s: %s",
		r.policy.Deadline, ro.notReadyReason(r, step)), ro.diagnoseStep(r, step))
}

// checkBake reports whether the deploy step's instances have served for its bake time, and sets a timer if not.
func (ro *rollouts) checkBake(r *rollout, step steps.Step) bool {
	if step.Bake == 0 || r.rec.Promoted || r.rec.PromotedFully {
		return true
	}
	due := ro.afterStall(max(ro.countsFrom(r.rec.StableAt)+step.Bake.Millis(), ro.mesos.since+resendTime))
	if ro.mesos.subscribed && due <= ro.now {
		if due = ro.confirmBake(r, step, due); due <= ro.now {
			return true
		}
	}
	ro.setPhase(r, phaseBaking)
	if ro.mesos.subscribed {
		ro.touchAt(r.job, due)
	}
	return false
}

// gateRetry is the delay beyond the gate's interval after which a lost query is resent, in ms.
const gateRetry = 30_000

// checkGate reports whether the deploy step's gate, if any, has passed. Until then it polls the gate, and fails the
// deploy at the gate's deadline.
func (ro *rollouts) checkGate(r *rollout, step steps.Step) bool {
	if step.Checks == nil || step.Checks.Gate == nil || r.rec.GatePassed || r.rec.Promoted || r.rec.PromotedFully {
		return true
	}
	ro.setPhase(r, phaseGate)
	gate := step.Checks.Gate
	if r.rec.GateAt == 0 {
		ro.editRollout(r).GateAt = ro.now
	}
	deadline := r.policy.FailsAt(r.rec, step, ro.since())
	if deadline <= ro.now {
		msg := r.rec.GateResponse
		if msg == "" {
			msg = "it did not respond"
		}
		ro.failDeploy(r, fmt.Sprintf("%s: the gate %s did not pass within %s: %s",
			step.Title(), gate.URL, gate.Deadline, msg),
			r.diagnoseGate(fmt.Sprintf("The gate did not pass within %s", gate.Deadline), msg))
		return false
	}
	ro.touchAt(r.job, deadline)
	next := r.gateQueriedAt + gate.Interval.Millis()
	if r.gatePending {
		next += gateRetry
	}
	if r.gateQueriedAt != 0 && next > ro.now {
		ro.touchAt(r.job, next)
		return false
	}
	r.gateQueriedAt, r.gatePending = ro.now, true
	ro.touchAt(r.job, ro.now+gate.Interval.Millis()+gateRetry)
	ro.ready.GateQueries = append(ro.ready.GateQueries,
		GateQuery{URL: gate.URL, Step: r.rec.Step, Question: api.GateQuestion{
			Job: r.job.rec.Key, Deploy: r.deploy.rec.Number, From: r.deploy.rec.From, Step: step.Label(),
			Instances: step.Target(), Digest: r.deploy.rec.Digest}})
	return false
}

// handleGateResponse applies a gate's decision to its deploy.
func (ro *rollouts) handleGateResponse(e GateResponse) {
	j := ro.jobByKey[e.Job]
	if j == nil || j.rollout == nil {
		return
	}
	r := j.rollout
	if r.deploy.rec.Number != e.Deploy || r.rec.Step != e.Step || r.rec.Phase != phaseGate {
		return // for an earlier step
	}
	r.gatePending = false
	msg := redactedText(e.Reason)
	switch e.Decision {
	case api.GateGo:
		rec := ro.editRollout(r)
		rec.GatePassed, rec.GateResponse = true, msg
		ro.emitDeploy(j, r.deploy, "deploy.gate_passed", msg)
	case api.GateStop:
		if msg == "" {
			msg = "it gave no reason"
		}
		ro.failDeploy(r, fmt.Sprintf("%s: the gate responded with stop: %s", r.step(int(j.rec.Instances)).Title(), msg),
			r.diagnoseGate("The gate stopped the deploy", msg))
	default:
		if r.rec.GateResponse != msg {
			ro.editRollout(r).GateResponse = msg
			ro.emitDeploy(j, r.deploy, "deploy.gate_waits", msg)
		}
	}
	ro.touch(j)
}

// checkPromotion reports whether the deploy step was promoted or needs no promotion.
func (ro *rollouts) checkPromotion(r *rollout, step steps.Step) bool {
	if !step.Manual || r.rec.Promoted || r.rec.PromotedFully {
		return true
	}
	if r.rec.Phase != phasePromotion {
		ro.setPhase(r, phasePromotion)
		ro.emitDeploy(r.job, r.deploy, "deploy.awaits_promotion", step.Label())
	}
	return false
}

// completeStep starts the next deploy step, or ends the deploy after the last one.
func (ro *rollouts) completeStep(r *rollout, n int, last bool) {
	if last {
		ro.succeed(r, n)
		return
	}
	if r.policy.Step(r.rec.Step+1, n).IsCanary {
		ro.enrolMoved(r, n)
	}
	rec := ro.editRollout(r)
	rec.Step++
	rec.StepAt, rec.ProgressAt = ro.now, ro.now
	rec.MaxStable, rec.StableAt, rec.FirstStableAt = 0, 0, 0
	rec.GateAt, rec.GatePassed, rec.GateResponse, rec.Promoted, rec.StepFailures = 0, false, "", false, 0
	step := r.step(n)
	rec.MaxStable = uint32(step.Before())
	r.gateQueriedAt, r.gatePending = 0, false
	ro.setPhase(r, phaseMoving)
	ro.emitDeploy(r.job, r.deploy, "deploy.step", fmt.Sprintf("%s: %d of %d instances", step.Label(), step.Target(), n))
	ro.touch(r.job) // start the next deploy step immediately
}

// enrolMoved makes canary steps count the instances beyond the current one that have moved to its version already, as
// after a scale or the return of an agent.
func (ro *rollouts) enrolMoved(r *rollout, n int) {
	members, version := r.members(r.step(n)), r.deploy.class.version()
	for position := range n {
		number := r.job.rec.InstanceAt(position)
		i, isListed := slices.BinarySearch(r.rec.Early, number)
		if isListed || members.Has(position) {
			continue
		}
		s := r.job.slot(number)
		t := s.onVersion(version)
		if hasMoved := t != nil && t.launched() || s.state().Committed == version; hasMoved {
			ro.editRollout(r).Early = slices.Insert(slices.Clone(r.rec.Early), i, number)
		}
	}
}

// checkKeep ends a blue-green deploy's rollout, and with it the old set, when its time is over.
func (ro *rollouts) checkKeep(r *rollout) {
	if ro.now < r.rec.KeepUntil {
		ro.touchAt(r.job, r.rec.KeepUntil)
		return
	}
	ro.endRollout(r, r.takeoverReason())
	ro.emitDeploy(r.job, r.deploy, "deploy.old_set_stopped", "")
	ro.retention.pruneDeploys(r.job)
	ro.touch(r.job)
}

func (r *rollout) takeoverReason() string {
	return fmt.Sprintf("the tasks of deploy %d have replaced it", r.deploy.rec.Number)
}

// notReadyReason describes what the first instance that does not serve is waiting for.
func (ro *rollouts) notReadyReason(r *rollout, step steps.Step) string {
	for instance := range r.instancesOf(step) {
		if !ro.isStable(r, instance) {
			return ro.services.describeInstance(r, r.deploy.class.version(), instance, r.job.stopWait,
				ro.offers.explainTask)
		}
	}
	return "the service has no instances"
}

// describeUnready describes the first instance whose task of a version is not ready, "" if there is none.
func (ro *rollouts) describeUnready(r *rollout, version reconcile.Version, n int, explain func(*task) string) string {
	for i := range n {
		instance := r.job.rec.InstanceAt(i)
		if s := r.job.slot(instance); s.onVersion(version) != nil && s.ready(version) == nil {
			return ro.services.describeInstance(r, version, instance, "", explain)
		}
	}
	return ""
}

// reopenStep restarts a deploy step that was stable until instances came or went, or were stopped or lost. That is no
// failure of the deploy.
func (ro *rollouts) reopenStep(r *rollout, step steps.Step, stable int) {
	if stable >= step.Target() || r.rec.StableAt == 0 {
		return
	}
	for instance := range r.instancesOf(step) {
		if !ro.isStable(r, instance) && r.hasLostReadiness(instance) {
			return
		}
	}
	ro.restartStep(r, stable)
}

// restartStep gives a deploy step with a number of stable instances its whole deadline again.
func (ro *rollouts) restartStep(r *rollout, stable int) {
	rec := ro.editRollout(r)
	rec.FirstStableAt, rec.GateAt = 0, 0
	rec.ProgressAt, rec.MaxStable = ro.now, uint32(stable)
	ro.setPhase(r, phaseMoving)
}

// hasLostReadiness reports whether the deploy's task of an instance has stopped being ready by its own fault.
func (r *rollout) hasLostReadiness(number uint32) bool {
	s := r.job.slot(number)
	t := s.find(func(t *task) bool { return t.class.version() == r.deploy.class.version() && t.rec.ReadyAt != 0 })
	switch {
	case t == nil:
		return s.state().Served == r.deploy.class.version() && s.state().Exit == instance.Crashed
	case t.rec.Infrastructure, t.rec.Proven:
		return false
	case t.rec.State == taskKilling: // by its executor, or else by an operator of Mesos
		return t.rec.Exited || !t.passesChecks()
	}
	return t.rec.State == taskRunning
}

// recordProgress records a new maximum of stable instances in this deploy step, and when all of them became stable.
func (ro *rollouts) recordProgress(r *rollout, stable, target int) {
	if stable > int(r.rec.MaxStable) {
		rec := ro.editRollout(r)
		rec.MaxStable, rec.ProgressAt = uint32(stable), ro.now
		if !r.rec.Paused {
			ro.emitDeploy(r.job, r.deploy, "deploy.progressed", ro.describeProgress(r))
		}
	}
	switch all := stable >= target; {
	case all && r.rec.StableAt == 0:
		rec := ro.editRollout(r)
		rec.StableAt = ro.now
		rec.AwaitsAgent = false
		if rec.FirstStableAt == 0 {
			rec.FirstStableAt = ro.now
		}
	case !all && r.rec.StableAt != 0:
		ro.editRollout(r).StableAt = 0
	}
}

// isStable reports whether the deploy step no longer waits for an instance: it is ready, or excused.
func (ro *rollouts) isStable(r *rollout, instance uint32) bool {
	return r.job.isReadyOn(instance, r.deploy.class.version()) || r.isOutOfRetries(instance) ||
		ro.isBeyondCapacity(r, instance) || ro.excusesDamage(r, instance)
}

// isBeyondCapacity reports whether only autoscaling wants an instance, and the cluster has had no room for it.
func (ro *rollouts) isBeyondCapacity(r *rollout, instance uint32) bool {
	autoscale := r.deploy.class.spec.Autoscale
	if autoscale == nil || int(instance) < max(autoscale.MinInstances(), 1) {
		return false
	}
	s := r.job.slot(instance)
	return s.onVersion(r.deploy.class.version()) != nil && ro.services.isUnplaced(r, s)
}
