package api

import (
	"fmt"
	"time"
)

// Attention is an unresolved problem of a job, a repository, a deploy group or an agent.
type Attention struct {
	Reason      AttentionReason `json:"reason"`                 // kind of the problem
	Message     string          `json:"message"`                // the problem in one line, for people
	At          *time.Time      `json:"at,omitempty"`           // when it occurred; absent if that is unknown
	Job         string          `json:"job,omitempty"`          // job with the problem, as team/stage/name
	Repository  string          `json:"repository,omitempty"`   // name of the repository with the problem
	DeployGroup string          `json:"deploy_group,omitempty"` // ID of the deploy group with the problem
	Deploy      uint32          `json:"deploy,omitempty"`       // number of the deploy that failed
	Group       string          `json:"group,omitempty"`        // build or backfill with failed runs
	Run         string          `json:"run,omitempty"`          // ID of the newest run that failed or was missed
	Teardown    string          `json:"teardown,omitempty"`     // name of the teardown that failed in that run
	Task        string          `json:"task,omitempty"`         // ID of a task with the problem
	Volume      string          `json:"volume,omitempty"`       // ID of a persistent volume with the problem
	Agent       string          `json:"agent,omitempty"`        // ID of the agent with the problem
	Host        string          `json:"host,omitempty"`         // host name of that agent
	// The root cause, its consequence and the next step, for people.
	Diagnosis Diagnosis `json:"diagnosis,omitzero"`
}

// Subject names the job, repository, deploy group or agent.
func (a Attention) Subject() string {
	switch {
	case a.Reason == AttentionIdentityFailing:
		return "workload identity"
	case a.Reason == AttentionPlainHTTP:
		return "API"
	case a.Reason == AttentionJournalOpen:
		return "journal"
	case a.Reason == AttentionRolesRefused:
		return "Mesos roles"
	case a.Reason == AttentionUserShared:
		return "Unix users"
	case a.Host != "":
		return "agent " + a.Host
	case a.Reason == AttentionAgentSuspect:
		return "agents"
	case a.Repository != "":
		return "repository " + a.Repository
	case a.DeployGroup != "":
		return "deploy group " + a.DeployGroup
	}
	return a.Job
}

// AttentionReason is why something needs attention.
type AttentionReason string

// The reasons why something needs attention.
const (
	AttentionQuarantined      AttentionReason = "quarantined"       // the scheduler has quarantined it
	AttentionTasksFailing     AttentionReason = "tasks_failing"     // tasks keep failing soon after their start
	AttentionTasksUnreachable AttentionReason = "tasks_unreachable" // tasks are on unreachable agents
	AttentionCheckFailing     AttentionReason = "check_failing"     // a health or readiness check fails
	// a service lacks ready instances, and no other problem explains that
	AttentionInstancesMissing AttentionReason = "instances_missing"
	// a per-agent service lacks its instance on some matching agents
	AttentionAgentsUncovered AttentionReason = "agents_uncovered"
	// a persistent volume is unreachable or lost, its reservation is stuck, or a restored job runs without it
	AttentionVolumeUnavailable AttentionReason = "volume_unavailable"
	// an instance with persistent volumes breaks a placement rule, or makes the spread uneven
	AttentionMisplaced AttentionReason = "misplaced"
	// a file names a service or port that does not exist, or a task cannot update or reload its file with endpoints
	AttentionEndpointsFailing AttentionReason = "endpoints_failing"
	// a service runs, but a changed role or dedication leaves it no agent for a new task
	AttentionStranded AttentionReason = "stranded"
	// Marathon's API does not list a service as its labels ask, so routers that read it may send it no traffic
	AttentionUnlisted AttentionReason = "unlisted"
	// a signal of an autoscaled service is missing, stale or invalid, so the service does not scale down
	AttentionAutoscaleFailing AttentionReason = "autoscale_failing"
	// a task waits for its secrets, does not renew its identity tokens, or has an outdated key
	AttentionCredentialsFailing AttentionReason = "credentials_failing"
	// Vault, a registry or the load balancer fails, so tasks are not replaced or traffic does not move
	AttentionDependencyFailing AttentionReason = "dependency_failing"
	// a restart, drain, deploy or scale-down has made no progress for a minute, since an old task must not stop yet
	AttentionChangeWaiting AttentionReason = "change_waiting"
	// an image or artifact is gone or refused, so tasks start only on agents that have cached it
	AttentionSourceGone AttentionReason = "source_gone"
	// a sidecar is crash-looping, fails its health check, or has failed permanently
	AttentionSidecarFailing AttentionReason = "sidecar_failing"
	AttentionDeployFailed   AttentionReason = "deploy_failed" // the newest deploy, or a deploy group, failed
	AttentionRunFailed      AttentionReason = "run_failed"    // a run failed, and no later one has succeeded
	AttentionGroupFailed    AttentionReason = "group_failed"  // a build or backfill has failed runs
	AttentionRunMissed      AttentionReason = "run_missed"    // a scheduled run was not started
	// a workflow's teardown has failed, so the resources of its run may remain
	AttentionTeardownFailed AttentionReason = "teardown_failed"
	// a workflow run waits for an upstream run that will not start automatically
	AttentionRunBlocked        AttentionReason = "run_blocked"
	AttentionRunLate           AttentionReason = "run_late"           // no run succeeded within schedule.succeed_within
	AttentionRepositoryFailing AttentionReason = "repository_failing" // the newest commit is not deployed
	// a task runs with an executor whose protocol is no longer supported
	AttentionExecutorUnsupported AttentionReason = "executor_unsupported"
	// jobs of several teams run as one Unix user, which no operator has chosen
	AttentionUserShared AttentionReason = "user_shared"
	// tasks cannot get identity tokens, or the issuer's URL serves the wrong keys
	AttentionIdentityFailing AttentionReason = "identity_failing"
	// several jobs fail on an agent far more often than elsewhere, so it is a last resort
	AttentionAgentSuspect AttentionReason = "agent_suspect"
	// Mesos refuses roles that `mesos.roles` lists, or that tasks or volumes use
	AttentionRolesRefused AttentionReason = "roles_refused"
	// other machines reach the API over plain HTTP, and no setting allows that
	AttentionPlainHTTP AttentionReason = "plain_http"
	// the journal in ZooKeeper is open to everyone, and no setting allows that
	AttentionJournalOpen AttentionReason = "journal_open"
)

