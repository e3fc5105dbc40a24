package core

import (
	"fmt"
	"slices"
)

// reconcileService moves a service toward its desired state as far as it may now. It runs after every change and is
// stateless: a deploy's progress is in its rollout.
func (ro *rollouts) reconcileService(j *job) {
	j.spareKnown = false
	ro.services.updateKept(j)
	defer ro.services.updateKept(j)
	wanted := int(j.rec.Instances)
	if j.rec.Paused || j.rec.Removing {
		wanted = 0
	}
	for i := len(j.slots) - 1; i >= int(j.rec.InstanceAt(wanted)); i-- { // the highest first
		if phase := j.summaryOf(uint32(i)).phase; phase != slotEmpty && phase != slotStopping {
			ro.stopUnwanted(j, j.slots[i])
		}
	}
	for _, instance := range j.rec.Vacant {
		ro.stopUnwanted(j, j.slot(instance))
	}
	switch r := j.rollout; {
	case j.rec.Paused || j.rec.Removing, j.target().rec.AwaitsBefore():
	case r == nil:
		ro.services.rebalanceSoon(j)
		for i := range wanted {
			instance := j.rec.InstanceAt(i)
			if phase := j.summaryOf(instance).phase; phase == slotEmpty || phase == slotChanging {
				ro.services.maintainInstance(j, j.slot(instance), instance)
			}
		}
	case r.rec.IsBefore():
		ro.keepInstances(r, wanted)
	case ro.lacksAgents(j) != "":
		ro.awaitAgents(r)
	case r.rec.Phase == phaseRollingBack:
		ro.advanceRollback(r, wanted)
	case r.rec.Phase == phaseKeeping:
		ro.keepOldSet(r, wanted)
	default:
		ro.advance(r, wanted)
	}
	ro.services.recordStopWait(j)
	ro.services.checkRecovered(j, wanted)
}

// stopUnwanted stops the tasks of a slot that should have none.
func (ro *rollouts) stopUnwanted(j *job, s *slot) {
	for _, t := range slices.Clone(s.live) {
		if !t.stopping() && !j.outlastsInstance(t) && ro.takeInstanceChange(j) {
			ro.tasks.stop(t, j.stopReason())
		}
	}
}

func (j *job) stopReason() string {
	switch {
	case j.rec.Removing:
		return "the job is removed"
	case j.rec.Paused:
		return "the job is paused"
	case j.isPerAgent():
		return "the job is per-agent, and its agent has left, does not match, or has another instance"
	}
	return fmt.Sprintf("scaled down to %d", j.rec.Instances)
}
