package core

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// evaluateStep starts the next deploy step if the current one is complete, and fails the deploy if it takes too long.
func (ro *rollouts) evaluateStep(r *rollout, n int, step steps.Step) {
	switch {
	case r.rec.StableAt == 0:
		r.switching = false
		interrupted := r.rec.Phase == phaseBaking
		ro.setPhase(r, phaseMoving)
		if interrupted && step.Checks != nil && step.Checks.Healthy {
			ro.failDeploy(r, fmt.Sprintf("%s: an instance stopped being ready during the bake: %s",
				step.Label(), ro.notReadyReason(r, step.Target())))
			return
		}
		ro.checkProgressDeadline(r, step)
	case n == 0: // nothing runs, so there is nothing to wait for
		ro.completeStep(r, n, step.Last())
	case ro.checkBake(r, step) && ro.checkGate(r, step) && ro.checkPromotion(r, step) &&
		(!step.Last() || ro.checkNewSet(r, n) && ro.switchBalancer(r, n)):
		ro.completeStep(r, n, step.Last())
	}
}

// checkProgressDeadline fails a deploy if no further instance has become ready for too long, or if instances do not
// stay ready.
func (ro *rollouts) checkProgressDeadline(r *rollout, step steps.Step) {
	if !ro.mesos.subscribed {
		return // checked again on subscription
	}
	if due := r.policy.FailsAt(r.rec, step, ro.deadlineStart(r)); due > ro.now {
		ro.touchAt(r.job, due)
		return
	}
	if blocked := ro.blockedInstances(r, step); len(blocked) > 0 {
		ro.skipOrFail(r, blocked)
		return
	}
	if r.rec.FirstStableAt != 0 {
		ro.failDeploy(r, fmt.Sprintf("%s: its instances did not stay ready for %s, even after another %s: %s",
			step.Label(), step.Bake, r.policy.Deadline, ro.notReadyReason(r, step.Target())))
		return
	}
	ro.failDeploy(r, fmt.Sprintf("no instance became ready within %s: %s",
		r.policy.Deadline, ro.notReadyReason(r, step.Target())))
}

// resendTime is the time after a subscription, in ms, by which Mesos has resent all earlier updates.
const resendTime = 5_000

// checkBake reports whether the deploy step's instances have served for its bake time, and sets a timer if not.
func (ro *rollouts) checkBake(r *rollout, step steps.Step) bool {
	if step.Bake == 0 || r.rec.Promoted || r.rec.PromotedFully {
		return true
	}
	due := ro.afterStall(max(ro.countsFrom(r.rec.StableAt)+step.Bake.Millis(), ro.mesos.since+resendTime))
	if ro.mesos.subscribed && due <= ro.now {
		return true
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
			step.Label(), gate.URL, gate.Deadline, msg))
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
		ro.failDeploy(r, fmt.Sprintf("%s: the gate responded with stop: %s", r.step(int(j.rec.Instances)).Label(), msg))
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

// switchBalancer switches the load balancer, if any, to the new set of a blue-green deploy, and reports whether that is
// complete.
func (ro *rollouts) switchBalancer(r *rollout, n int) bool {
	if !r.isBlueGreen() || r.deploy.class.spec.Balancer == nil {
		return true
	}
	r.switching = true
	for i := range n {
		if t := r.job.slot(uint32(i)).ready(r.deploy.class.gen); t != nil && t.upstream != upstreamAdded {
			return false
		}
	}
	return true
}

