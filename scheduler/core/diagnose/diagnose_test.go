package diagnose

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestOfEnded(t *testing.T) {
	t.Parallel()
	const failed, lost = record.TaskState_TASK_STATE_FAILED, record.TaskState_TASK_STATE_LOST
	for want, task := range map[string]*record.Task{
		"": {State: record.TaskState_TASK_STATE_KILLED, StopAt: 1},
		"The command exited with status 0, but a service must keep running.": {
			State: record.TaskState_TASK_STATE_FINISHED},
		"The task could not get its artifacts or images: app.tgz: 404 Not Found.": {
			State: failed, Fault: record.Fault_FAULT_DOWNLOAD, Message: "app.tgz: 404 Not Found"},
		"The task's container did not start: manifest unknown.": {
			State: lost, Fault: record.Fault_FAULT_DOWNLOAD, Message: "manifest unknown"},
		"The task could not start: secret db does not exist.": {
			State: failed, StartupStage: record.StartupStage_STARTUP_STAGE_SECRETS, Message: "secret db does not exist"},
		`The command exited with status 1: "error: no disk".`: {State: failed, Exited: true, ExitCode: 1,
			Message: "exited with status 1 after 2s; its last line on stderr: \x1b[1;31merror\x1b[0m: no disk"},
		"The task failed: timed out after 1h.": {State: failed, Exited: true, ExitCode: 143, Message: "timed out after 1h"},
		`The command exited with status 1: "FAILED test_a … pytest 8".`: {State: failed, Exited: true, ExitCode: 1,
			Message: "exited with status 1 after 2s; its last error on stdout: FAILED test_a; " +
				"its last line on stderr: pytest 8"},
		`The command exited with status 1: "unhealthy, last: x".`: {State: failed, Exited: true, ExitCode: 1,
			Message: "exited with status 1 after 2s; its last line on stderr: unhealthy, last: x"},
	} {
		require.Equal(t, want, OfEnded(task).Cause)
	}
}

func TestOfDeploy_FallsBackToTheReason(t *testing.T) {
	t.Parallel()
	d := &record.Deploy{Job: "a/b/c", Number: 2, State: record.DeployState_DEPLOY_STATE_FAILED,
		Reason: "no instance became ready within 10m"}
	require.Equal(t, "No instance became ready within 10m.", OfDeploy(d, "").Cause, "a release has stored it")

	d.Failure = &record.DeployFailure{Reason: "instance 0 failed", Diagnosis: &record.Diagnosis{Cause: "Outdated."}}
	require.Equal(t, "No instance became ready within 10m.", OfDeploy(d, "").Cause, "a release has failed it again")
	require.Equal(t, "Deploy 2 failed.", OfDeploy(d, "").Consequence)
}

func TestOfDeploy_KeepsTheWarningsOfARequestedRollback(t *testing.T) {
	t.Parallel()
	d := &record.Deploy{Job: "a/b/c", Number: 2, State: record.DeployState_DEPLOY_STATE_ROLLED_BACK, EndedBy: "ann",
		Reason: "rolled back by ann; the instances are back on deploy 1, with exceptions: " +
			"instance 2 is away"}
	require.Contains(t, OfDeploy(d, "").Consequence, "instance 2 is away.")
}

func TestOfEnded_KeepsWhatTheExecutorHasFound(t *testing.T) {
	t.Parallel()
	for message, want := range map[string]string{
		"exited with status 1 after 2s; the disk of volume data is full": "The task failed: " +
			"exited with status 1; the disk of volume data is full.",
		"exited with status 0 after 1m3.5s, but the cached app.tgz was changed": "The task failed: " +
			"exited with status 0, but the cached app.tgz was changed.",
		"exited with status 1 after 2s; sidecar db was not running: killed by SIGSEGV after 3ms; " +
			"its last line on stderr: bad page": "The task failed: exited with status 1; " +
			"sidecar db was not running: killed by SIGSEGV; its last line on stderr: bad page.",
		"setup step 1 of 1 (make): exited with status 127 (command not found) after 12ms": "The task failed: " +
			"setup step 1 of 1 (make): exited with status 127 (command not found).",
	} {
		task := &record.Task{State: record.TaskState_TASK_STATE_FAILED, Exited: true, ExitCode: 1, Message: message}
		assert.Equal(t, want, OfEnded(task).Cause)
	}
}
