package reconcile

import "github.com/perigee-sched/perigee/scheduler/core/disruption"

// Action is a Start, a Stop, a Hasten, a Wait or a Swap.
type Action interface{ isAction() }

// Start creates a task.
type Start struct {
	Instance uint32
	Version  Version
}

// Stop stops a task.
type Stop struct {
	Task  string
	Cause Cause
	// Successor is the version that the instance runs in the task's place, or None.
	Successor Version
	// Other is the task that the cause refers to, or "".
	Other string
	// Agent is where the successor has capacity, or Other if the task yields. The caller keeps that place, unless "".
	Agent string
}

// Hasten ends the optional drain of a stopping task, since the next task of its instance waits for its end.
type Hasten struct{ Task string }

// Wait says why a task that should be replaced keeps running.
type Wait struct {
	Task   string
	Reason Reason
	// Obstacle is placement's explanation, for the reason ForPlacement.
	Obstacle string
	// IsForMark means that its mark waits, and not its update. A task can have one Wait of each kind.
	IsForMark bool
}

// Swap gives a broken instance the turn of another in the current step. The caller records that, and reconciles again.
type Swap struct{ Broken, Member uint32 }

func (Swap) isAction()   {}
func (Hasten) isAction() {}
func (Start) isAction()  {}
func (Stop) isAction()   {}
func (Wait) isAction()   {}

// Cause is why a task stops.
type Cause string

// After these stops, a wanted instance is no less available than before.
const (
	Surplus       Cause = "surplus"        // the instance should have no task
	Obsolete      Cause = "obsolete"       // the instance should not run this version
	Replaced      Cause = "replaced"       // Other is ready in its place
	Redundant     Cause = "redundant"      // it is a replacement that is not needed any more
	Postponed     Cause = "postponed"      // it is pending, and the version that has served restarts first
	Premature     Cause = "premature"      // it is pending, beside a task that no longer allows an overlap
	Yields        Cause = "yields"         // it is surplus or gets no traffic, and Other needs its capacity to serve
	MoveCancelled Cause = "move cancelled" // it has no capacity while Other runs; the caller unmarks Other
)

// These stops come before the replacement is ready.
const (
	Update              Cause = "update"
	UpdateNeedsCapacity Cause = "update needs capacity" // the new task does not fit while it runs
	Marked              Cause = "marked"
	MarkedNeedsCapacity Cause = "marked, needs capacity"
)

// IsUpdate reports whether a task stops before the next version of its instance starts.
func (c Cause) IsUpdate() bool { return c == Update || c == UpdateNeedsCapacity }

// IsUnhurried reports whether no task waits for the end of one that stops for this cause.
func (c Cause) IsUnhurried() bool {
	return c == Surplus || c == Obsolete || c == Replaced || c == Redundant
}

// Reason is what a task waits for. It completes the sentence "The task keeps running: …".
type Reason string

// The reasons.
const (
	ForReplacement  Reason = "its replacement is not ready"
	ForSurge        Reason = "update.surge allows no further task"
	ForAvailability Reason = disruption.Refusal
	ForPlacement    Reason = "its replacement could not start"
	ForVerdict      Reason = "placement has yet to check its replacement"
	ForTermination  Reason = "an earlier task of its instance is still stopping"
	ForRemaining    Reason = "it is surplus, but too few of the remaining instances serve"
	ForRoom         Reason = "it is the only instance, and no agent has room for a second task: free some capacity, " +
		"or set update.max_unavailable to 1 to accept an outage"
	ForAgent Reason = "it may still be running, and its job allows no second task"
)

// Placement answers the questions that depend on the cluster. Tasks are given by their IDs.
type Placement interface {
	// NeedsCapacity reports whether a pending task cannot be placed while old runs.
	NeedsCapacity(pending, old string) bool
	// CanRun reports whether any agent could run a version of old's service, if it were idle.
	CanRun(old string, next Version) bool
	// CanOverlap reports whether the limits and fixed ports of a version allow a task of it anywhere while old runs.
	CanOverlap(old string, next Version) bool
	// CheckStop says whether a task of a version could start once old has stopped.
	CheckStop(old string, next Version) Verdict
}

// Verdict is the result of Placement.CheckStop. The stop may go ahead if no field but Agent is set.
type Verdict struct {
	Agent    string // that has capacity; "" if the instance needs no place kept
	Obstacle string // why the task could not start
	// IsDeferred means that placement cannot tell yet.
	IsDeferred bool
	// NeedsReservation means that the new task has to be created first, to reserve resources with its volumes.
	NeedsReservation bool
}