// completeStep starts the next deploy step, or ends the deploy after the last one.
func (ro *rollouts) completeStep(r *rollout, n int, last bool) {
	if last {
		ro.succeed(r, n)
		return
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

// succeed ends a deploy whose last step is complete. A blue-green deploy switches the
// endpoints in this entry, and keeps its old set for a while.
func (ro *rollouts) succeed(r *rollout, n int) {
	j, d := r.job, r.deploy
	reason := ""
	for i := range n {
		instance := j.rec.InstanceAt(i)
		if r.isOutOfRetries(instance) && !r.rec.Skipped[instance] && j.slot(instance).ready(d.class.gen) == nil {
			reason = fmt.Sprintf("instance %d keeps failing, which is tolerated: %s",
				instance, lastFailure(r, instance))
		}
	}
	if note := ro.coverageNote(r); note != "" {
		reason = strings.TrimPrefix(reason+"; "+note, "; ")
	}
	ro.editJob(j).Stable = d.rec.Number
	if !r.isBlueGreen() || *r.policy.Keep == 0 {
		if r.isBlueGreen() { // an old task that restarts later than the new one would replace it
			for i := range n {
				if s := j.slot(uint32(i)); s.ready(d.class.gen) != nil {
					ro.stopOthers(s, d)
				}
			}
		}
		ro.endDeploy(j, d, deploySucceeded, reason)
		return
	}
	rec := ro.editRollout(r)
	rec.KeepUntil = ro.now + r.policy.Keep.Millis()
	ro.editJob(j).Withheld = 0
	j.rec.ServingOnly = d.rec.Number
	ro.setPhase(r, phaseKeeping)
	ro.emitDeploy(j, d, "deploy.switched",
		fmt.Sprintf("the endpoints point to deploy %d; deploy %d keeps running for %s",
			d.rec.Number, r.rec.Back, *r.policy.Keep))
	ro.setDeployState(j, d, deploySucceeded, reason)
	ro.touch(j)
}

// stopOthers stops an instance's tasks of other generations than d's.
func (ro *rollouts) stopOthers(s *slot, d *deploy) {
	for t := s.onOtherGen(d.class.gen); t != nil; t = s.onOtherGen(d.class.gen) {
		ro.tasks.stop(t, fmt.Sprintf("deploy %d has taken over", d.rec.Number))
	}
}

// keepOldSet keeps both sets of a blue-green deploy running, and stops the old one when
// its time is over.
func (ro *rollouts) keepOldSet(r *rollout, n int) {
	gen := r.deploy.class.gen
	expired := ro.now >= r.rec.KeepUntil
	for i := range n {
		s := r.job.slot(uint32(i))
		if !s.hasLive(gen) && len(s.live) < 2 {
			ro.services.startInstance(r.deploy.class, s, uint32(i))
		}
		if expired {
			ro.stopOthers(s, r.deploy)
		}
	}
	if !expired {
		ro.touchAt(r.job, r.rec.KeepUntil)
		return
	}
	ro.emitDeploy(r.job, r.deploy, "deploy.old_set_stopped", "")
	ro.endRollout(r)
	ro.retention.pruneDeploys(r.job)
	ro.touch(r.job)
}

// notReadyReason describes what the first instance that does not serve is waiting for.
func (ro *rollouts) notReadyReason(r *rollout, n int) string {
	for i := range n {
		if instance := r.job.rec.InstanceAt(i); !ro.isStable(r, r.job.slot(instance), instance) {
			return ro.describeInstance(r, r.deploy.class.gen, instance, r.job.stopWait, ro.offers.explainTask)
		}
	}
	return "the service has no instances"
}

// describeUnready describes the first instance whose task of a generation is not ready, "" if there is none.
func (ro *rollouts) describeUnready(r *rollout, gen uint32, n int, explain func(*task) string) string {
	for i := range n {
		instance := r.job.rec.InstanceAt(i)
		if s := r.job.slot(instance); s.onGen(gen) != nil && s.ready(gen) == nil {
			return ro.describeInstance(r, gen, instance, "", explain)
		}
	}
	return ""
}

// describeInstance describes what keeps an instance from serving on a generation. explain says why a task is pending.
func (ro *rollouts) describeInstance(
	r *rollout, gen, instance uint32, stopWait string, explain func(*task) string,
) string {
	s := r.job.slot(instance)
	inst := steps.Instance{
		Number:     int(instance),
		Others:     len(s.live) > 0,
		StopWait:   stopWait,
		StopsFirst: r.policy.StopFirst,
		Pending:    func(rec *record.Task) string { return explain(ro.taskByID[rec.Id]) },
	}
	if t := s.onGen(gen); t != nil {
		inst.Task, inst.Balancer = t.rec, balancerOf(t) != nil && t.upstream != upstreamAdded
		if r.job.upstreams != nil {
			inst.Rejection = r.job.upstreams.rec.Rejection()
		}
	}
	if inst.Others {
		inst.Old = s.live[0].rec
	}
	if t := s.lastOn(gen); t != nil {
		inst.Ended = t.rec
	}
	return inst.WaitReason()
}

// unexplained gives no reason for a pending task. It is for texts that every reconciliation builds and records.
func unexplained(*task) string { return "" }

// reopenStep restarts a deploy step that was stable until instances came or went. That is no failure of the deploy.
func (ro *rollouts) reopenStep(r *rollout, stable, target int) {
	resized := r.resized
	r.resized = false
	if resized && stable < target && r.rec.StableAt != 0 {
		rec := ro.editRollout(r)
		rec.FirstStableAt, rec.GateAt, rec.ProgressAt, rec.MaxStable = 0, 0, ro.now, uint32(stable)
		ro.setPhase(r, phaseMoving)
	}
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
		if rec.FirstStableAt == 0 {
			rec.FirstStableAt = ro.now
		}
	case !all && r.rec.StableAt != 0:
		ro.editRollout(r).StableAt = 0
	}
}

// isStable reports whether the deploy step no longer waits for an instance: it serves, or its failures are tolerated.
func (ro *rollouts) isStable(r *rollout, s *slot, instance uint32) bool {
	return s.ready(r.deploy.class.gen) != nil || r.isOutOfRetries(instance)
}
