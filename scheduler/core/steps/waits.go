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
	if rec.Paused && rec.FailedAt == rec.PausedAt {
		return rec.PauseFailure
	}
	return ""
}

// PausedText describes a paused deploy: by whom, and why.
func PausedText(rec *record.Rollout) string {
	if cause := PausedByFailure(rec); cause != "" {
		return "paused after a failure: " + cause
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
	case rec.Paused:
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

// Instance is an instance of a service, as seen by the deploy that it should run.
type Instance struct {
	Number int
	// Task is the live task on that deploy, and Ended the one that ended last. Both may be nil.
	Task, Ended *record.Task
	// Others means that the instance runs tasks of other deploys.
	Others bool
	// Old is one of those tasks, or nil.
	Old *record.Task
	// Balancer means that the load balancer does not have the task yet. Rejection is its reason for rejecting the last
	// request.
	Balancer  bool
	Rejection string
	// StopWait is that of the job.
	StopWait string
	// StopsFirst means that Task does not start before Old has ended.
	StopsFirst bool
	// IsOnly means that the service has no other instance.
	IsOnly bool
	// Pending returns why a task is pending.
	Pending func(*record.Task) string
}

// WaitReason describes what an instance that does not serve yet is waiting for.
func (i Instance) WaitReason() string {
	t := i.Task
	isStopping := i.Old.GetStopAt() != 0
	isAway := i.Old.GetState() == record.TaskState_TASK_STATE_UNREACHABLE && (isStopping || i.StopsFirst)
	if t == nil && (isAway || (isStopping && i.Old.Pin != "")) {
		return fmt.Sprintf("instance %d is waiting for its old task on %s, which is %s",
			i.Number, i.Old.Host, record.StateName(i.Old.State))
	}
	if t == nil && isStopping && !i.Old.Overlapped {
		return fmt.Sprintf("instance %d is waiting for its old task to stop", i.Number)
	}
	keepsOld := i.Old != nil && !isStopping
	if keepsOld && i.StopWait != "" && (t == nil || i.StopsFirst) {
		return i.StopWait
	}
	if t == nil {
		if t = i.Ended; t == nil || i.Others {
			return fmt.Sprintf("instance %d has not been rolled out yet", i.Number)
		}
	}
	switch {
	case t.State == record.TaskState_TASK_STATE_PENDING && i.Ended.GetFault() == record.Fault_FAULT_MACHINE:
		return fmt.Sprintf("instance %d is restarting after a fault of its machine: %s", i.Number, i.Ended.Message)
	case t.State == record.TaskState_TASK_STATE_PENDING && t.QuickFailures == 1 && i.Ended != nil:
		return fmt.Sprintf("instance %d is restarting: %s", i.Number, i.Ended.Message)
	case t.State == record.TaskState_TASK_STATE_PENDING && t.QuickFailures > 1 && i.Ended != nil:
		return fmt.Sprintf("instance %d is crash-looping: %s", i.Number, i.Ended.Message)
	case t.State == record.TaskState_TASK_STATE_PENDING && i.IsOnly && keepsOld && i.StopWait != "":
		return i.StopWait
	case t.State == record.TaskState_TASK_STATE_PENDING:
		return strings.TrimSuffix(fmt.Sprintf("instance %d is pending: %s", i.Number, i.Pending(t)), ": ")
	case t.Proven && i.Balancer:
		return strings.TrimSuffix(fmt.Sprintf("instance %d is waiting for its load balancer: %s",
			i.Number, i.Rejection), ": ")
	case t.Proven:
		return fmt.Sprintf("instance %d is waiting to be announced in ZooKeeper", i.Number)
	case t.State == record.TaskState_TASK_STATE_RUNNING && t.ReadyWait() != "":
		return fmt.Sprintf("instance %d is running, but %s", i.Number, t.ReadyWait())
	case t.CheckFailure() != "":
		return fmt.Sprintf("instance %d is running, but %s", i.Number, t.CheckFailure())
	case t.IsUnhealthy():
		return strings.TrimSuffix(fmt.Sprintf("instance %d is unhealthy: %s", i.Number, t.Message), ": ")
	case t.State == record.TaskState_TASK_STATE_RUNNING && t.Check != "":
		return fmt.Sprintf("instance %d is running, but its health check fails: %s", i.Number, t.Check)
	case t.State == record.TaskState_TASK_STATE_RUNNING && !t.Ready:
		return strings.TrimSuffix(fmt.Sprintf("instance %d is running, but is not ready yet: %s", i.Number, t.Message),
			": ")
	}
	return strings.TrimSuffix(fmt.Sprintf("instance %d is %s: %s", i.Number, record.StateName(t.State), t.Message),
		": ")
}
