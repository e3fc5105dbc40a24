package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// converge runs the reconciler for a phase of a service, and applies its actions.
func (sv *services) converge(j *job, p *phase) {
	service := sv.takeSnapshot(j, p)
	if len(service.Instances) == 0 {
		return
	}
	for action := range reconcile.Reconcile(service, sv) {
		switch a := action.(type) {
		case reconcile.Start:
			sv.applyStart(j, a)
		case reconcile.Stop:
			if a.Cause != reconcile.Surplus || sv.takeInstanceChange(j) {
				sv.applyStop(a, sv.describeStop(a))
			}
		case reconcile.Hasten:
			sv.tasks.hasten(sv.taskByID[a.Task])
		case reconcile.Wait:
			sv.applyWait(a)
		case reconcile.Swap:
			r := j.rollout
			sv.editRollout(r).Early = r.members(r.step(p.instances)).EarlyAfterSwap(j.rec, a.Broken, a.Member)
			sv.touch(j)
		}
	}
}

// dropWithheldSet ends the goal of the blue-green set that has no traffic. That cannot wait for the next
// reconciliation: only the rollout keeps this set out of the endpoints.
func (sv *services) dropWithheldSet(j *job, reason string) {
	var withheld reconcile.Service
	for i, s := range j.slots {
		for _, t := range slices.Clone(s.presumedLost) {
			if t.isWithheld() {
				sv.tasks.stop(t, reason)
			}
		}
		in := reconcile.Instance{Number: uint32(i)}
		for _, t := range s.live {
			if t.isWithheld() {
				in.Tasks = append(in.Tasks, sv.observe(t))
			}
		}
		withheld.Instances = append(withheld.Instances, in)
	}
	for action := range reconcile.Reconcile(withheld, sv) {
		sv.applyStop(action.(reconcile.Stop), reason) // an empty goal has no other actions
	}
}

func (sv *services) applyStart(j *job, start reconcile.Start) {
	cl, s := j.classOf(start.Version), j.slot(start.Instance)
	mayDisplaceTask := s.newest() != nil || j.hasWithheldSet()
	if mayDisplaceTask {
		sv.scheduleCapacityCheck(cl)
	}
	sv.startInstance(cl, s, start.Instance)
}

func (sv *services) applyStop(stop reconcile.Stop, reason string) {
	t := sv.taskByID[stop.Task]
	sv.editTask(t).Successor = uint32(stop.Successor)
	mayStillGetRequests := stop.Cause == reconcile.Yields && t.isWithheld() // the switch may be recent
	hasTimeToDrain := stop.Cause.IsUnhurried() || mayStillGetRequests
	if hasTimeToDrain && !t.job.rec.Paused {
		sv.tasks.allowDrain(t)
	}
	sv.tasks.stop(t, reason)
	if stop.Cause == reconcile.Yields {
		sv.keepPlaceFor(sv.taskByID[stop.Other], stop.Agent)
	} else if stop.Agent != "" {
		sv.keepPlace(t, stop.Agent)
	}
	if stop.Cause == reconcile.MoveCancelled {
		sv.cancelReplace(sv.taskByID[stop.Other])
	}
}

// applyWait records why a marked task stays, and notes the first refused stop for Job.wait.
func (sv *services) applyWait(wait reconcile.Wait) {
	t := sv.taskByID[wait.Task]
	j, text := t.job, validText(cmp.Or(wait.Obstacle, string(wait.Reason)))
	switch wait.Reason {
	case reconcile.ForReplacement:
		text = "" // the state of the replacement says more
	case reconcile.ForVerdict:
		return // the last reason stands
	case reconcile.ForAvailability:
		if j.wait == nil {
			j.wait = refusal(waitBudget, t, text+sv.unavailableNote(j))
		}
		if len(sv.absent) > 0 {
			sv.touchAt(j, sv.now+capacityWait) // nothing touches the job when an agent returns
		}
	case reconcile.ForRemaining:
		sv.noteStandIn(t)
	case reconcile.ForRoom:
		j.wait = cmp.Or(j.wait, refusal(waitRoom, t, text))
	case reconcile.ForPlacement:
		j.wait = cmp.Or(j.wait, refusal(waitObstacle, t, text))
	}
	if wait.IsForMark && t.rec.GetReplaceWait() != text {
		sv.editTask(t).ReplaceWait = record.Optional(text)
	}
}

