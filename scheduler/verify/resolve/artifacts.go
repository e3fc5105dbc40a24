package resolve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/redirect"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/s3err"
	"github.com/perigee-sched/perigee/internal/s3uri"
	"github.com/perigee-sched/perigee/internal/storelogin"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

const (
	// checkTimeout bounds the check of one artifact in its store, and checksTimeout all checks for a
	// deploy.
	checkTimeout, checksTimeout = 5 * time.Second, 20 * time.Second
	// maxChecks is the number of concurrent checks.
	maxChecks = 4
	// maxRedirects is the number of redirects that a check follows.
	maxRedirects = 5
)

// The results of ProbeArtifact. Their texts continue a sentence about the artifact.
var (
	ErrArtifactGone       = errors.New("is gone")
	ErrArtifactDenied     = errors.New("cannot be checked") // agents may have access that schedulers lack
	ErrArtifactNotGranted = s3uri.ErrNotGranted
	ErrStoreDown          = errors.New("cannot be checked")
)

// ProbeArtifact checks, without downloading it, that the team of a program can get an artifact. An error other than
// those above says nothing about the artifact.
func (r *Resolver) ProbeArtifact(ctx context.Context, v *engine.View, program *api.Spec, uri string) error {
	if u, err := url.Parse(uri); err != nil || !isRemote(u) {
		return errors.New("was not checked: only agents can see it")
	}
	if err := r.checkGrant(program, uri); err != nil {
		return err
	}
	return newArtifactChecker(r.Stores).check(ctx, uri, r.ArtifactLogin(v, program, uri))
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

// artifactChecker checks whether artifacts still exist.
type artifactChecker struct {
	client      *http.Client
	needsStores bool // a store that is down is a problem, not a warning
}

func newArtifactChecker(transport http.RoundTripper) artifactChecker {
	return artifactChecker{client: &http.Client{Transport: transport, Timeout: checkTimeout,
		CheckRedirect: func(r *http.Request, via []*http.Request) error {
			if len(via) > maxRedirects {
				return fmt.Errorf("it redirects more than %d times", maxRedirects)
			}
			return redirect.WithoutCredentials(r, via)
		}}}
}

// findMissing checks each artifact of a deploy. It returns problems for artifacts that are gone or denied, and
// warnings for those that the scheduler cannot reach. logins has the team's logins, by host.
func (s artifactChecker) findMissing(
	ctx context.Context, artifacts []api.Artifact, deploy uint32, logins map[string]string,
) (problems []api.ProblemField, warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, checksTimeout)
	defer cancel()
	errs := make([]error, len(artifacts))
	var checks errgroup.Group
	checks.SetLimit(maxChecks)
	for i, a := range artifacts {
		u, err := url.Parse(a.URI)
		if err != nil || !isRemote(u) {
			warnings = append(warnings, fmt.Sprintf("artifact %s of deploy %d was not checked: only agents can see it",
				secret.MaskURL(a.URI), deploy))
			continue
		}
		checks.Go(func() error {
			errs[i] = s.check(ctx, a.URI, logins[u.Host])
			return nil
		})
	}
	_ = checks.Wait() // each check has its own error
	for i, err := range errs {
		if errors.Is(err, ErrStoreDown) && !s.needsStores {
			warnings = append(warnings, outageWarning("artifact "+secret.MaskURL(artifacts[i].URI), err))
		} else if err != nil {
			problems = append(problems, api.ProblemField{Location: strict.Index("spec.artifacts", i) + ".uri",
				Value:   secret.MaskURL(artifacts[i].URI),
				Message: fmt.Sprintf("artifact %s %v", secret.MaskURL(artifacts[i].URI), err)})
		}
	}
	return problems, warnings
}

// check returns nil if the store has the artifact, and otherwise an error with its response. Some stores reject HEAD,
// or need a separate signature for it; then check requests one byte with GET.
func (s artifactChecker) check(ctx context.Context, uri, login string) error {
	err := s.request(ctx, http.MethodHead, uri, login)
	if err == nil || errors.Is(err, ErrArtifactGone) || errors.Is(err, ErrStoreDown) {
		return err
	}
	return s.request(ctx, http.MethodGet, uri, login)
}

// classifyResponse returns what a store's response says about an artifact.
func classifyResponse(method string, resp *http.Response) error {
	var kind error
	switch status := resp.StatusCode; {
	case status >= 200 && status <= 299, status == http.StatusRequestedRangeNotSatisfiable: // the artifact is empty
		return nil
	case status == http.StatusNotFound, status == http.StatusGone:
		kind = ErrArtifactGone
	case status == http.StatusNotImplemented && method == http.MethodHead:
		kind = errors.ErrUnsupported
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests:
		kind = ErrStoreDown
	case status == http.StatusUnauthorized, status == http.StatusForbidden, s3err.Parse(resp).Class == retry.Expired:
		kind = ErrArtifactDenied
	default:
		kind = errors.New("cannot be checked")
	}
	return fmt.Errorf("%w: its store returned %d", kind, resp.StatusCode)
}

func (s artifactChecker) request(ctx context.Context, method, uri, login string) error {
	r, err := http.NewRequestWithContext(ctx, method, api.EscapeQuery(uri), nil)
	if err != nil {
		return fmt.Errorf("cannot be checked: %w", err)
	}
	r.Header.Set("User-Agent", "perigee")
	storelogin.Set(r, login) // the client sends it to no other host
	if method == http.MethodGet {
		r.Header.Set("Range", "bytes=0-0")
	}
	resp, err := s.client.Do(r)
	var (
		netErr net.Error
		urlErr *url.Error
	)
	switch {
	case err == nil:
		defer resp.Body.Close()
		err = classifyResponse(method, resp)
		_, _ = io.CopyN(io.Discard, resp.Body, 1024) // reuse the connection if the rest is short
		return err
	case errors.As(err, &netErr) && netErr.Timeout():
		return fmt.Errorf("%w: its store did not respond in %s", ErrStoreDown, checkTimeout)
	case errors.As(err, &urlErr):
		err = urlErr.Err // the caller adds the URI
	}
	return fmt.Errorf("%w: %w", ErrStoreDown, err)
}
