package instance

import "github.com/perigee-sched/perigee/scheduler/core/reconcile"

const (
	// RecoveryTime is how long a task may be unready or pending before it counts as broken, in ms.
	RecoveryTime = 60_000
	// startsPerDeadline divides update.deadline into the time that a task has to become ready.
	startsPerDeadline = 4
	// CrashLoopFailures is how many quick failures in a row make a crash loop.
	CrashLoopFailures = 2
)

// Health says how close an instance is to serving.
type Health string

// An instance serves, may soon, or nobody can tell.
const (
	Healthy  Health = "healthy"
	Starting Health = "starting" // pending, or launched and not ready yet
	Unready  Health = "unready"  // it has served, and fails its readiness check
	Away     Health = "away"     // its agent is disconnected or unreachable
	Missing  Health = "missing"  // it has no task, or only one that is stopping
)

// An instance is broken.
const (
	CrashLooping Health = "crash-looping"
	Unplaced     Health = "unplaced" // no agent takes its task
	Stalled      Health = "stalled"  // its task has had its time to become ready
)

// IsBroken reports whether the instance is unlikely to serve without help.
func (h Health) IsBroken() bool { return h == CrashLooping || h == Unplaced || h == Stalled }

// Task describes the task that is closest to serving an instance. Times are Unix ms.
type Task struct {
	State          reconcile.State
	IsDisconnected bool
	HasBeenReady   bool
	// QuickFailures counts the tasks in a row before it that ended soon after their start.
	QuickFailures int
	// LacksAgent means that it is pending, and that placement is known to have no agent for it.
	LacksAgent bool
	CreatedAt  int64
	// Since is when it became unready, or could first have been placed.
	Since int64
}

// HealthOf returns the health of an instance with a task, and when that changes by itself, or 0 if it does not.
// deadline is the job's update.deadline, in ms.
func HealthOf(t Task, deadline, now int64) (health Health, until int64) {
	startTime := deadline / startsPerDeadline
	isPending := t.State == reconcile.Pending
	switch {
	case t.State == reconcile.Unreachable, t.IsDisconnected:
		return Away, 0
	case t.State == reconcile.Ready:
		return Healthy, 0
	case t.State == reconcile.Unready:
		return stallsAt(t.Since+min(RecoveryTime, startTime), Unready, now)
	case t.QuickFailures >= CrashLoopFailures && !t.HasBeenReady:
		return CrashLooping, 0
	case t.LacksAgent, isPending && now >= t.Since+RecoveryTime:
		return Unplaced, 0
	case isPending:
		return stallsAt(min(t.CreatedAt+startTime, t.Since+RecoveryTime), Starting, now)
	}
	return stallsAt(t.CreatedAt+startTime, Starting, now)
}

func stallsAt(due int64, before Health, now int64) (health Health, until int64) {
	if now < due {
		return before, due
	}
	return Stalled, 0
}