// IsForAdmins reports whether only the admins of the cluster may learn of a problem, because it helps an attacker.
func (r AttentionReason) IsForAdmins() bool {
	return r == AttentionPlainHTTP || r == AttentionJournalOpen
}

// RunResult is how a run or a run group ended.
type RunResult struct {
	State   string    `json:"state"`           // succeeded, failed, cancelled or missed
	Run     string    `json:"run,omitempty"`   // ID of the run; absent for a group
	Group   string    `json:"group,omitempty"` // name of the build or backfill
	EndedAt time.Time `json:"ended_at"`        // when the run ended, or the run that decided the group's result
}

// FailingSidecar returns the first sidecar of a live task that is crash-looping, unhealthy or has failed permanently.
func (t Task) FailingSidecar() (sidecar Process, ok bool) {
	if t.State != "running" && t.State != "starting" {
		return Process{}, false
	}
	for _, p := range t.Processes {
		isUnhealthy := p.State == ProcessRunning && p.Check != ""
		if p.State == ProcessFailed || p.isCrashLooping() || isUnhealthy {
			return p, true
		}
	}
	return Process{}, false
}

// isCrashLooping reports whether a sidecar keeps crashing, even if it is running between two crashes.
func (p Process) isCrashLooping() bool {
	if p.State == ProcessRunning {
		return p.Failures > crashLoopRestarts && !p.Recovered
	}
	crashed := p.ExitCode == nil || *p.ExitCode != 0 // a periodic sidecar restarts after each success
	return p.State == ProcessRestarting && crashed && p.Restarts >= crashLoopRestarts
}

// SidecarFailure describes the result of FailingSidecar. It returns "" if there is none.
func (t Task) SidecarFailure() string {
	switch p, ok := t.FailingSidecar(); {
	case !ok:
		return ""
	case p.State == ProcessFailed:
		return fmt.Sprintf("sidecar %s has failed: %s", p.Name, p.Message)
	case p.State == ProcessRestarting, p.Check == "":
		return fmt.Sprintf("sidecar %s is crash-looping (%d restarts): %s", p.Name, p.Restarts, p.Message)
	default:
		return fmt.Sprintf("sidecar %s is running, but %s", p.Name, p.CheckFailure())
	}
}

// crashLoopRestarts is the number of restarts from which another crash of a sidecar counts as a loop.
const crashLoopRestarts = 2
