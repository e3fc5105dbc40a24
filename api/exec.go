package api

import "time"

// Exec is a command to run inside a running task, alongside the task's own processes.
type Exec struct {
	// Command with its arguments. It is searched in the task's PATH.
	Command []string `json:"command"`
	// Terminal allocates a pseudo-terminal for the command, as an interactive shell needs.
	Terminal bool `json:"terminal,omitempty"`
	// Process is the name of a sidecar, whose image, user and environment the command gets instead of the main one's.
	Process string `json:"process,omitempty"`
	// Reason is recorded in the audit log. Production stages require it.
	Reason string `json:"reason,omitempty"`
}

// ExecPermit allows its recipient to run a command inside a task once.
type ExecPermit struct {
	// Task that the command may run in.
	Task string `json:"task"`
	// Permit is the first message to send to GET of the path that returned it.
	Permit string `json:"permit"`
	// Until is when the permit expires.
	Until time.Time `json:"until"`
}

// Messages with output begin with one of these bytes.
const (
	ExecStdout = 1 // also everything from a terminal
	ExecStderr = 2
)

// ExecInput is a text message to a command, with exactly one field set. Binary messages carry its standard input.
type ExecInput struct {
	Permit string        `json:"permit,omitempty"` // in the first message, which starts the command
	Size   *TerminalSize `json:"size,omitempty"`
	End    bool          `json:"end,omitempty"` // closes standard input
}

// TerminalSize is the size of a terminal in characters.
type TerminalSize struct {
	Columns uint16 `json:"columns"`
	Rows    uint16 `json:"rows"`
}

// ExecState is a text message about a command. An empty one is a keepalive. The last one has Status or Problem. Binary
// messages carry the output.
type ExecState struct {
	Started bool `json:"started,omitempty"`
	// Status is the command's exit status, or 128+signal if a signal ended it.
	Status *int `json:"status,omitempty"`
	// Problem is why there is no exit status.
	Problem *Problem `json:"problem,omitempty"`
}

// EnteredTask is the marker that perigee-executor writes to stderr before it starts a command inside a task. Output
// before the marker is not the command's.
const EnteredTask = "\x1eperigee: entered the task\x1e"

// SessionVariable is the environment variable that gives perigee-executor the ID of the Mesos container in which it
// starts a command inside a task.
const SessionVariable = "PERIGEE_SESSION"
