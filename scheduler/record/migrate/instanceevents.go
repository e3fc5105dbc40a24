package migrate

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file says what the record of a task meant in the releases without instances. Unlike core's rules for today's
// tasks, which it resembles, it must not change.

// task is a task of an instance.
type task struct {
	rec    *record.Task
	index  int // in job.tasks
	deploy *deploy
	slot   *slot
}

func (t task) version() reconcile.Version { return t.deploy.version() }
func (t task) isLive() bool               { return !t.rec.State.Terminal() }
func (t task) isStopping() bool           { return t.rec.StopAt != 0 }
func (t task) isActive() bool             { return t.isLive() && !t.isStopping() }
func (t task) isWithheld() bool           { return t.slot.job.rec.IsWithheld(t.rec) }
func (t task) hasServed() bool            { return t.rec.ReadyAt != 0 && !t.isWithheld() }
func (t task) wasRestarted() bool         { return reconcile.Version(t.rec.Successor) == t.version() }

// isOverlappedBy reports whether a later task has run while t was stopping.
func (t task) isOverlappedBy(other task) bool {
	hadEnded := !other.isLive() && other.rec.EndedAt < t.rec.StopAt
	return other.rec.Attempt > t.rec.Attempt && other.rec.LaunchedAt != 0 && !hadEnded
}

// pastEvents returns the events of a task's life so far.
func (t task) pastEvents() (events []instance.Event) {
	j, version := t.slot.job, t.version()
	isTarget := version == j.target().version()
	if t.rec.OnlyTask && isTarget {
		events = append(events, j.movedTo(version))
	}
	if t.deploy.spec.IsStateful() && t.rec.LaunchedAt != 0 {
		events = append(events, instance.OpenedVolumes{Version: version})
	}
	if t.isActive() && !isTarget && j.isRollingBack() { // the last leader chose to keep it
		events = append(events, instance.Stays{On: version, Basis: instance.AwaitsRollback})
	}
	if !t.isActive() && !t.isWithheld() && !t.isOfAbandonedSet() {
		events = append(events, t.departure()...)
	}
	if t.isLive() {
		return events
	}
	if t.rec.LaunchedAt != 0 {
		events = append(events, instance.Ended{Deploy: j.newestDeployAt(t.rec.EndedAt), WasStopped: t.isStopping()})
	}
	return append(events, j.settled())
}

// isOfAbandonedSet reports whether a task is of a blue-green set that was given up before it got the traffic.
func (t task) isOfAbandonedSet() bool {
	j, spec := t.slot.job, t.deploy.spec
	stable := j.stable()
	if stable == nil || t.version() <= stable.version() || t.version() == j.target().version() {
		return false
	}
	return spec.Update.Strategy == api.StrategyBlueGreen && !steps.ForbidsOverlap(stable.spec, spec)
}

// departure returns the events for a task that has been stopped, or has ended without that.
func (t task) departure() (events []instance.Event) {
	j, version := t.slot.job, t.version()
	if t.hasServed() {
		left := instance.Left{Version: version, HasVolumes: t.deploy.spec.IsStateful(), Exit: t.exit(),
			At: cmp.Or(t.rec.StopAt, t.rec.EndedAt, t.rec.StateAt)}
		events = append(events, left, j.settled())
	}
	switch successor := reconcile.Version(t.rec.Successor); {
	case successor != reconcile.None && successor != version:
		return append(events, j.movedTo(successor))
	case t.awaitsRollback():
		return append(events, instance.Stays{On: version, Basis: instance.AwaitsRollback})
	case successor == version && version != j.target().version():
		return append(events, instance.Stays{On: version, Basis: instance.Restarting})
	}
	return events
}

func (t task) exit() instance.Exit {
	hasExited := t.rec.State == record.TaskState_TASK_STATE_FAILED ||
		t.rec.State == record.TaskState_TASK_STATE_FINISHED
	switch {
	case t.rec.Successor != 0:
		return instance.MadeWay
	case t.isStopping() && t.slot.job.rec.Paused:
		return instance.Paused
	case t.isStopping():
		return instance.Stopped
	case hasExited && !t.rec.Infrastructure:
		return instance.Crashed
	}
	return instance.Lost
}

// awaitsRollback reports whether a task that left during a rollback is followed by another of its version.
func (t task) awaitsRollback() bool {
	j := t.slot.job
	hasFailedRollback := j.deploys[len(j.deploys)-1].hasFailed() && j.target().hasSucceeded()
	if t.version() <= j.settled().Through || !j.isRollingBack() && !hasFailedRollback {
		return false
	}
	if t.wasRestarted() {
		return j.isRollingBack()
	}
	wasTried := func(next task) bool {
		isReplacement := next.isLive() && next.version() == j.target().version() && next.rec.ReadyAt == 0
		return isReplacement && (next.rec.State != record.TaskState_TASK_STATE_PENDING || next.rec.Restarts > 0)
	}
	return t.hasServed() && slices.ContainsFunc(t.slot.tasks, wasTried)
}

func (j *job) isRollingBack() bool {
	return j.rollout.GetPhase() == record.RolloutPhase_ROLLOUT_PHASE_RETURNING
}

func (j *job) movedTo(v reconcile.Version) instance.Moved {
	return instance.Moved{To: v, IsStable: v == j.stable().version()}
}

func (j *job) settled() instance.Settled {
	return instance.Settled{Through: reconcile.Version(j.rec.SettledThrough)}
}

func (j *job) newestDeployAt(at int64) (number uint32) {
	for _, d := range j.deploys {
		if d.rec.CreatedAt <= at {
			number = d.rec.Number
		}
	}
	return number
}
