package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// A task stops before its replacement serves if its job says so, or if the new one does not fit next to it. Otherwise a
// service with an instance on every host, and a limit of one per host, could never replace anything.

// capacityWait is how long a new task waits for capacity next to the old one, in ms, because more offers may be on
// their way.
const capacityWait = 5_000

// stopFirst stops a task for one of the class next, unless placement.CheckStop forbids that. spare is how many more
// instances may be unavailable. It reports whether it did, and otherwise notes why not.
func (sv *services) stopFirst(old *task, next *class, spare int, reason string) bool {
	j, instance := old.job, old.rec.Instance
	s := j.slot(instance)
	stop := placement.Stop{Task: old.rec, Class: old.Class(), Spare: spare, Next: next.placing, Pin: s.agent,
		Priority: sv.priority(j, int32(next.spec.Priority)), IsQueued: s.countActive() > 1}
	if spare > 0 && !sv.hasScanBudget(j) {
		return false
	}
	if spare > 0 && s.agent == "" && old.rec.Ready && !sv.placer.IsAbsent(old.rec.Agent) {
		stop.Spare -= sv.absentInstances(j)
	}
	if next.isStateful() {
		stop.Demand = sv.placer.Reserver.Compare(next.placing, instance)
		if !stop.Demand.IsMet && stop.Demand.Wait == "" && len(s.live) == 1 {
			sv.startInstance(next, s, instance) // it reserves what it lacks, and then waits for old
			sv.touchAt(j, sv.now)
			return false
		}
	}
	if !sv.mesos.subscribed || sv.inRestoreGrace() {
		stop.Demand.Wait = sv.offers.explain(next, next.placing).Summary
	}
	agent, obstacle := sv.placer.CheckStop(stop)
	if obstacle == "" && sv.awaitFreshList(old) {
		sv.touchAt(j, sv.now+listPoll)
		return false
	}
	if obstacle == "" {
		sv.tasks.stop(old, reason)
		if agent != "" {
			sv.keepPlace(old, agent)
		}
		return true
	}
	if j.stopWait == "" {
		j.stopWait = validText(fmt.Sprintf("instance %d keeps its old task: %s", instance, obstacle))
	}
	if spare > 0 {
		sv.touchAt(j, sv.now+capacityWait) // nothing touches the job when resources become free, or an agent returns
	}
	return false
}

// hasScanBudget reports whether this step may check another stop, which can take a scan of all agents. If not, it
// schedules the job again.
func (sv *services) hasScanBudget(j *job) bool {
	if sv.scanStep != sv.step {
		sv.scanStep, sv.scanLimit = sv.step, sv.placer.Visits+scanBudget
	}
	sv.placer.Visits++
	switch {
	case sv.placer.Visits < sv.scanLimit:
		return true
	case j.stopWait == "": // otherwise it has had its turn
		j.stopWait = j.rec.StopWait
		sv.touchAt(j, sv.now+sharedPassInterval)
	}
	return false
}

// recordStopWait records what stopFirst has noted since the last call.
func (sv *services) recordStopWait(j *job) {
	if j.rec.StopWait != j.stopWait {
		sv.editJob(j).StopWait = j.stopWait
	}
	j.stopWait = ""
}

// needsCapacityOf reports whether the pending task t cannot be placed while old runs.
func (sv *services) needsCapacityOf(t, old *task) bool {
	if t.rec.State != taskPending || old.stopping() || old.rec.State == taskUnreachable || !sv.mesos.subscribed ||
		sv.inRestoreGrace() {
		return false
	}
	if t.class.isStateful() && sv.placer.Reserver.AgentOf(t) != "" {
		return true
	}
	if last := t.job.slot(t.rec.Instance).lastOn(t.class.gen); t.rec.QuickFailures > 0 && last != nil &&
		!last.rec.Infrastructure {
		return false // a failing task must not displace one that serves
	}
	if t.rec.Pin != "" {
		return sv.pinnedNeedsCapacityOf(t, old)
	}
	since, limited := sv.awaitsCapacitySince(t, 0), sv.placer.LimitedEverywhere(t.Class())
	if due := since + capacityWait; due > sv.now && !limited {
		sv.touchAt(t.job, due)
		return false
	}
	sv.touchAt(t.job, sv.now+capacityWait) // nothing touches the job when resources become free
	return limited || sv.placer.FitsNowhere(t.Class(), sv.now-since)
}

// pinnedNeedsCapacityOf is needsCapacityOf for a task that has only one agent to choose from.
func (sv *services) pinnedNeedsCapacityOf(t, old *task) bool {
	waited := sv.now - sv.awaitsCapacitySince(t, 0)
	sv.touchAt(t.job, sv.now+capacityWait)
	return t.Queued() && t.rec.Pin == old.rec.Agent && (waited >= capacityWait || t.Class().NeedsPortOf(old)) &&
		sv.placer.LacksRoom(t, waited)
}

// scheduleCapacityCheck schedules a call of needsCapacityOf for a task that was just created beside
// another.
func (sv *services) scheduleCapacityCheck(cl *class) {
	if cl.placing.HasLimits() {
		sv.touchAt(cl.job, sv.now) // the limits may already rule out all agents
	} else {
		sv.touchAt(cl.job, sv.now+capacityWait)
	}
}
