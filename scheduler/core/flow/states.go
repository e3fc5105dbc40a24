package flow

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Why a run is stopping. A later reason takes the place of an earlier one if it is further down this list.
const (
	NotStopping      = record.RunStop_RUN_STOP_NONE
	StopReplaced     = record.RunStop_RUN_STOP_REPLACED
	StopRestored     = record.RunStop_RUN_STOP_RESTORED
	StopCancelled    = record.RunStop_RUN_STOP_CANCELLED
	StopTeardownsToo = record.RunStop_RUN_STOP_CANCELLED_WITH_TEARDOWNS
)

// What the timeout of a run has meant for a task.
const (
	InTime        = record.Overrun_OVERRUN_NONE
	Late          = record.Overrun_OVERRUN_LATE
	StoppedAsLate = record.Overrun_OVERRUN_STOPPED
)

// What the attempts of an item may have left behind.
const (
	Launched  = record.RunReach_RUN_REACH_LAUNCHED
	Abandoned = record.RunReach_RUN_REACH_ABANDONED
)

// Where a resolved task stands with the cleanups of its chain.
const (
	Intact      = record.Cleanup_CLEANUP_NONE
	Undone      = record.Cleanup_CLEANUP_UNDONE
	UndoneSetup = record.Cleanup_CLEANUP_UNDONE_SETUP
	Outstanding = record.Cleanup_CLEANUP_OUTSTANDING
	AfterRepeat = record.Cleanup_CLEANUP_AFTER_REPEAT
)

// UnnamedHandler is the FollowedBy of a resolved task whose record does not say which handler has run. No task can have
// this name.
const UnnamedHandler = "a handler"

// IsCancelledBy reports whether the task is cancelled when its run stops for a reason.
func (n *Node) IsCancelledBy(stop record.RunStop) bool {
	switch {
	case n.IsTeardown():
		return stop == StopTeardownsToo
	case n.Task.When == api.WhenEnded:
		return IsRequested(stop)
	}
	return stop != NotStopping
}

// IsRequested reports whether a person has asked for the stop of a workflow's run.
func IsRequested(stop record.RunStop) bool { return stop >= StopCancelled }

// IsUndone reports whether a teardown has run since a resolved task ended or was marked. s may be nil.
func IsUndone(s *record.ResolvedTask) bool {
	return s.GetCleanup() == Undone || s.GetCleanup() == UndoneSetup
}
