package diagnose

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Mesos's reasons for a task that has exceeded a limit.
const (
	reasonMemory = "CONTAINER_LIMITATION_MEMORY"
	reasonDisk   = "CONTAINER_LIMITATION_DISK"
)

// The commands that take the ID of a task.
const (
	logsPrefix = "perigee logs "
	showPrefix = "perigee task show "
	killPrefix = "perigee kill "
)

func logsCommand(t *record.Task) string { return logsPrefix + t.Id }
func showCommand(t *record.Task) string { return showPrefix + t.Id }

// taskOfCommand returns the task that the command of a deploy's diagnosis is about, or "".
func taskOfCommand(command string) string {
	for _, prefix := range []string{logsPrefix, showPrefix, killPrefix} {
		if args, ok := strings.CutPrefix(command, prefix); ok {
			id, _, _ := strings.Cut(args, " ")
			return id
		}
	}
	return ""
}

// HasFailed reports whether a task, which may be nil, has ended although it should have kept running, or succeeded.
func HasFailed(t *record.Task) bool {
	hasQuit := t.GetState() == record.TaskState_TASK_STATE_FINISHED && t.Run == "" && t.StopAt == 0
	isLost := t.GetState() == record.TaskState_TASK_STATE_LOST && t.StopAt == 0
	return t.GetState() == record.TaskState_TASK_STATE_FAILED || hasQuit || isLost
}

// OfEnded returns why a task has failed. The result is zero unless it HasFailed.
func OfEnded(t *record.Task) api.Diagnosis {
	if !HasFailed(t) {
		return api.Diagnosis{}
	}
	status, hasExited := t.ExitStatus()
	switch end := parseEnding(t.Message); {
	case t.State == record.TaskState_TASK_STATE_FINISHED:
		return api.Diagnosis{Cause: "The command exited with status 0, but a service must keep running.",
			NextStep: "Keep the command in the foreground, or make the job a batch or cron job.",
			Command:  logsCommand(t)}
	case t.Reason == api.ReasonOutputsLost:
		return api.Diagnosis{Cause: "The command succeeded, but its outputs were not uploaded.",
			NextStep: "Fix the cause in the task's message, and run the job again if its command is safe to repeat.",
			Command:  showCommand(t)}
	case t.Reason == reasonMemory:
		return api.Diagnosis{Cause: "The task ran out of memory" + describeLimit(t.Memory) + ".",
			NextStep: "Give the task more memory, or make it use less.", Command: showCommand(t)}
	case t.Reason == reasonDisk:
		return api.Diagnosis{Cause: "The task ran out of disk space" + describeLimit(t.Disk) + ".",
			NextStep: "Raise `resources.disk`, or make the task write less.", Command: showCommand(t)}
	case t.Fault == record.Fault_FAULT_DOWNLOAD && t.State == record.TaskState_TASK_STATE_FAILED:
		return api.Diagnosis{Cause: Detailed("The task could not get its artifacts or images", t.Message),
			NextStep: "Check that they exist, that agents may read them, and that they fit.", Command: showCommand(t)}
	case t.Fault == record.Fault_FAULT_DOWNLOAD:
		return api.Diagnosis{Cause: Detailed("The task's container did not start", t.Message),
			NextStep: "Check that its image exists, and that agents may pull it.", Command: showCommand(t)}
	case t.State == record.TaskState_TASK_STATE_LOST:
		return api.Diagnosis{Cause: Detailed("The task was lost", t.Message),
			NextStep: "Ask an operator to check the task's agent.", Command: showCommand(t)}
	case hasExited && end.isExit:
		return api.Diagnosis{Cause: end.describeExit("The command", int(status)),
			NextStep: "Read the task's output, and fix the error.", Command: logsCommand(t)}
	case end.check != "":
		return ofCheck(t, "health", end.check)
	case t.StartupStage == record.StartupStage_STARTUP_STAGE_SECRETS && t.RunningAt == 0:
		return api.Diagnosis{Cause: Detailed("The task could not start", t.Message),
			NextStep: "Check that its secrets exist, and that the job may read them.", Command: showCommand(t)}
	}
	return api.Diagnosis{Cause: Detailed("The task failed", withoutRunTimes(t.Message)),
		NextStep: "Read the task's output, and fix the error.", Command: logsCommand(t)}
}

