package core

import (
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Initiator identifies who ended a task.
type Initiator string

// The possible values of Initiator.
const (
	ByJob      Initiator = "the job"
	ByCluster  Initiator = "the cluster"
	ByOperator Initiator = "an operator"
	ByPerigee  Initiator = "Perigee"
	// ByUnknown means that the reason explains the update, not the end of the task. The agent's own
	// update follows.
	ByUnknown Initiator = "unknown"
)

// Cause interprets a Mesos reason for the end of a task.
type Cause struct {
	By Initiator
	// IsFailure means that the end is a failure of the task's run or deploy. Otherwise the task is retried
	// without limit.
	IsFailure bool
	// AvoidAgent means that the next attempt should prefer another agent.
	AvoidAgent bool
	// UnlessStarted means that the cluster is to blame if the executor had not reported anything yet.
	UnlessStarted bool
	Description   string
}

// Causes maps every reason of Mesos 1.4 to 1.12, without the prefix REASON_. faultOf adds what
// the executor has reported.
var Causes = map[string]Cause{
	"CONTAINER_LIMITATION_MEMORY": {By: ByJob, IsFailure: true, Description: "ran out of memory"},
	"CONTAINER_LIMITATION_DISK":   {By: ByJob, IsFailure: true, Description: "exceeded its disk limit"},
	"CONTAINER_LIMITATION":        {By: ByJob, IsFailure: true, Description: "exceeded a resource limit"},
	"MAX_COMPLETION_TIME_REACHED": {By: ByJob, IsFailure: true, Description: "timed out"},
	"TASK_INVALID":                {By: ByJob, IsFailure: true, Description: "rejected by Mesos"},
	"TASK_UNAUTHORIZED":           {By: ByJob, IsFailure: true, Description: "not authorized by Mesos"},
	"TASK_GROUP_INVALID":          {By: ByJob, IsFailure: true, Description: "rejected by Mesos"},
	"TASK_GROUP_UNAUTHORIZED":     {By: ByJob, IsFailure: true, Description: "not authorized by Mesos"},

	// A task can kill its own executor on every attempt, so this has to count.
	"EXECUTOR_TERMINATED":     {By: ByJob, IsFailure: true, UnlessStarted: true, Description: "its executor exited"},
	"COMMAND_EXECUTOR_FAILED": {By: ByJob, IsFailure: true, UnlessStarted: true, Description: "its executor failed"},

	"CONTAINER_LAUNCH_FAILED": {
		By: ByCluster, AvoidAgent: true, Description: "its container could not be launched",
	},
	"CONTAINER_UPDATE_FAILED": {
		By: ByCluster, AvoidAgent: true, Description: "its container's resources could not be changed",
	},
	"CONTAINER_PREEMPTED": {By: ByCluster, AvoidAgent: true, Description: "preempted by its agent"},
	"EXECUTOR_REGISTRATION_TIMEOUT": {
		By: ByCluster, AvoidAgent: true, Description: "its executor did not register in time",
	},
	"EXECUTOR_REREGISTRATION_TIMEOUT": {
		By: ByCluster, AvoidAgent: true, Description: "its executor did not return after its agent was restarted",
	},
	"EXECUTOR_UNREGISTERED": {
		By: ByCluster, AvoidAgent: true, Description: "its executor had not registered",
	},
	"IO_SWITCHBOARD_EXITED": {
		By: ByCluster, AvoidAgent: true, Description: "its container's I/O switchboard ended",
	},
	"GC_ERROR": {
		By: ByCluster, AvoidAgent: true, Description: "its agent could not prepare a directory",
	},
	"RESOURCES_UNKNOWN": {
		By: ByCluster, AvoidAgent: true, Description: "its agent does not have the resources that it offered",
	},
	"AGENT_DISCONNECTED": {By: ByCluster, AvoidAgent: true, Description: "its agent was disconnected"},
	"AGENT_REMOVED":      {By: ByCluster, AvoidAgent: true, Description: "its agent is gone"},
	"AGENT_UNKNOWN":      {By: ByCluster, AvoidAgent: true, Description: "its agent is unknown"},
	"AGENT_RESTARTED": {
		By: ByCluster, Description: "its agent was restarted before the executor received it",
	},
	"INVALID_OFFERS":      {By: ByCluster, Description: "the offer was withdrawn"},
	"INVALID_FRAMEWORKID": {By: ByCluster, Description: "Mesos did not know the framework"},
	"MASTER_DISCONNECTED": {By: ByCluster, Description: "the master was disconnected"},
	"TASK_UNKNOWN":        {By: ByCluster, Description: "Mesos does not know it"},

	"AGENT_DRAINING":            {By: ByOperator, AvoidAgent: true, Description: "its agent is being drained"},
	"AGENT_REMOVED_BY_OPERATOR": {By: ByOperator, AvoidAgent: true, Description: "its agent was marked as gone"},
	"FRAMEWORK_REMOVED":         {By: ByOperator, Description: "the framework was removed from Mesos"},

	"TASK_KILLED_DURING_LAUNCH": {By: ByPerigee, Description: "killed before its executor received it"},

	"RECONCILIATION":                   {By: ByUnknown, Description: "response to a reconciliation request"},
	"AGENT_REREGISTERED":               {By: ByUnknown, Description: "its agent is back"},
	"TASK_CHECK_STATUS_UPDATED":        {By: ByUnknown, Description: "the result of a check changed"},
	"TASK_HEALTH_CHECK_STATUS_UPDATED": {By: ByUnknown, Description: "the result of a health check changed"},
}

// Substrings of an agent's message about a task whose executor ended without a final update. An agent keeps its ID when
// its machine restarts, but knows none of the containers that ran there.
const (
	abnormalEnd      = "Abnormal executor termination"
	unknownContainer = abnormalEnd + ": unknown container"
)

// executorExited reports whether a task ended because its executor exited by itself, as far as the agent
// knows.
func executorExited(u *Update) bool {
	return u.Source == SourceAgent && u.Reason == "EXECUTOR_TERMINATED" && !strings.Contains(u.Message, abnormalEnd)
}

// causeOf returns who ended a task. If the reason is missing, or new in a later version
// of Mesos, the job is to blame once the executor may have started the task, and the cluster
// before that.
func causeOf(u *Update, rec *record.Task, started bool) Cause {
	cause, known := Causes[u.Reason]
	switch {
	case u.Source == SourceAgent && u.Reason == "EXECUTOR_TERMINATED" && started:
		switch {
		case strings.Contains(u.Message, unknownContainer):
			return Cause{
				By:          ByCluster,
				Description: "its agent no longer knows its container, as after a restart of the machine",
			}
		case strings.Contains(u.Message, abnormalEnd):
			return Cause{By: ByCluster, AvoidAgent: true, Description: "its agent could not end its container"}
		case rec.State == taskUnreachable: // executors end tasks if their agent stays unavailable
			return Cause{By: ByCluster, Description: "its executor ended while its agent was unreachable"}
		case rec.Docker: // the OOM killer can take the executor too, and Mesos does not report that for Docker
			cause.Description += " (out of memory?)"
		}
	case u.Source == SourceExecutor && u.State == MesosFailed:
		return Cause{By: ByJob, IsFailure: true} // the executor reports the reason
	case !known && u.State == MesosKilled: // only an operator can shut down the executor through Mesos
		return Cause{By: ByOperator}
	case !known:
		cause = Cause{By: ByJob, IsFailure: true, UnlessStarted: true}
	}
	if cause.UnlessStarted && !started && u.Source == SourceAgent {
		return Cause{By: ByCluster, AvoidAgent: true, Description: cause.Description}
	}
	return cause
}

// blamesAgent reports whether the agent is at fault, so that the next attempt backs off and prefers another agent.
func (cause Cause) blamesAgent(state MesosState) bool {
	return cause.By == ByCluster && cause.AvoidAgent && (state == MesosFailed || state == MesosDropped)
}