// refusal returns the wait of a task that may not stop.
func refusal(kind record.WaitKind, t *task, obstacle string) *record.Wait {
	return &record.Wait{Kind: kind, Instance: t.rec.Instance, Detail: obstacle}
}

// recordStopWait records what applyWait has noted since the last call.
func (sv *services) recordStopWait(j *job) {
	if !j.rec.Wait.Equal(j.wait) {
		rec := sv.editJob(j)
		if rec.Wait == nil {
			rec.StopWaitSince = sv.now
		}
		rec.Wait = j.wait
	}
	j.wait = nil
}

// markForRestart marks a task for a replacement that only a user can cancel.
func (s *state) markForRestart(t *task) {
	rec := s.editTask(t)
	rec.Replace, rec.MustRestart = true, true
	rec.Moves = false
}

// cancelReplace removes a task's mark for replacement.
func (sv *services) cancelReplace(t *task) {
	rec := sv.editTask(t)
	rec.Replace, rec.Moves = false, false
	rec.MustRestart, rec.ReplaceWait = false, nil
	rec.UncheckedRestart = false
}

// startInstance creates the next task of an instance, unless that has to wait for a later step.
func (sv *services) startInstance(cl *class, s *slot, instance uint32) {
	if cl.job.roster != nil && (s.agent == "" || cl.job.roster.stale) {
		return // the next update of the roster decides where it runs
	}
	if !sv.takeInstanceChange(cl.job) {
		return
	}
	isBetweenVersions := cl.job.rollout != nil || cl.job.hasFailedRollback()
	rec := &record.Task{
		Instance: instance, Attempt: s.attempts + 1, Priority: sv.priority(cl.job, int32(cl.spec.Priority)),
		Pin: s.agent, OnlyTask: isBetweenVersions && s.newest() == nil,
	}
	isMove := s.rebalanced(cl.version()) != nil // it has one attempt, and its own backoff
	if last := s.previousAttempt(cl.version()); last != nil && last.rec.Pin == s.agent && !isMove {
		rec.NotBefore, rec.QuickFailures = sv.tasks.backoff(last)
		last.handOver(rec)
		hidesCrash := last.wasExcused() && last.rec.QuickFailures > 0 && !last.rec.FollowsLoss
		rec.FollowsLoss = last.rec.Infrastructure && !hidesCrash
		rec.RepeatsTurn = cl.job.rollout != nil && last.rec.RunningAt > cl.job.rollout.rec.ProgressAt
		sv.checkFailing(cl.job, rec, last)
		sv.keepPlaceOfCrashed(last)
	}
	if lost := s.presumedLostOn(cl.version()); lost != nil && lost == s.predecessor() {
		if turn := sv.reserveReplacement(); turn > sv.now {
			rec.NotBefore = turn
		}
	}
	if rec.OnlyTask && rec.Home == nil && rec.Retry == nil {
		rec.Home = record.Optional(sv.agentWithCopies(s, cl))
	}
	sv.inheritFailures(rec, cl, s)
	if rec.OnlyTask && cl.job.isMovingTo(cl) {
		sv.applyToInstance(cl.job, instance, cl.job.movedTo(cl.version()))
	}
	sv.tasks.newTask(cl, nil, rec)
}

// isMovingTo reports whether the job's instances leave another version for a class, one by one.
func (j *job) isMovingTo(cl *class) bool {
	isFirstDeploy := j.latest().rec.From == 0
	return cl == j.target().class && !isFirstDeploy && !j.hasWithheldSet()
}
