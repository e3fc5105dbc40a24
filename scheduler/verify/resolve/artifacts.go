package resolve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/internal/redirect"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/s3err"
	"github.com/perigee-sched/perigee/internal/s3uri"
	"github.com/perigee-sched/perigee/internal/storelogin"
	"github.com/perigee-sched/perigee/internal/urlexpiry"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

const (
	// checkTimeout bounds one request to a store.
	checkTimeout = 5 * time.Second
	// maxRedirects is the number of redirects that a check follows.
	maxRedirects = 5
)

// ProbeArtifact checks that the team of a program can get an artifact. It downloads at most one byte.
func (r *Resolver) ProbeArtifact(
	ctx context.Context, v *engine.View, program *api.Spec, uri string, depth probe.Depth,
) probe.Result {
	if u, err := url.Parse(uri); err != nil || !isRemote(u) {
		return probe.Result{Detail: "was not checked: only agents can see it"}
	}
	if err := r.checkGrant(program, uri); err != nil {
		return probe.Result{Outcome: probe.NotGranted, Detail: err.Error()}
	}
	login := r.ArtifactLogin(v, program, uri)
	// S3 confirms archived objects, and those whose key it may not use, to HEAD. Other servers reject only HEAD.
	if depth == probe.Light && !s3uri.Is(uri) {
		result, status := r.requestArtifact(ctx, http.MethodHead, uri, login)
		if mayRejectHead := result.Outcome.IsFault() || status == http.StatusNotImplemented; !mayRejectHead {
			return result
		}
	}
	result, _ := r.requestArtifact(ctx, http.MethodGet, uri, login)
	return result
}

// ArtifactLogin returns a secret that is equal for programs that get the same result from ProbeArtifact.
func (r *Resolver) ArtifactLogin(v *engine.View, program *api.Spec, uri string) string {
	if err := r.checkGrant(program, uri); err != nil {
		return err.Error() // names the team
	}
	if u, err := url.Parse(uri); err == nil && isHTTP(u) {
		return r.Logins(v, program)[u.Host]
	}
	return ""
}

func (r *Resolver) checkGrant(program *api.Spec, uri string) error {
	if !s3uri.Is(uri) {
		return nil
	}
	_, err := r.Policy.Buckets.Authorize(api.JobKey(program.Job).Team(), uri)
	return err
}

func isHTTP(u *url.URL) bool { return u.Scheme == "http" || u.Scheme == "https" }

func isRemote(u *url.URL) bool { return isHTTP(u) || u.Scheme == s3uri.Scheme }

// requestArtifact returns the result of one request, and its status; 0 without a response.
func (r *Resolver) requestArtifact(ctx context.Context, method, uri, login string) (probe.Result, int) {
	req, err := http.NewRequestWithContext(ctx, method, api.EscapeQuery(uri), nil)
	if err != nil {
		return probe.Result{Detail: "was not checked: its URL is invalid"}, 0
	}
	req.Header.Set("User-Agent", "perigee")
	storelogin.Set(req, login) // the client sends it to no other host
	if method == http.MethodGet {
		req.Header.Set("Range", "bytes=0-0")
	}
	resp, err := (&http.Client{Transport: r.Stores, Timeout: checkTimeout, CheckRedirect: checkRedirect}).Do(req)
	if err != nil {
		return probe.Outage(describeRequestError(err)), 0
	}
	defer resp.Body.Close()
	result := judgeArtifact(uri, resp, time.Now())
	_, _ = io.CopyN(io.Discard, resp.Body, 1024) // reuse the connection if the rest is short
	return result, resp.StatusCode
}

func checkRedirect(r *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return fmt.Errorf("it redirects more than %d times", maxRedirects)
	}
	return redirect.WithoutCredentials(r, via)
}

func describeRequestError(err error) string {
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		return fmt.Sprintf("its store did not respond in %s", checkTimeout)
	}
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		return urlErr.Err.Error() // the caller adds the URI
	}
	return err.Error()
}

// judgeArtifact refines probe.Judge with what only artifacts have: redirects, S3's error codes, and URLs that expire.
func judgeArtifact(uri string, resp *http.Response, now time.Time) probe.Result {
	result := probe.Judge("store", resp.StatusCode, resp.Header, now)
	if result.Outcome == probe.Readable && isSignInPage(uri, resp) {
		return probe.Outage("its store redirects to a web page, which may ask for a login")
	}
	if result.Outcome != probe.Denied {
		return result
	}
	if at, ok := urlexpiry.Of(uri); ok && at.Before(now) {
		return probe.Result{Outcome: probe.Expired, Detail: "is refused: its URL expired at " + at.Format(time.RFC3339)}
	}
	cause := s3err.Parse(resp)
	isAboutOurSettings := s3uri.Is(uri) || cause.PerObject
	if cause.Code != "" && cause.Class == retry.Transient {
		return probe.Outage(cause.Error())
	}
	if cause.Code != "" && cause.Advice != "" && isAboutOurSettings {
		result.Detail += fmt.Sprintf(" (%s): %s", cause.Code, cause.Advice)
		if cause.Class == retry.Final {
			result.Outcome = probe.Unusable
		}
	}
	return result
}

// isSignInPage reports whether a request for a file that is no web page was redirected to one.
func isSignInPage(uri string, resp *http.Response) bool {
	name, _, _ := strings.Cut(uri, "?")
	wasRedirected := resp.Request != nil && resp.Request.Response != nil
	return wasRedirected && strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") &&
		!strings.HasPrefix(path.Ext(name), ".htm")
}
