package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"syscall"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/cli/contexts"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/httpretry"
)

// exitCode returns the exit status for an error.
func exitCode(err error) int {
	var (
		exitErr   *exit.Error
		problem   *api.Problem
		configErr *config.Error
	)
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exitErr):
		return exitErr.Code
	case isCopyTimeout(err):
		return exit.TimedOut
	case errors.As(err, &problem) && problem.Type == "urn:perigee:forbidden":
		return exit.Rejected
	case errors.As(err, &problem) && problem.Type == api.ProblemSuperseded:
		return exit.Superseded
	case errors.As(err, &problem) && problem.Type == api.ProblemNoRoute:
		return exit.Failed
	case errors.As(err, &problem):
		return exitCodeForStatus(problem.Status)
	case errors.As(err, &configErr), errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
		return exit.Invalid
	case isUnreachable(err):
		return exit.Unavailable
	}
	return exit.Failed
}

func exitCodeForStatus(status int) int {
	switch status {
	case http.StatusBadRequest, http.StatusUnprocessableEntity, http.StatusRequestEntityTooLarge, http.StatusForbidden:
		return exit.Invalid
	case http.StatusUnauthorized:
		return exit.Rejected
	case http.StatusNotFound, http.StatusGone:
		return exit.NotFound
	case http.StatusConflict, http.StatusPreconditionFailed:
		return exit.Conflict
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
		return exit.Unavailable
	}
	return exit.Failed
}

// isUnreachable reports whether a request did not reach the scheduler.
func isUnreachable(err error) bool {
	var (
		request *url.Error
		scheme  *client.SchemeError
	)
	return errors.As(err, &scheme) || errors.As(err, &request) && !errors.Is(err, context.Canceled)
}

// reportError prints an error and returns the exit status.
func (a *app) reportError(err error) int {
	code := exitCode(err)
	var exitErr *exit.Error
	if err == nil || errors.As(err, &exitErr) && exitErr.Quiet {
		return code
	}
	if a.isJSON() {
		var problem *api.Problem
		if !errors.As(err, &problem) {
			problem = &api.Problem{
				Title:  "the command failed",
				Detail: strict.ShortenMessage(explainError(err)),
				Errors: problemFields(err),
			}
		}
		if text, jsonErr := json.Marshal(problem); jsonErr == nil {
			fmt.Fprintln(a.Err, string(plain.JSON(text)))
			return code
		}
	}
	if failure := diagnosedFailure(err); failure != nil {
		failure.print(a.output)
		return code
	}
	lines := strings.Split(strict.ShortenMessage(explainError(err)), "\n") // some errors quote a file
	for i, line := range lines {
		lines[i] = plain.Line(line)
	}
	fmt.Fprintln(a.Err, a.paint(red, "error:"), a.linkManual(strings.Join(lines, "\n")))
	if code == exit.Usage && a.command != nil {
		hint := "shows its usage"
		if a.command.HasSubCommands() && !hasMark(a.command, verbMark) {
			hint = "lists the commands"
		}
		fmt.Fprintf(a.Err, "`%s --help` %s\n", a.command.CommandPath(), hint)
	}
	return code
}

// problemFields converts the problems of a config.Error for machine-readable output.
func problemFields(err error) []api.ProblemField {
	var configErr *config.Error
	if !errors.As(err, &configErr) {
		return nil
	}
	fields := make([]api.ProblemField, len(configErr.Problems))
	for i, p := range configErr.Problems {
		fields[i] = api.ProblemField{
			Location: strict.ShortenMessage(strings.TrimPrefix(p.Where+": "+p.Path, ": ")),
			Message:  strict.ShortenMessage(p.Message),
		}
		if p.Path == "" {
			fields[i].Location = p.Where
		}
	}
	return fields
}

// bypassAdvice is for a load balancer that finds no scheduler ready, although they may still serve reads.
const bypassAdvice = "If this is a load balancer, pass a scheduler's own address with --api."

