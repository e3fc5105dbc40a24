package core

import (
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// description is a service as its rollout sees it.
type description struct {
	rollout.Service
	// wait words Service.Blocker, if only the rollout knows of that.
	wait *record.Wait
	// excusedFault is the passing fault that keeps an excused instance down, or None.
	excusedFault rollout.Blocker
}

func (ro *rollouts) newDescription(r *jobRollout) *description {
	return &description{Service: rollout.Service{
		Job: r.job.rec, Deploy: r.deploy.rec, Policy: r.policy, KeepsData: func() bool { return ro.keepsData(r) },
	}}
}

// describe gathers what package rollout decides by. It is valid until the next call.
func (ro *rollouts) describe(r *jobRollout) *description {
	j, d := r.job, ro.newDescription(r)
	d.Blocker = ro.lacksAgents(j)
	switch {
	case r.rec.Phase == phaseKeeping:
	case r.awaitsSwitchBack() && ro.canSwitchBack(r):
		d.CanSwitchBack = true
	case r.awaitsServerSetBack():
		d.Blocker, d.wait = rollout.Unlisted, &record.Wait{Kind: waitServerSet}
	case d.Blocker != rollout.None:
		ro.addFault(j, &d.Waits)
	default:
		ro.describeInstances(r, d)
		ro.describeStep(r, d)
	}
	return d
}

func (ro *rollouts) describeInstances(r *jobRollout, d *description) {
	j, version := r.job, r.goal().version()
	members := r.members(d.Step(r.rec))
	d.Instances = ro.waiting[:0]
	size := int(j.rec.Instances)
	if r.awaitsSwitchBack() {
		size = r.oldSetSize()
	}
	for position := range size {
		number := j.rec.InstanceAt(position)
		isDue := members.Has(position)
		_, isSteady := j.steadyOn(number)
		switch {
		case j.isReadyOn(number, version):
			d.Works = d.Works || isDue && r.works(number)
		case isSteady && !isDue && len(ro.absent) == 0 && !r.isOutOfRetries(number): // it only waits for its turn
		default:
			in := ro.describeInstance(r, d, number, isDue)
			if r.isOutOfRetries(number) && rollout.BlameOf(in.Blocker) != rollout.Nobody {
				d.GivenUp = append(d.GivenUp, in)
			} else {
				d.Instances = append(d.Instances, in)
			}
		}
	}
	ro.waiting = d.Instances
}

func (ro *rollouts) describeInstance(r *jobRollout, d *description, number uint32, isDue bool) rollout.Instance {
	s, version := r.job.slot(number), r.goal().version()
	in := ro.waitingInstance(r.job, number, s.onVersion(version))
	in.IsDue, in.KeepsOthers = isDue, s.onOtherVersion(version) != nil
	in.HasRelapsed = r.rec.StableAt != 0 && r.hasRelapsed(s)
	in.WasDown = r.isRollback() && r.wasDown(s)
	if !isDue {
		return in
	}
	if excuse := ro.excuseOf(r, number); excuse != rollout.None {
		if rollout.BlameOf(in.Blocker) == rollout.PassingFault {
			d.excusedFault = in.Blocker
		}
		in.Blocker = excuse
	}
	return in
}

// excuseOf returns why a rollout does not wait for an instance that is not ready, or None.
func (ro *rollouts) excuseOf(r *jobRollout, number uint32) rollout.Blocker {
	s := r.job.slot(number)
	switch isReturning := r.job.isRollingBack(); {
	case r.awaitsSwitchBack():
		return rollout.None
	case isReturning && r.isUntouchedAndUnready(s), r.isRollback() && ro.services.isLeftBehind(r, s):
		return rollout.Damage
	case isReturning:
		return rollout.None
	case ro.excusesDamage(r, number):
		return rollout.Damage
	case ro.isBeyondCapacity(r, number):
		return rollout.Optional
	}
	return rollout.None
}

// isBeyondCapacity reports whether only autoscaling wants an instance, and the cluster has had no room for it. Until the
// version has been ready, it may be the only one that could try it.
func (ro *rollouts) isBeyondCapacity(r *jobRollout, instance uint32) bool {
	autoscale := r.deploy.class.spec.Autoscale
	if autoscale == nil || int(instance) < max(autoscale.MinInstances(), 1) || !r.rec.HasBeenReady {
		return false
	}
	s := r.job.slot(instance)
	return s.onVersion(r.deploy.class.version()) != nil && ro.services.isUnplaced(r, s)
}

// hasRelapsed reports whether the deploy's task of an instance has stopped being ready by its own fault.
func (r *jobRollout) hasRelapsed(s *slot) bool {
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

// describeStep adds what the step waits for besides its instances.
func (ro *rollouts) describeStep(r *jobRollout, d *description) {
	j, step := r.job, d.Step(r.rec)
	if r.isRollback() {
		d.Budget, d.Repetitions = r.rollbackBudget(step), r.countRepetitions()
	}
	switch {
	case !d.IsStable(r.rec):
		if j.wait.GetKind() == waitBudget {
			d.Blocker, d.Fault = rollout.Budget, d.excusedFault // that instance counts against availability.min
		}
		ro.addFault(j, &d.Waits)
	case r.awaitsSwitchBack():
		if t := ro.findUnconfirmed(j, r.goal().version()); t != nil {
			ro.addDoubt(t, &d.Waits)
			d.wait = ro.waitFor(t)
		}
	case j.isRollingBack():
		ro.describeReturnEnd(r, d)
	default:
		d.WasScaledByUser = r.wasScaledByUser()
		ro.describeBake(r, step, &d.Conditions)
		ro.describeSidecars(r, step, &d.Conditions)
		if step.Last() {
			ro.describeFinish(r, d)
		}
	}
}

// describeReturnEnd adds what still sends requests to another version, now that the instances are back.
func (ro *rollouts) describeReturnEnd(r *jobRollout, d *description) {
	j := r.job
	standsIn := func(t *task) bool {
		return !j.rec.HasInstance(t.rec.Instance) && t.class.version() != r.goal().version() && ro.serves(t)
	}
	if t := j.findLiveTask(standsIn); t != nil && !j.outlastsInstance(t) {
		d.Blocker, d.Fault, d.wait = rollout.Unconfirmed, d.excusedFault, ro.waitFor(t)
		return
	}
	ro.describeTraffic(r, d)
}

// describeBake has the executors confirm their tasks once the bake is over.
func (ro *rollouts) describeBake(r *jobRollout, step steps.Step, c *rollout.Conditions) {
	if r.rec.Phase != phaseBaking || step.Bake == 0 {
		return
	}
	c.BakeEnd = ro.afterStall(max(ro.countsFrom(r.rec.StableAt)+step.Bake.Millis(), ro.mesos.since+resendTime))
	if ro.mesos.subscribed && c.BakeEnd <= ro.now && !ro.isHeld(r) {
		c.BakeEnd = ro.confirmBake(r, step, c.BakeEnd)
	}
}

// describeFinish adds the first thing that keeps a stable last step from being a success.
func (ro *rollouts) describeFinish(r *jobRollout, d *description) {
	j := r.job
	hasInstances := j.rec.Instances > 0
	if hasInstances && j.awaitsBalancerSettings(r.rec.Back) {
		d.Blocker, d.wait = rollout.Balancer, &record.Wait{Kind: waitBalancerSettings}
		d.Conditions.Rejections = r.countRejections()
		return
	}
	if hasInstances && ro.awaitsAnnouncement(j, r.rec) {
		d.Blocker, d.wait = rollout.ServerSet, &record.Wait{Kind: waitServerSet}
		return
	}
	if t := ro.findDoubt(j, r.demand()); t != nil {
		ro.addDoubt(t, &d.Waits)
		d.wait = ro.waitFor(t)
		return
	}
	if hasInstances {
		ro.describeSwitch(r, d)
	}
	if hasInstances && d.Blocker == rollout.None && !d.Conditions.NeedsSwitch {
		ro.describeTraffic(r, d)
	}
}
