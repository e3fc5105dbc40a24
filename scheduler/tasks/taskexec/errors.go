package taskexec

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/perigee-sched/perigee/internal/libprocess"
)

// ErrorKind is why a command could not run.
type ErrorKind uint8

// The kinds of errors.
const (
	NotRunning  ErrorKind = iota + 1 // the task is not running
	NotAllowed                       // the agent does not let this scheduler start commands
	Disabled                         // the agent has disabled the feature
	NotStarted                       // the agent or the executor cannot start the command
	BadAgent                         // the agent's response is invalid or unexpected
	Unreachable                      // there is no connection to the agent
	Timeout                          // the agent did not respond in time
)

// Error is returned for all problems with tasks and agents.
type Error struct {
	Kind   ErrorKind
	Detail string

	unanswered  bool // see IsUnanswered
	invalidCall bool // the call failed the agent's validation
}

func (e *Error) Error() string { return e.Detail }

// IsUnanswered reports whether an executor did not accept its invitation, so that the command has not run.
func IsUnanswered(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.unanswered
}

func newError(kind ErrorKind, format string, args ...any) *Error {
	return &Error{Kind: kind, Detail: fmt.Sprintf(format, args...)}
}

// transportError converts the error of a request that got no response.
func (a *agent) transportError(err error) error {
	var netErr net.Error
	if errors.Is(err, context.DeadlineExceeded) || errors.As(err, &netErr) && netErr.Timeout() {
		return newError(Timeout, "agent %s (%s) does not respond", a.host, a.url)
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	return newError(Unreachable, "agent %s (%s) cannot be reached: %v", a.host, a.url, err)
}

// statusError converts a response other than 200.
func (a *agent) statusError(resp *http.Response, text string) error {
	status := resp.StatusCode
	// Clusterd explains how to enable it; Mesos gives no reason.
	if status == http.StatusForbidden && text != "" && text != "403 Forbidden." {
		return newError(Disabled, "restart the task, so that its executor runs commands: agent %s runs none: %s",
			a.host, text)
	}
	if r := libprocess.ParseRejection(resp, text, "the ACLs of `perigee exec` in docs/operators/operations.md"); r != nil {
		return newError(NotAllowed, "agent %s does not let this scheduler run commands inside of tasks (%d): %v",
			a.host, status, r)
	}
	switch status {
	case http.StatusNotFound:
		return newError(NotRunning, "agent %s no longer has the task", a.host)
	case http.StatusBadRequest:
		err := newError(NotStarted, "agent %s cannot start the command: %s", a.host, text)
		err.invalidCall = strings.Contains(text, "Expecting '")
		return err
	}
	return newError(BadAgent, "agent %s responded with %d: %s", a.host, status, text)
}