// explainError returns the message of an error, with advice.
func explainError(err error) string {
	var exitErr *exit.Error
	var problem *api.Problem
	var session *contexts.SessionError
	switch {
	case errors.As(err, &session):
		return session.Detail
	case errors.As(err, &exitErr), errors.As(err, &problem):
	case isUnreachable(err):
		return explainUnreachable(err)
	}
	text := err.Error()
	if problem != nil {
		text = strings.Replace(text, problem.Error(), withSharedFields(problem).Error(), 1)
		text += tokenAdvice(problem)
		if isFromProxy := problem.Type == ""; isFromProxy && problem.Status == http.StatusServiceUnavailable {
			text += "\n" + bypassAdvice
		}
		// Users who wrote a file or flags do not know the paths in a request.
		text = strings.ReplaceAll(text, "\n  body.", "\n  ")
		text = strings.ReplaceAll(text, "\n  query.", "\n  ")
	}
	return text
}

// explainUnreachable describes why the scheduler could not be reached, with advice.
func explainUnreachable(err error) string {
	address, reason := "", err
	var (
		request   *url.Error
		scheme    *client.SchemeError
		untrusted *tls.CertificateVerificationError
	)
	if errors.As(err, &scheme) {
		return fmt.Sprintf("cannot connect to %s: %v", scheme.Address, scheme)
	}
	if errors.As(err, &request) {
		reason = request.Err
		if u, parseErr := url.Parse(request.URL); parseErr == nil {
			address = " at " + u.Scheme + "://" + u.Host
		}
	}
	if errors.As(err, &untrusted) {
		return fmt.Sprintf("the certificate of the scheduler%s is not trusted: %v\n%s",
			address, untrusted.Err, certificateAdvice(untrusted.Err))
	}
	advice := "Is it running? PERIGEE_API or --api selects another one. To try Perigee on Linux, run `perigee dev`."
	switch {
	case request != nil && mayHaveTakenEffect(request):
		advice = "The request may have taken effect: check that before you repeat it."
	case errors.Is(reason, io.EOF), errors.Is(reason, syscall.ECONNRESET): // as from a TCP load balancer
		advice = bypassAdvice
	}
	return fmt.Sprintf("no scheduler is reachable%s: %s\n%s", address, unreachableReason(reason), advice)
}

func mayHaveTakenEffect(request *url.Error) bool {
	path, _, _ := strings.Cut(request.URL, "?")
	method := strings.ToUpper(request.Op)
	isPlan := method == http.MethodPost && strings.HasSuffix(path, "/plan")
	isRead := method == http.MethodGet || method == http.MethodHead || isPlan
	return !isRead && httpretry.MayHaveBeenSent(request)
}

// certificateAdvice returns advice for a certificate that is not trusted.
func certificateAdvice(err error) string {
	var (
		host    x509.HostnameError
		invalid x509.CertificateInvalidError
	)
	switch {
	case errors.As(err, &host):
		return "Use an address that the certificate covers, or get a certificate for this address."
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "Check this machine's clock. If it is right, the scheduler needs a new certificate."
	}
	return "If your own CA has signed it, pass the file with the CA's certificate as --ca or PERIGEE_CA."
}

// unreachableReason describes in a few words why a request did not get through.
func unreachableReason(err error) string {
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, context.Canceled):
		return "the connection was lost" // cancelled because it was silent for too long
	}
	return err.Error()
}

// tokenAdvice returns advice for a missing or insufficient token.
func tokenAdvice(p *api.Problem) string {
	switch {
	case p.Type == "urn:perigee:token-expired" || p.Type == "urn:perigee:token-revoked":
		return "\nAsk an admin to create another with `perigee token create`."
	case p.Status != http.StatusUnauthorized:
		return ""
	}
	return "\nSign in with `perigee login URL`, or put your token into PERIGEE_TOKEN. Admins create tokens with " +
		"`perigee token create`, and the first one with `perigee token init`.\n" +
		"If you signed in at another address of this cluster, run `perigee context add-url NAME URL`."
}

// isNotFound reports whether the scheduler has no such object.
func isNotFound(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) && p.Status == http.StatusNotFound && p.Type != api.ProblemNoRoute
}

// isRejection reports whether the scheduler has refused a request for its content.
func isRejection(err error) bool {
	code := exitCode(err)
	return code == exit.Invalid || code == exit.Conflict || code == exit.Rejected || code == exit.NotFound
}
