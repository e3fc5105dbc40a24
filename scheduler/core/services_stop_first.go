package core

import (
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
)

// A task stops before its replacement serves if its job says so, or if the new one does not fit next to it. Otherwise a
// service with an instance on every host, and a limit of one per host, could never replace anything.

// capacityWait is how long a new task waits for capacity next to the old one, in ms, because more offers may be on
// their way.
const capacityWait = 5_000

// CheckStop implements reconcile.Placement. Unless it allows the stop, it schedules another reconciliation.
func (sv *services) CheckStop(id string, version reconcile.Version) reconcile.Verdict {
	old := sv.taskByID[id]
	j, instance := old.job, old.rec.Instance
	if !sv.hasScanBudget(j) {
		return reconcile.Verdict{IsDeferred: true}
	}
	s, next := j.slot(instance), j.classOf(version)
	replacement := s.onVersion(next.version())
	stop := placement.Stop{Task: old.rec, Class: old.Class(), Next: next.placing, Pin: s.agent,
		Priority: sv.priority(j, int32(next.spec.Priority)), IsQueued: replacement != nil && replacement != old}
	if next.isStateful() {
		stop.Demand = sv.placer.Reserver.Compare(next.placing, instance)
		if !stop.Demand.IsMet && stop.Demand.Wait == "" && len(s.live) == 1 {
			sv.touchAt(j, sv.now)
			return reconcile.Verdict{NeedsReservation: true}
		}
	}
	if !sv.mesos.subscribed || sv.inRestoreGrace() {
		stop.Demand.Wait = sv.offers.explain(next, next.placing).Summary
	}
	agent, obstacle := sv.placer.CheckStop(stop)
	if obstacle != "" {
		sv.touchAt(j, sv.now+capacityWait) // nothing touches the job when resources become free, or an agent returns
		return reconcile.Verdict{Obstacle: obstacle}
	}
	if isElsewhere := agent != "" && agent != old.rec.Agent; isElsewhere && sv.isRestartQueued(old, next) {
		sv.touchAt(j, sv.now+listPoll)
		return reconcile.Verdict{IsDeferred: true}
	}
	dependencies := sv.checkDependencies(old, next, agent)
	if dependencies.Obstacle != "" {
		return dependencies
	}
	// Both are requested together. One after the other, each result could expire while the other is awaited.
	if sv.awaitFreshList(old) {
		sv.touchAt(j, sv.now+listPoll)
		return reconcile.Verdict{IsDeferred: true}
	}
	if dependencies.IsDeferred {
		return dependencies
	}
	return reconcile.Verdict{Agent: agent}
}

// isRestartQueued reports whether another instance has just lost its task, and may still take capacity that seems free.
func (sv *services) isRestartQueued(old *task, next *class) bool {
	isRecent := sv.now < old.job.restartsAt+capacityWait
	return sv.snapshot.hasRestart || isRecent && old.Class().Queued()+next.placing.Queued() > 0
}

// CanRun implements reconcile.Placement.
func (sv *services) CanRun(id string, version reconcile.Version) bool {
	j := sv.taskByID[id].job
	awaitsFirstList := !sv.mesos.listed && sv.now < sv.leader.GetElectedAt()+maxListWait
	awaitsList := awaitsFirstList || sv.mesos.listed && !sv.placer.KnowsSizes() // the last one had no agent
	canRun := !awaitsList && sv.placer.FitsIdleAgent(j.classOf(version).placing) && !sv.lacksAgentsInOutage(j)
	if !canRun {
		sv.touchAt(j, sv.now+capacityWait) // nothing touches the job when an agent joins
	}
	return canRun
}

// CanOverlap implements reconcile.Placement.
func (sv *services) CanOverlap(id string, version reconcile.Version) bool {
	old := sv.taskByID[id]
	hasUnlistedAgents := sv.areAgentsRecovering() // they are reregistering with a new master
	return hasUnlistedAgents || sv.placer.CanOverlap(old.job.classOf(version).placing, old.rec)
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
	case j.wait == nil: // otherwise it has had its turn
		j.wait = j.rec.Wait
		sv.touchAt(j, sv.now+sharedPassInterval)
	}
	return false
}

// NeedsCapacity implements reconcile.Placement.
func (sv *services) NeedsCapacity(pendingID, oldID string) bool {
	t, old := sv.taskByID[pendingID], sv.taskByID[oldID]
	if t.rec.State != taskPending || old.stopping() || old.rec.State == taskUnreachable {
		return false
	}
	if !sv.mesos.subscribed || sv.inRestoreGrace() {
		sv.touchAt(t.job, sv.now+capacityWait) // a subscription touches only jobs with a deploy
		return false
	}
	if t.class.isStateful() && sv.placer.Reserver.AgentOf(t) != "" {
		return true
	}
	if sv.isFailing(t) { // it must not displace one that serves
		return false
	}
	if t.rec.Pin != "" {
		return sv.pinnedNeedsCapacity(t, old)
	}
	return sv.fitsNowhere(t) || sv.fitsOnlyOnBroken(t, old)
}

// isFailing reports whether a pending task follows a crash, and is likely to crash too. One crash does not show that
// if its spec is known to work.
func (sv *services) isFailing(t *task) bool {
	j := t.job
	hasFailedInDeploy := t.countsForDeploy() && j.rollout.rec.Failures[t.rec.Instance] > 0 // even before a pause
	if followsCrash := t.rec.QuickFailures > 0 && !t.rec.FollowsLoss; !followsCrash && !hasFailedInDeploy {
		return false
	}
	stable := j.deploy(j.rec.Stable)
	isStable := stable != nil && stable.rec.Digest == t.class.deploy.rec.Digest
	servesElsewhere := j.rollout != nil && j.rollout.rec.HasBeenReady
	return sv.isCrashLooping(t) || !(isStable || servesElsewhere)
}

// fitsNowhere reports whether a pending task has waited long enough to show that no agent has room for it.
func (sv *services) fitsNowhere(t *task) bool {
	since, limited := sv.awaitsCapacitySince(t, 0), sv.placer.LimitedEverywhere(t.Class())
	if due := since + capacityWait; due > sv.now && !limited {
		sv.touchAt(t.job, due)
		return false
	}
	sv.touchAt(t.job, sv.now+capacityWait) // nothing touches the job when resources become free
	return limited || sv.placer.FitsNowhere(t.Class(), sv.now-since)
}

// pinnedNeedsCapacity is NeedsCapacity for a task that has only one agent to choose from.
func (sv *services) pinnedNeedsCapacity(t, old *task) bool {
	waited := sv.now - sv.awaitsCapacitySince(t, 0)
	sv.touchAt(t.job, sv.now+capacityWait)
	awaitsSameAgent := t.Queued() && t.rec.Pin == old.rec.Agent
	hasHadItsTime := waited >= capacityWait || t.Class().NeedsPortOf(old.rec)
	return awaitsSameAgent && hasHadItsTime && sv.placer.LacksRoom(t, waited)
}

// scheduleCapacityCheck schedules a call of NeedsCapacity for a task that was just created beside
// another, or beside a set without traffic.
func (sv *services) scheduleCapacityCheck(cl *class) {
	if cl.placing.HasLimits() {
		sv.touchAt(cl.job, sv.now) // the limits may already rule out all agents
	} else {
		sv.touchAt(cl.job, sv.now+capacityWait)
	}
}
