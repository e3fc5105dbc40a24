package registry

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	remote "github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Error says why an image cannot be deployed. It never quotes logins.
type Error struct {
	Message string
	// Down means that the registry is temporarily unavailable, so that a later attempt may succeed.
	Down bool
}

func (e *Error) Error() string { return e.Message }

func errorf(format string, args ...any) error { return &Error{Message: fmt.Sprintf(format, args...)} }

// statusOf returns the status with which a registry rejected a request, or 0 if it did not respond.
func statusOf(err error) int {
	if response, ok := errors.AsType[*remote.Error](err); ok {
		return response.StatusCode
	}
	return 0
}

// describeFailure describes an error response, or the lack of a response, as the rest of a sentence about the registry.
func describeFailure(err error) string {
	var (
		netErr    net.Error
		urlErr    *url.Error
		untrusted *tls.CertificateVerificationError
	)
	switch status := statusOf(err); {
	case status != 0:
		return fmt.Sprintf("returned %d", status)
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &netErr) && netErr.Timeout():
		return fmt.Sprintf("did not respond in %s", requestTimeout)
	case errors.As(err, &untrusted):
		return fmt.Sprintf("has a certificate that the scheduler does not trust (%v): if your own CA has signed it, "+
			"install the CA's certificate "+
			"on schedulers and agents, and restart them", untrusted.Err)
	case errors.As(err, &urlErr):
		err = urlErr.Err
	}
	first, _, _ := strings.Cut(err.Error(), "\n") // the rest may quote a token
	return "cannot be queried: " + first
}

// lookupError converts err to an *Error that explains why an image could not be read for a job.
func (r *reference) lookupError(job string, login Login, err error) error {
	var known *Error
	class := classify(err)
	switch {
	case errors.As(err, &known):
		return known
	case class == retry.Missing:
		return errorf("%s has no image %s: push it, or correct the name", r.registry(), r)
	case class == retry.Denied:
		return r.loginError(job, login)
	case strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return errorf("the registry %s serves http, and Mesos's agents use https, "+
			"except on port 80 and on localhost: give it a certificate. For Docker or a mirror, an operator can add "+
			"it to images.insecure_registries", r.registry())
	}
	message := fmt.Sprintf("%s cannot be looked up: its registry %s", r, describeFailure(err))
	return &Error{Down: class == retry.Transient, Message: message}
}

// loginError reports that the registry denied access, and explains how to store a login.
func (r *reference) loginError(job string, login Login) error {
	reason := "rejects its login"
	if (login == Login{}) {
		reason = "has no such image, or wants a login"
	}
	teamHint := "name one of a team's jobs to use the login that the team has stored"
	if team := api.JobKey(job).Team(); team != "" {
		teamHint = fmt.Sprintf("`perigee secret set %s/logins %s=-` stores one for your team, as user:password",
			team, r.registry())
	}
	return errorf("%s: the registry %s; %s. For all teams, `skopeo login --authfile FILE %s` writes one to the file "+
		"images.logins of the schedulers",
		r, reason, teamHint, r.registry())
}
