// Package exit has the exit statuses of the command line, and the error that carries one. Package cli decides the
// status of other errors, and prints them.
package exit

import "fmt"

// Exit statuses. Their comments are the table in docs/reference/cli.md.
const (
	Failed       = 1   // The command failed, or a run that it waited for did.
	Usage        = 2   // The command line is wrong.
	Invalid      = 3   // A file or a value is invalid, or cannot be read. Nothing was changed.
	NotFound     = 4   // The job, task, run or other object does not exist.
	Conflict     = 5   // The current state does not allow it: for example, a deploy is in progress.
	Unavailable  = 6   // No scheduler responds or can write, or the rate limit was exceeded for a minute.
	Changes      = 7   // `plan` found changes, or `repository check` found a job or pool that was changed by hand.
	Rejected     = 8   // The token is missing, or does not permit this.
	DeployFailed = 10  // The deploy failed, and instances keep their current spec.
	RolledBack   = 11  // The deploy failed, and was rolled back.
	Cancelled    = 12  // The deploy was cancelled.
	Superseded   = 13  // A later deploy, rollback or removal has superseded the change.
	FailedPaused = 14  // The deploy failed, and is paused because of `update.on_failure: pause`.
	TimedOut     = 124 // `--timeout` expired. The deploy or the runs continue.
	Interrupted  = 130 // The command was interrupted, for example with Ctrl-C.
)

// Error is an error with a specific exit status.
type Error struct {
	Code  int
	Err   error
	Quiet bool // the message was already printed
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Usagef returns an error with the status Usage.
func Usagef(format string, args ...any) error {
	return &Error{Code: Usage, Err: fmt.Errorf(format, args...)}
}

// Failf returns an error with the status Failed.
func Failf(format string, args ...any) error {
	return &Error{Code: Failed, Err: fmt.Errorf(format, args...)}
}

// NotFoundf returns an error with the status NotFound.
func NotFoundf(format string, args ...any) error {
	return &Error{Code: NotFound, Err: fmt.Errorf(format, args...)}
}

// Timeoutf returns an error with the status TimedOut.
func Timeoutf(format string, args ...any) error {
	return &Error{Code: TimedOut, Err: fmt.Errorf(format, args...)}
}
