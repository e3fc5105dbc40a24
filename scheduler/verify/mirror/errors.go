package mirror

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// Error says why an image cannot be mirrored, and what to do. It never quotes logins.
type Error struct {
	Problem, Advice string
	// Down means that the mirror is temporarily unavailable.
	Down bool
}

func (e *Error) Error() string { return e.Problem + ": " + e.Advice }

// InProgress is the error of Copy while images are still being copied.
type InProgress struct{ Copies []api.CopyProgress }

func (e *InProgress) Error() string {
	return fmt.Sprintf("%s is being copied to the mirror (%s)", e.Copies[0].Image, e.Copies[0])
}

var errSharedLogin = &Error{
	Problem: "agents would get the login that writes to the mirror, and Mesos shows logins to others",
	Advice:  "an operator must keep it only in images.mirror_login, and put a read-only login into images.logins",
}

// corruptError means that a registry sent other content than a digest stands for.
type corruptError struct{ error }

func corruptf(format string, args ...any) error { return corruptError{fmt.Errorf(format, args...)} }

func hasClass(err error, class retry.Class) bool {
	e, ok := errors.AsType[*registry.RequestError](err)
	return ok && e.Class == class
}

func isMissing(err error) bool { return hasClass(err, retry.Missing) }

// isDamaged reports whether the mirror has stored other bytes than those that were sent and hashed.
func isDamaged(err error) bool {
	e, ok := errors.AsType[*registry.RequestError](err)
	return ok && e.Code == "DIGEST_INVALID"
}

// explain converts the error of a transfer.
func (m *Mirror) explain(err error) *Error {
	if known, ok := errors.AsType[*Error](err); ok {
		return known
	}
	request, ok := errors.AsType[*registry.RequestError](err)
	switch {
	case !ok:
		return &Error{Problem: err.Error(), Advice: "the image is damaged or was tampered with; push it again"}
	case request.Access == registry.Push:
		return m.mirrorError(request)
	}
	e := &Error{Problem: "its registry " + request.Error(), Advice: "deploy again later, which continues the copy"}
	switch request.Class {
	case retry.Missing:
		e.Advice = "the image or a layer of it is gone; push it again"
	case retry.Denied:
		e.Advice = "check that the team's login for that registry may pull the image, and has not expired"
	}
	return e
}

// mirrorError explains a failed request with the scheduler's login. Distribution 2.8 returns 405 when it is read-only.
// When its disk is full, it returns 500, or loses the end of an upload and then calls that invalid.
func (m *Mirror) mirrorError(err error) *Error {
	e := &Error{Problem: fmt.Sprintf("the mirror %s %v", m.Prefix, err), Down: hasClass(err, retry.Transient),
		Advice: "try again later, or ask an operator to check that it runs and has free space"}
	request, ok := errors.AsType[*registry.RequestError](err)
	if !ok {
		return e
	}
	if request.Reason != "" {
		e.Problem += " (" + request.Reason + ")"
	}
	status := request.Status
	if request.Code == "BLOB_UPLOAD_INVALID" {
		status = http.StatusInsufficientStorage
	}
	switch status {
	case http.StatusUnauthorized:
		e.Advice = "it rejects the scheduler's login; an operator must put one that may push into images.mirror_login"
	case http.StatusForbidden:
		e.Advice = "an operator must check its quota, and that the login in images.mirror_login may push"
	case http.StatusNotFound:
		e.Advice = "an operator must create the team's repository there, or let pushes create it"
	case http.StatusMethodNotAllowed:
		e.Advice = "it is read-only; try again after its maintenance, or ask an operator to make it writable"
	case http.StatusRequestEntityTooLarge:
		e.Advice = "an operator must raise the upload limit of the registry or its proxy"
	case http.StatusInternalServerError, http.StatusInsufficientStorage:
		e.Advice = "its storage may be full; an operator must read its log, and free or add space"
	}
	return e
}

// pullError explains a failed request with the agents' login.
func (m *Mirror) pullError(err error) *Error {
	if hasClass(err, retry.Transient) {
		return m.mirrorError(err)
	}
	return &Error{Problem: fmt.Sprintf("the mirror %s %v for the agents' login", m.Prefix, err),
		Advice: "an operator must put a login that may pull from it into images.logins"}
}
