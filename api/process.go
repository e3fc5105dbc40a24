package api

// Process is a sidecar or hook of a task.
type Process struct {
	Name  string       `json:"name"`  // name of the sidecar or hook in the spec
	State ProcessState `json:"state"` // state of the process
	// How many times the process was restarted.
	Restarts int `json:"restarts,omitempty"`
	// How many times in a row a sidecar has failed. An exit with status 0 resets it, as does `restart.reset`.
	Failures int `json:"failures,omitempty"`
	// True once a sidecar has stayed up after its last failure: more than twice as long as before it.
	Recovered bool `json:"recovered,omitempty"`
	// Exit code of its last exit; absent before that, and if it could not be started or was unhealthy.
	ExitCode *int `json:"exit_code,omitempty"`
	// How it last ended, with its last line on stderr, for people.
	Message string `json:"message,omitempty"`
	// Failure of its last health check; absent after a success.
	Check string `json:"check,omitempty"`
	// How many health checks in a row had failed at the last report.
	CheckFailures int `json:"check_failures,omitempty"`
}

// ProcessState is the state of a sidecar or hook.
type ProcessState string

// The states of sidecars and hooks.
const (
	ProcessWaiting    ProcessState = "waiting"    // not started yet
	ProcessStarting   ProcessState = "starting"   // running, but has not been healthy yet
	ProcessRunning    ProcessState = "running"    // started, and still running
	ProcessRestarting ProcessState = "restarting" // ended, and restarts after a delay
	ProcessFinished   ProcessState = "finished"   // succeeded, and does not restart
	ProcessFailed     ProcessState = "failed"     // failed, and does not restart
	ProcessStopped    ProcessState = "stopped"    // stopped with the task
)
