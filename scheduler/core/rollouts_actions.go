package core

import (
	"cmp"
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core/rollout"
)

// advance asks package rollout how a deploy goes on, and does that.
func (ro *rollouts) advance(r *jobRollout) {
	d := ro.describe(r)
	for _, action := range ro.decide(r, d, ro.clockFor(r.job, r.savedAt())) {
		ro.perform(r, d, action)
	}
	awaitsEnd := r.rec.Phase == phaseFinishing || r.rec.Phase == phaseRollingBack
	if !r.gone && awaitsEnd && !ro.isHeld(r) {
		r.job.wait = cmp.Or(r.job.wait, d.wait)
	}
}

// decide stores the next record of a rollout, and returns the actions that go with it.
func (ro *rollouts) decide(r *jobRollout, d *description, clock rollout.Clock) []rollout.Action {
	next, actions := rollout.Next(r.rec, &d.Service, clock)
	if next != r.rec {
		ro.editRollout(r)
		r.rec = next
		ro.offers.countDeploying(r.job)
	}
	return actions
}

func (ro *rollouts) perform(r *jobRollout, d *description, action rollout.Action) {
	switch a := action.(type) {
	case rollout.Wake:
		if a.At <= ro.now {
			ro.touch(r.job)
		} else {
			ro.touchAt(r.job, a.At)
		}
	case rollout.Tell:
		ro.tell(r, a.News)
	case rollout.QueryGate:
		ro.queryGate(r)
	case rollout.Switch:
		ro.editJob(r.job).Switching = r.deploy.rec.Number
		ro.touch(r.job)
	case rollout.CancelSwitch:
		ro.endSwitch(r.job)
	case rollout.SwitchBack:
		ro.switchBack(r)
	case rollout.Skipped:
		ro.goOnWithout(r, a.Instances)
	case rollout.Succeed:
		ro.succeed(r)
	case rollout.EndReturn:
		ro.endReturn(r)
	case rollout.StopOldSet:
		ro.stopOldSet(r)
	case rollout.Fail:
		cause, root := ro.explainFailure(r, d, a)
		ro.failDeploy(r, a.Remedy, cause, root)
	default:
		panic(fmt.Sprintf("core: unexpected action %T in phase %s", a, r.rec.Phase))
	}
}

func (ro *rollouts) tell(r *jobRollout, news rollout.News) {
	j, n := r.job, int(r.job.rec.Instances)
	switch news {
	case rollout.Progressed:
		text := ro.describeProgress(r)
		if j.isRollingBack() {
			text = fmt.Sprintf("%d of %d instances are back on deploy %d", r.countBack(), n, r.rec.Back)
		}
		ro.emitDeploy(j, r.deploy, "deploy.progressed", text)
	case rollout.StepBegan:
		step := r.step(n)
		if step.IsCanary {
			ro.enrolMoved(r, r.policy.Step(r.rec.Step-1, n))
		}
		r.gateQueriedAt, r.gatePending = 0, false
		ro.emitDeploy(j, r.deploy, "deploy.step", fmt.Sprintf("%s: %d of %d instances", step.Label(), step.Target(), n))
		ro.touch(j)
	case rollout.AwaitsPromotion:
		ro.emitDeploy(j, r.deploy, "deploy.awaits_promotion", r.step(n).Label())
	case rollout.PulseMissed:
		ro.emitDeploy(j, r.deploy, "deploy.held", fmt.Sprintf("no pulse for %s", r.policy.Pulse))
	}
}

// isHeld reports whether a deploy is paused, or lacks its pulse.
func (ro *rollouts) isHeld(r *jobRollout) bool {
	return rollout.IsHeld(r.rec, r.policy, rollout.Clock{Now: ro.now, ObservedSince: ro.since()})
}

// goOnWithout tells of instances that a rollout has skipped.
func (ro *rollouts) goOnWithout(r *jobRollout, numbers []uint32) {
	j := r.job
	for _, number := range numbers {
		if t := j.slot(number).blockedByAgent(); t != nil && ro.services.CanRun(t.rec.Id, r.goal().version()) {
			ro.stopOutdatedAway(j, number)
		}
	}
	text := "the deploy goes on without some agents: " + ro.describeBlocked(j, numbers)
	if r.isRollback() {
		text = "the rollback goes on without some instances: " + ro.describeSkipped(r, numbers)
	}
	ro.emitDeploy(j, r.deploy, "deploy.progressed", text)
	ro.touch(j)
}
