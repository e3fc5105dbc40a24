package steps

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// PausedByFailure returns the failure that paused a deploy, "" if a user paused it or it
// is not paused.
func PausedByFailure(rec *record.Rollout) string {
	if rec.IsPausedByFailure() {
		return strings.TrimPrefix(rec.PauseReason, record.FailurePausePrefix)
	}
	return ""
}

// PausedText describes a paused deploy: by whom, and why.
func PausedText(rec *record.Rollout) string {
	if rec.IsPausedByFailure() {
		return "paused after a failure: " + PausedByFailure(rec)
	}
	return "paused " + rec.PauseReason
}

// AwaitsResume describes a deploy that waits for its job to be resumed.
const AwaitsResume = "to be rolled out when the job is resumed"

// NoAgents describes a per-agent service without instances.
const NoAgents = "no active agent meets the job's constraints and can run it"

// Held returns the hold that keeps a deploy from continuing, "" if there is none. paused is whether its job is paused,
// which is not in rec.
func (p *Policy) Held(rec *record.Rollout, paused bool) api.Hold {
	switch {
	case rec.AwaitsResume:
		return api.HeldAtFirst
	case paused && !(rec.IsBefore() && rec.Resumed):
		return api.HeldByJob
	case rec.Phase == record.RolloutPhase_ROLLOUT_PHASE_RETURNING,
		rec.Phase == record.RolloutPhase_ROLLOUT_PHASE_KEEPING:
	case rec.IsPaused():
		return api.HeldByPause
	case p.Pulse > 0 && rec.PulseMissed:
		return api.HeldByPulse
	}
	return ""
}

// HeldText describes a hold.
func (p *Policy) HeldText(rec *record.Rollout, h api.Hold) string {
	switch h {
	case api.HeldByPause:
		return PausedText(rec)
	case api.HeldByPulse:
		return fmt.Sprintf("no pulse for %s", p.Pulse)
	case api.HeldAtFirst:
		return AwaitsResume
	}
	return "the job is paused"
}

// OldSetSize returns how many of a job's instances remain after the rollback of a blue-green deploy.
func OldSetSize(job *record.Job, rec *record.Rollout) int {
	wasScaledSince := job.PermanentScales != rec.ScaleBefore.GetPermanentScales() || job.TimedScale() != nil
	if rec.InstancesChanged && !wasScaledSince {
		return int(min(job.Instances, rec.InstancesBefore))
	}
	return int(job.Instances)
}
