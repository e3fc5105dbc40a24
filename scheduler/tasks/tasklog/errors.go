package tasklog

import (
	"errors"
	"fmt"

	"github.com/perigee-sched/perigee/api"
)

// ErrorKind is why files of a task could not be read.
type ErrorKind uint8

// The kinds of errors.
const (
	NotFound       ErrorKind = iota + 1 // the agent has no such file
	NotPlaced                           // the task was never on an agent
	InvalidPath                         // the path is not a valid sandbox path
	OutsideSandbox                      // the path leads out of the sandbox through a link
	InvalidCursor                       // the cursor matches no line of the log
	Rotating                            // the log is rotated faster than it can be read
	BadAgent                            // the agent's response is invalid or unexpected
	Unreachable                         // there is no connection to the agent
	Timeout                             // the agent did not respond in time
	NoExecutor                          // only the task's executor has the answer, and it cannot be reached
)

// Error is returned for user errors and for problems with agents.
type Error struct {
	Kind   ErrorKind
	Detail string
	Fields []api.ProblemField // invalid fields of the request
}

func (e *Error) Error() string {
	return (&api.Problem{Detail: e.Detail, Errors: e.Fields}).Error()
}

func newError(kind ErrorKind, format string, args ...any) *Error {
	return &Error{Kind: kind, Detail: fmt.Sprintf(format, args...)}
}

// isMissing reports whether err means that a file does not exist.
func isMissing(err error) bool { return hasKind(err, NotFound) }

func hasKind(err error, kind ErrorKind) bool {
	var e *Error
	return errors.As(err, &e) && e.Kind == kind
}

// ignoreMissing returns nil if err means that a file does not exist.
func ignoreMissing(err error) error {
	if isMissing(err) {
		return nil
	}
	return err
}

// isAgentError reports whether err is a problem with the agent, so that reading its other files would fail too.
func isAgentError(err error) bool {
	var e *Error
	return errors.As(err, &e) && (e.Kind == BadAgent || e.Kind == Unreachable || e.Kind == Timeout)
}
