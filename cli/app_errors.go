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
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/httpretry"
)

// Exit statuses. Their comments are the table in docs/reference/cli.md.
const (
	codeFailed       = 1   // The command failed, or a run that it waited for did.
	codeUsage        = 2   // The command line is wrong.
	codeInvalid      = 3   // A file or a value is invalid, or cannot be read. Nothing was changed.
	codeNotFound     = 4   // The job, task, run or other object does not exist.
	codeConflict     = 5   // The current state does not allow it: for example, a deploy is in progress.
	codeUnavailable  = 6   // No scheduler responds or can write, or the rate limit was exceeded for a minute.
	codeChanges      = 7   // `plan` found changes, or `repository check` found a job or pool that was changed by hand.
	codeRejected     = 8   // The token is missing, or does not permit this.
	codeDeployFailed = 10  // The deploy failed, and instances keep their current spec.
	codeRolledBack   = 11  // The deploy failed, and was rolled back.
	codeCancelled    = 12  // The deploy was cancelled.
	codeSuperseded   = 13  // A later deploy, rollback or removal has superseded the change.
	codeFailedPaused = 14  // The deploy failed, and is paused because of `update.on_failure: pause`.
	codeTimedOut     = 124 // `--timeout` expired. The deploy or the runs continue.
	codeInterrupted  = 130 // The command was interrupted, for example with Ctrl-C.
)

// exitError is an error with a specific exit status.
type exitError struct {
	code    int
	err     error
	quiet   bool           // the message was already printed
	failure *deployFailure // nil unless a deploy has failed, and the scheduler has diagnosed it
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

func usageErrorf(format string, args ...any) error {
	return &exitError{code: codeUsage, err: fmt.Errorf(format, args...)}
}

func failuref(format string, args ...any) error {
	return &exitError{code: codeFailed, err: fmt.Errorf(format, args...)}
}

func notFoundf(format string, args ...any) error {
	return &exitError{code: codeNotFound, err: fmt.Errorf(format, args...)}
}

func timeoutf(format string, args ...any) error {
	return &exitError{code: codeTimedOut, err: fmt.Errorf(format, args...)}
}

// exitCode returns the exit status for an error.
func exitCode(err error) int {
	var (
		exit      *exitError
		problem   *api.Problem
		configErr *config.Error
	)
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.code
	case isCopyTimeout(err):
		return codeTimedOut
	case errors.As(err, &problem) && problem.Type == "urn:perigee:forbidden":
		return codeRejected
	case errors.As(err, &problem) && problem.Type == api.ProblemSuperseded:
		return codeSuperseded
	case errors.As(err, &problem) && problem.Type == api.ProblemNoRoute:
		return codeFailed
	case errors.As(err, &problem):
		return exitCodeForStatus(problem.Status)
	case errors.As(err, &configErr), errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
		return codeInvalid
	case isUnreachable(err):
		return codeUnavailable
	}
	return codeFailed
}

func exitCodeForStatus(status int) int {
	switch status {
	case http.StatusBadRequest, http.StatusUnprocessableEntity, http.StatusRequestEntityTooLarge, http.StatusForbidden:
		return codeInvalid
	case http.StatusUnauthorized:
		return codeRejected
	case http.StatusNotFound, http.StatusGone:
		return codeNotFound
	case http.StatusConflict, http.StatusPreconditionFailed:
		return codeConflict
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
		return codeUnavailable
	}
	return codeFailed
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
	var exit *exitError
	if err == nil || errors.As(err, &exit) && exit.quiet {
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
	if code == codeUsage && a.command != nil {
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
	var exit *exitError
	var problem *api.Problem
	var session *contexts.SessionError
	switch {
	case errors.As(err, &session):
		return session.Detail
	case errors.As(err, &exit), errors.As(err, &problem):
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
