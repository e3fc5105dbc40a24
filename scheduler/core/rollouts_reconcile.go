package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
)

// reconcileService moves a service toward its desired state as far as it may now, and then checks the progress of its
// deploy. It runs after every change and is stateless: that progress is in the rollout.
func (ro *rollouts) reconcileService(j *job) {
	ro.services.updateKept(j)
	defer ro.services.updateKept(j)
	isOldDown := ro.watchOldVersion(j)
	p := ro.phaseOf(j)
	p.stopsBroken = isOldDown
	ro.services.converge(j, &p)
	ro.recordDependencyWait(j)
	ro.checkProgress(j)
	ro.services.recordStopWait(j)
	ro.services.checkRecovered(j, p.instances)
}

// phaseOf returns what a service should run now.
func (ro *rollouts) phaseOf(j *job) phase {
	n := int(j.rec.Instances)
	switch r := j.rollout; {
	case j.rec.Paused || j.rec.Removing:
		return phase{}
	case j.target().rec.AwaitsBefore():
		return phase{instances: n, isFrozen: true}
	case r == nil:
		return phase{instances: n}
	case r.rec.IsBefore(): // instances that a pause has stopped wait for the new spec
		return phase{instances: n, isFrozen: r.rec.FromPause}
	case ro.lacksAgents(j) != rollout.None:
		return phase{instances: n, isFrozen: true}
	case r.rec.Phase == phaseKeeping:
		return phase{instances: n, serving: r.deploy.class, withheld: r.fallback().class}
	case r.awaitsSwitchBack():
		return phase{instances: n, serving: j.classWithTraffic(),
			withheld: r.fallback().class, withheldSize: r.oldSetSize()}
	case r.awaitsServerSetBack():
		return phase{instances: n, serving: cmp.Or(j.classWithTraffic(), r.fallback().class),
			withheld: j.onlyClassOf((*task).isWithheld), keepsWithheld: true}
	case r.rec.Phase == phaseRollingBack:
		return ro.rollbackPhase(r, n)
	case r.isBlueGreen():
		return phase{instances: n, withheld: r.deploy.class, withheldSize: n}
	case ro.isHeld(r), r.hasLostTooManyAgents():
		return phase{instances: n, next: r.deploy.class, rest: reconcile.Paused}
	default:
		step := r.step(n)
		if step.IsCanary && j.isPerAgent() { // an earlier canary may have returned with its agent
			ro.enrolMoved(r, step)
		}
		return phase{instances: n, next: r.deploy.class, members: r.members(step), rest: reconcile.Later,
			batch: max(step.Target()-step.Before(), 1), isCanary: step.IsCanary, toleratesFailures: r.toleratesFailures()}
	}
}

// checkProgress advances the rollout of a service, if it has instances to move.
func (ro *rollouts) checkProgress(j *job) {
	switch {
	case j.rec.Paused, j.rec.Removing, j.target().rec.AwaitsBefore(), j.beforeRollout() != nil:
	case j.rollout != nil:
		ro.advance(j.rollout)
	default:
		ro.noteUnconfirmed(j)
		ro.services.rebalanceSoon(j)
	}
}
