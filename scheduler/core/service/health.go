package service

import (
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Timing decides when a task has had its time. Times are Unix ms.
type Timing struct {
	Now      int64
	Deadline int64 // the job's update.deadline, in ms

	// The leader knows that some waits are not the task's fault, or are hopeless. Readers leave these zero.
	ObservedSince int64 // the wait to be placed, or to be ready again, counts from here at the earliest
	QueuedAt      int64 // a pending task could not have had its place before
	LacksAgent    bool  // placement has no agent for a pending task
}

// HealthOf returns the health that a task gives its instance, and when that changes by itself, or 0 if it does not.
// t may be nil.
func HealthOf(t *record.Task, route Route, timing Timing) (health instance.Health, until int64) {
	if t == nil || t.StopAt != 0 {
		return instance.Missing, 0
	}
	if t.Exited && t.ReadyAt != 0 { // it is cleaning up, not slow to start
		return instance.Missing, 0
	}
	observed := instance.Task{
		State: StateOf(t), IsDisconnected: route.IsUnconfirmed(), HasBeenReady: t.ReadyAt != 0,
		QuickFailures: OwnQuickFailures(t), CreatedAt: t.CreatedAt, Since: max(t.UnreadyAt, timing.ObservedSince),
	}
	if t.State == pending {
		observed.CreatedAt = max(t.CreatedAt, timing.QueuedAt)
		observed.Since = max(observed.CreatedAt, t.NotBefore, timing.ObservedSince)
		observed.LacksAgent = timing.LacksAgent
	}
	return instance.HealthOf(observed, timing.Deadline, timing.Now)
}

// StateOf returns how far a live task has come.
func StateOf(t *record.Task) reconcile.State {
	switch {
	case t.Ready:
		return reconcile.Ready
	case t.State == pending:
		return reconcile.Pending
	case t.State == unreachable:
		return reconcile.Unreachable
	case t.IsUnready(), t.Proven && t.ReadyAt != 0:
		return reconcile.Unready
	}
	return reconcile.Starting
}

// OwnQuickFailures counts the quick failures before a task, without those that were excused.
func OwnQuickFailures(t *record.Task) int {
	return max(int(t.QuickFailures)-int(t.Retry.GetExcused()), 0)
}
