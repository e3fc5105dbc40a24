package record

import (
	"slices"

	"google.golang.org/protobuf/proto"
)

// Copy returns a copy of t that shares only data that is never changed in place. It is ten times as fast
// as proto.Clone, which matters because tasks change most.
func (t *Task) Copy() *Task {
	c := &Task{
		Id: t.Id, Job: t.Job, Deploy: t.Deploy, Instance: t.Instance, Run: t.Run, Attempt: t.Attempt,
		State: t.State, StateAt: t.StateAt, CreatedAt: t.CreatedAt, NotBefore: t.NotBefore,
		QuickFailures: t.QuickFailures, Agent: t.Agent, Host: t.Host, AgentUrl: t.AgentUrl,
		Ports: t.Ports, LaunchedAt: t.LaunchedAt, RunningAt: t.RunningAt, ReadyAt: t.ReadyAt, EndedAt: t.EndedAt,
		Healthy: t.Healthy, HasHealth: t.HasHealth, Ready: t.Ready, StopAt: t.StopAt, StopReason: t.StopReason,
		Withdrawn: t.Withdrawn, KillAt: t.KillAt, Message: t.Message, Reason: t.Reason,
		Started: t.Started, Infrastructure: t.Infrastructure, ExitCode: t.ExitCode, UpdateUuid: t.UpdateUuid,
		Sandbox: t.Sandbox, Timeline: slices.Clip(t.Timeline), Successes: t.Successes, Group: t.Group,
		Priority: t.Priority, Avoid: t.Avoid, Home: t.Home, PlacedOn: t.PlacedOn,
		Replace: t.Replace, Moves: t.Moves, Docker: t.Docker, ServesExec: t.ServesExec, Pin: t.Pin, HeldAgent: t.HeldAgent,
		MustRestart: t.MustRestart, Overlapped: t.Overlapped, FollowsLoss: t.FollowsLoss, RepeatsTurn: t.RepeatsTurn,
		UncheckedRestart: t.UncheckedRestart,
		OnlyTask:         t.OnlyTask, Unchecked: t.Unchecked, SandboxRoot: t.SandboxRoot, Check: t.Check, Proven: t.Proven,
		Outputs: t.Outputs, NoOutputs: t.NoOutputs, Processes: t.Processes, SkipHealthUntil: t.SkipHealthUntil,
		ChecksReadiness: t.ChecksReadiness, ReadyCheck: t.ReadyCheck, AnswersPings: t.AnswersPings,
		CheckFailures: t.CheckFailures, ReadyFailures: t.ReadyFailures,
		Cpus: t.Cpus, Memory: t.Memory, Disk: t.Disk, Gpus: t.Gpus, Sized: t.Sized,
		UsedMemory: t.UsedMemory, UsedCpu: t.UsedCpu, Successor: t.Successor, ReplaceWait: t.ReplaceWait,
		TokensOverdue: t.TokensOverdue, TrustDigest: t.TrustDigest, ApiUrls: t.ApiUrls, LostApiUrl: t.LostApiUrl,
		StartupStage: t.StartupStage, ContainerMillis: t.ContainerMillis, SecretsMillis: t.SecretsMillis,
		FetchMillis: t.FetchMillis, SetupMillis: t.SetupMillis, ArtifactMethod: t.ArtifactMethod,
		ArtifactReason: t.ArtifactReason, AgentLimited: t.AgentLimited, Cached: t.Cached, SlowPex: t.SlowPex,
		Waits:  t.Waits,
		Exited: t.Exited, Outcome: t.Outcome, PeakMemory: t.PeakMemory, SharedMemory: t.SharedMemory,
		UnreadyAt: t.UnreadyAt, Restarts: t.Restarts,
		Fault: t.Fault, Retry: t.Retry,
		ExecutorVersion: t.ExecutorVersion,
	}
	c.unknownFields = t.unknownFields
	return c
}

// Copy returns a copy of r that shares only data that is never changed in place.
func (r *Run) Copy() *Run {
	c := &Run{
		Job: r.Job, Id: r.Id, Deploy: r.Deploy, State: r.State, Reason: r.Reason,
		Parameters: r.Parameters, Group: r.Group, Priority: r.Priority, Instant: r.Instant,
		CreatedAt: r.CreatedAt, StartedAt: r.StartedAt, EndedAt: r.EndedAt, Attempts: r.Attempts,
		Failures: r.Failures, Retries: r.Retries, Task: r.Task, RequestedBy: r.RequestedBy, Missed: r.Missed,
		Stop: r.Stop, Given: r.Given, Pinned: r.Pinned, OwnPriority: r.OwnPriority, OwnRetries: r.OwnRetries,
		RerunOf: r.RerunOf, Env: r.Env,
		Memory: r.Memory, Resources: r.Resources, OutputsLost: r.OutputsLost,
		Values: r.Values, Parent: r.Parent, Since: r.Since, MaxParallel: r.MaxParallel,
		Resolved: slices.Clip(r.Resolved), TimedOut: r.TimedOut, SkipUpstreamWait: r.SkipUpstreamWait,
		ChildRuns: r.ChildRuns, Shared: r.Shared, Zone: r.Zone, Progress: r.Progress, TimedOutAt: r.TimedOutAt,
		CountsFor: r.CountsFor, Blocked: r.Blocked,
		Stayed: r.Stayed, AwaitsSlot: r.AwaitsSlot, CopyPause: r.CopyPause,
		FirstRun: r.FirstRun, Reach: r.Reach,
		StaleValues: r.StaleValues, EndedInTime: r.EndedInTime, TeardownsOnly: r.TeardownsOnly,
	}
	c.unknownFields = r.unknownFields
	return c
}

// Terminal reports whether a task in this state has ended.
func (s TaskState) Terminal() bool { return s >= TaskState_TASK_STATE_FINISHED }

// Terminal reports whether a run in this state has ended.
func (s RunState) Terminal() bool { return s >= RunState_RUN_STATE_SUCCEEDED }

// ExitStatus returns the exit status of the main process, if it is known. Without a report, only a finished task
// has one.
func (t *Task) ExitStatus() (status int32, isKnown bool) {
	return t.ExitCode, t.Exited || t.State == TaskState_TASK_STATE_FINISHED
}

// Moments decodes a task's timeline, oldest first.
func (t *Task) Moments() []*Moment {
	var l Timeline
	if err := proto.Unmarshal(t.Timeline, &l); err != nil {
		return nil // timelines are our own, and a test decodes every one
	}
	return l.Moments
}

// TaskGeneration returns the generation of d's tasks. Deploys that differ in nothing that affects a task share it.
func (d *Deploy) TaskGeneration() uint32 {
	if d.Generation != 0 {
		return d.Generation
	}
	return d.Number
}

// Terminal reports whether a deploy in this state has ended.
func (s DeployState) Terminal() bool {
	return s != DeployState_DEPLOY_STATE_IN_PROGRESS && s != DeployState_DEPLOY_STATE_ROLLING_BACK
}