// describeLimit returns a suffix for a limit in MiB, which may be unknown in the history.
func describeLimit(limit uint32) string {
	if limit == 0 {
		return ""
	}
	return fmt.Sprintf(" at its limit of %s", api.Bytes(limit)*api.MiB)
}

// OfChecks returns which check of a running task fails. The result is zero if none does.
func OfChecks(t *record.Task) api.Diagnosis {
	switch {
	case t.State != record.TaskState_TASK_STATE_RUNNING:
		return api.Diagnosis{}
	case t.Check != "" && (t.CheckFailures > 0 || t.GetReadyCheck() == ""):
		return ofCheck(t, "health", t.Check)
	case t.GetReadyCheck() != "":
		return ofCheck(t, "readiness", t.GetReadyCheck())
	}
	return api.Diagnosis{}
}

func ofCheck(t *record.Task, kind, failure string) api.Diagnosis {
	nextStep := "Read the task's output, and fix the program or its " + kind + " check."
	if hasServed := t.ReadyAt != 0; hasServed {
		nextStep = "The task has worked before: check the services that it uses, and read its output."
	}
	return api.Diagnosis{Cause: Detailed("The "+kind+" check fails", withoutAddress(failure)), NextStep: nextStep,
		Command: logsCommand(t)}
}

// OfSidecars returns why a sidecar of a task, which may be nil, fails. The result is zero if none does.
func OfSidecars(t *record.Task) api.Diagnosis {
	task := api.Task{State: record.StateName(t.GetState())}
	if json.Unmarshal([]byte(t.GetProcesses()), &task.Processes) != nil {
		return api.Diagnosis{}
	}
	p, ok := task.FailingSidecar()
	if !ok {
		isBetweenCrashes := func(p api.Process) bool { return p.Failures > 0 && !p.Recovered }
		i := slices.IndexFunc(task.Processes, isBetweenCrashes)
		if i < 0 {
			return api.Diagnosis{}
		}
		p = task.Processes[i]
	}
	d := api.Diagnosis{
		NextStep: "Read the sidecar's output, and fix the error.", Command: logsCommand(t) + " --process " + p.Name,
	}
	end := parseEnding(p.Message)
	switch check := cmp.Or(p.Check, end.check); {
	case p.ExitCode != nil && (p.State != api.ProcessRunning || p.Check == ""):
		d.Cause = end.describeExit("Sidecar `"+p.Name+"`", *p.ExitCode)
	case check != "":
		d.Cause = Detailed("The health check of sidecar `"+p.Name+"` fails", withoutAddress(check))
	default:
		d.Cause = Detailed("Sidecar `"+p.Name+"` failed", p.Message)
	}
	return d
}

// OfUnreachable returns the diagnosis of a task whose agent Mesos has declared unreachable.
func OfUnreachable(t *record.Task) api.Diagnosis {
	return api.Diagnosis{Cause: "Mesos has lost contact with the agent on `" + t.Host + "`.",
		NextStep: "Check the machine and its network.", Command: "perigee agent show " + t.Host}
}

// OfCredentialWait returns why a starting task lacks its secrets or tokens. The result is zero if it does not.
func OfCredentialWait(t *record.Task) api.Diagnosis {
	if !t.AwaitsCredentials() {
		return api.Diagnosis{}
	}
	return api.Diagnosis{Cause: Sentence("The task " + t.Message),
		NextStep: "Check that they exist, and that the job may read them.", Command: showCommand(t)}
}

// OfPinned returns the diagnosis of a pending task that can run on only one agent, from placement's reason.
func OfPinned(job, reason string) api.Diagnosis {
	return api.Diagnosis{Cause: Detailed("A task cannot start on the only agent that it may use", reason),
		NextStep: "Make room on that agent, or repair it.", Command: "perigee explain " + job}
}

// OfPending returns the diagnosis of a pending reason, or else one from its summary.
func OfPending(job string, r api.PendingReason) api.Diagnosis {
	return cmp.Or(r.Diagnosis, Unexplained(job, "The task is pending: "+r.Summary))
}
