package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
)

// This file turns what happens to the tasks and deploys of a service into the events of its instances.

// applyToInstance records events of an instance, unless a task that has served still holds its state.
func (s *state) applyToInstance(j *job, number uint32, events ...instance.Event) {
	slot := j.slot(number)
	if j.rec.Removing || slot.servedBy() != nil {
		s.resetInstance(j, number)
		return
	}
	next, agent := instance.StateOf(slot.record()).After(events...), ""
	if j.isPerAgent() {
		agent = cmp.Or(slot.agent, slot.record().GetAgent()) // the instance returns with its agent
	} else if !j.rec.HasInstance(number) {
		next = next.After(instance.ScaledAway{}, j.settled())
	}
	s.setInstanceState(j, number, next, agent)
}

// recordInstanceLaunch records the launch of a service's task.
func (s *state) recordInstanceLaunch(t *task) {
	for _, old := range t.job.slot(t.rec.Instance).live {
		if old.stopping() && !old.rec.Overlapped {
			s.editTask(old).Overlapped = true
		}
	}
	if t.class.isStateful() {
		found := cmp.Or(t.job.slot(t.rec.Instance).state().LastWriter(), t.job.stableVersion())
		s.applyToInstance(t.job, t.rec.Instance, instance.OpenedVolumes{Version: t.class.version(), Found: found})
	}
}

// recordInstanceReady records that a task of a service has become ready. It holds the state of its instance from now
// on.
func (s *state) recordInstanceReady(t *task) {
	if isFirstTime := t.rec.ReadyAt == s.now; isFirstTime {
		s.observeOutcome(t, false)
	}
	if !t.hasServed() {
		return
	}
	j, number := t.job, t.rec.Instance
	// That is progress even ahead of the instance's step, which does not count it.
	hasMoved := j.slot(number).record() != nil && j.slot(number).record().Served != t.class.generation
	if hasMoved && t.countsForDeploy() {
		rollout.NoteProgress(s.editRollout(j.rollout), s.now)
	}
	s.resetInstance(j, number)
	if len(t.class.spec.Sidecars) > 0 {
		s.noteFailingSidecars(t)
	}
}

// recordInstanceStop records the decision to stop a service's task.
func (s *state) recordInstanceStop(t *task) {
	s.editTask(t).Overlapped = t.job.slot(t.rec.Instance).find((*task).launched) != nil
	s.applyToInstance(t.job, t.rec.Instance, t.departure()...)
}

// recordInstanceEnd records the end of a service's task, which its slot no longer has.
func (s *state) recordInstanceEnd(t *task) {
	var events []instance.Event
	if !t.stopping() {
		events = t.departure()
	}
	if t.rec.LaunchedAt != 0 && !t.wasExcused() {
		events = append(events, instance.Ended{Deploy: t.job.rec.LastDeploy, WasStopped: t.stopping()})
	}
	if t.mayHaveWritten() {
		events = append(events, instance.WroteVolumes{})
	}
	s.applyToInstance(t.job, t.rec.Instance, events...)
	s.startPlaceExpiry(t)
	// Without such a task, that is left to the start of the next one.
	if t.job.slot(t.rec.Instance).onVersion(t.class.version()) != nil {
		s.keepPlaceOfCrashed(t)
	}
}

// departure returns the events for a task that has been stopped, or has ended without that.
func (t *task) departure() (events []instance.Event) {
	j, version := t.job, t.class.version()
	if t.isWithheld() {
		return nil
	}
	if t.hasServed() {
		left := instance.Left{Version: version, HasVolumes: t.class.isStateful(), Exit: t.exit(),
			At: cmp.Or(t.rec.StopAt, t.rec.EndedAt, t.rec.StateAt)}
		events = append(events, left, j.settled())
	}
	switch successor := reconcile.Version(t.rec.Successor); {
	case successor != reconcile.None && successor != version:
		return append(events, j.movedTo(successor))
	case t.awaitsRollback():
		return append(events, instance.Stays{On: version, Basis: instance.AwaitsRollback})
	case successor == version && version != j.target().class.version(): // that needs no basis, and may be unproven
		return append(events, instance.Stays{On: version, Basis: instance.Restarting})
	}
	return events
}

func (t *task) exit() instance.Exit {
	switch {
	case t.rec.Successor != 0:
		return instance.MadeWay
	case t.stopping() && t.job.rec.Paused:
		return instance.Paused
	case t.stopping():
		return instance.Stopped
	case !t.rec.Infrastructure && (t.rec.State == taskFailed || t.rec.State == taskFinished):
		return instance.Crashed
	}
	return instance.Lost
}

// awaitsRollback reports whether a task that leaves during a rollback is followed by another of its version: it is only
// moved, or its replacement has been tried and is not ready. After any other end, the instance rolls back.
func (t *task) awaitsRollback() bool {
	j := t.job
	if t.wasRestarted() {
		return t.isRolledBack()
	}
	isLater := j.target().rec.State == deploySucceeded && t.class.version() > j.target().class.version()
	isRolledBack := t.class.generation > j.rec.SettledThrough && (j.isRollingBack() || isLater)
	if !isRolledBack {
		return false
	}
	wasTried := func(next *task) bool {
		isReplacement := next.class.version() == j.target().class.version() && next.rec.ReadyAt == 0
		return isReplacement && (next.launched() || next.rec.Restarts > 0)
	}
	return t.hasServed() && slices.ContainsFunc(j.slot(t.rec.Instance).live, wasTried)
}

func (j *job) movedTo(v reconcile.Version) instance.Moved {
	rollback := j.unfinishedRollback()
	isRollback := rollback != nil && v == rollback.class.version()
	return instance.Moved{To: v, IsStable: v == j.stableVersion(), IsRollback: isRollback}
}

func (j *job) settled() instance.Settled {
	return instance.Settled{Through: reconcile.Version(j.rec.SettledThrough)}
}

// settleThrough commits all instances to the stable version, now that the deploy of a version has succeeded or is
// rolled back.
func (s *state) settleThrough(j *job, version reconcile.Version) {
	s.editJob(j).SettledThrough = max(j.rec.SettledThrough, uint32(version))
	for rec := range j.instanceRecords {
		s.applyToInstance(j, rec.Number, j.settled())
	}
}

// recordScaleDown updates the records of the instances that a service has lost.
func (s *state) recordScaleDown(j *job) {
	for rec := range j.instanceRecords {
		if !j.isPerAgent() && !j.rec.HasInstance(rec.Number) {
			s.applyToInstance(j, rec.Number, instance.ScaledAway{})
		}
	}
}
