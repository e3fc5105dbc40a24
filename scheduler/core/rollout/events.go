package rollout

import (
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// These functions record what people and tasks do between two calls of Next. They change the record that they get.

// Limits of a record.
const (
	maxFailures        = 40_000 // instances whose failures are counted
	maxSidecarFailures = 100
)

// Begin starts the rollout of a deploy.
func Begin(rec *record.Rollout, d *record.Deploy, now int64) {
	rec.Job, rec.Deploy, rec.Phase = d.Job, d.Number, moving
	if d.AwaitsBefore() {
		rec.Phase = before
	}
	rec.StepAt, rec.PulseAt = now, now
	NoteProgress(rec, now)
}

// NoteProgress starts the stopwatch from 0.
func NoteProgress(rec *record.Rollout, now int64) { rec.ProgressAt, rec.Stopwatch = now, nil }

// restartStep makes a step with a number of stable instances meet all of its conditions again.
func restartStep(rec *record.Rollout, stable int, now int64) {
	rec.Reached, rec.StableAt, rec.MaxStable = ended, 0, uint32(stable)
	NoteProgress(rec, now)
}

// startOver is restartStep for a rollout in any phase.
func startOver(rec *record.Rollout, step steps.Step, now int64) {
	restartStep(rec, step.Before(), now)
	if rec.Phase != before {
		rec.Phase = moving
	}
}

// Hold pauses a deploy.
func Hold(rec *record.Rollout, by record.RolloutPause, reason string) {
	rec.Pause, rec.PauseReason = by, reason
}

// Resume ends the pause of a deploy. If a failure has paused it, the person has accepted that: the failures are
// forgotten, and the step starts over.
func Resume(rec *record.Rollout, step steps.Step, now int64) {
	if rec.IsPausedByFailure() {
		forgetFailures(rec)
		startOver(rec, step, now)
	}
	Hold(rec, record.RolloutPause_ROLLOUT_PAUSE_UNSPECIFIED, "")
	rec.PulseAt = now
}

func forgetFailures(rec *record.Rollout) {
	rec.Failures, rec.SidecarFailures, rec.StepFailures, rec.LostAgents = nil, nil, 0, 0
}

// ResumeJob records that the deploy's job is resumed. All instances restart, so the step starts over, unless its bake
// has yet to be judged for a relapse.
func ResumeJob(rec *record.Rollout, step steps.Step, now int64) {
	if !hasSpoiledBake(rec) {
		startOver(rec, step, now)
	}
	rec.AwaitsResume, rec.PulseAt = false, now
}

// Pulse lets a deploy go on for another interval.
func Pulse(rec *record.Rollout, now int64) { rec.PulseAt, rec.PulseMissed = now, false }

// PassGate records that the step's gate has let it go on.
func PassGate(rec *record.Rollout, now int64) {
	rec.Reached = promotion
	NoteProgress(rec, now)
}

// Return begins to undo a deploy. When its instances are back, it ends with outcome.
func Return(rec *record.Rollout, outcome record.DeployState, cause string, now int64) {
	rec.Phase, rec.Outcome, rec.Cause = returning, outcome, cause
	rec.StepAt, rec.Skipped = now, nil
	rec.Unchecked = false // the user has accepted the risk of other stops
	Hold(rec, record.RolloutPause_ROLLOUT_PAUSE_UNSPECIFIED, "")
	forgetFailures(rec)
	restartStep(rec, 0, now)
}

// CountFailure records that a task of the version has failed by its own fault.
func CountFailure(rec *record.Rollout, instance uint32) {
	UseRetry(rec, instance)
	rec.StepFailures++
}

// UseRetry is CountFailure for an instance that was down before a rollback, and so fails none of its checks.
func UseRetry(rec *record.Rollout, instance uint32) {
	if rec.Failures == nil {
		rec.Failures = map[uint32]uint32{}
	}
	if _, isCounted := rec.Failures[instance]; isCounted || len(rec.Failures) < maxFailures {
		rec.Failures[instance]++
	}
}

// CountSidecarFailure gives up an instance whose sidecar keeps failing: its executor has done the retrying.
func CountSidecarFailure(rec *record.Rollout, p *steps.Policy, instance uint32, problem string) {
	CountFailure(rec, instance)
	if _, isCounted := rec.Failures[instance]; isCounted {
		rec.Failures[instance] = uint32(*p.Retries) + 1
	}
	if rec.SidecarFailures == nil {
		rec.SidecarFailures = map[uint32]string{}
	}
	if len(rec.SidecarFailures) < maxSidecarFailures {
		rec.SidecarFailures[instance] = problem
	}
}

// ForgetInstance records that an instance has left a per-agent service with its agent.
func ForgetInstance(rec *record.Rollout, instance uint32) {
	delete(rec.Failures, instance)
	delete(rec.SidecarFailures, instance)
	delete(rec.Skipped, instance)
}

// ShownPhase returns the phase for users. They know a step as moving unless it waits for a condition of its own.
func ShownPhase(rec *record.Rollout, step steps.Step) record.RolloutPhase {
	if rec.Phase == finishing || rec.Phase == baking && step.Bake == 0 {
		return moving
	}
	return rec.Phase
}
