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
	// warningTimeout bounds all checks for a plan. It is short, since schedulers need not be able to reach stores.
	warningTimeout = 2 * time.Second
)

var (
	errGone      = errors.New("is gone")
	errStoreDown = errors.New("cannot be checked")
)

// MissingArtifactWarnings warns of the artifacts of a spec that their stores say they do not have.
func (r *Resolver) MissingArtifactWarnings(ctx context.Context, v *engine.View, spec *api.Spec) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, warningTimeout)
	defer cancel()
	seen, checker := map[string]bool{}, newArtifactChecker(r.Stores)
	for _, program := range spec.Programs() {
		for _, a := range program.Artifacts {
			u, err := url.Parse(a.URI)
			if seen[a.URI] || err != nil || !isHTTP(u) {
				continue
			}
			seen[a.URI] = true
			if err := checker.check(ctx, a.URI, r.Logins(v, program)[u.Host]); errors.Is(err, errGone) {
				warnings = append(warnings,
					fmt.Sprintf("runs will fail, since artifact %s %v", secret.MaskURL(a.URI), err))
			}
		}
	}
	return warnings
}

func isHTTP(u *url.URL) bool { return u.Scheme == "http" || u.Scheme == "https" }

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
		if err != nil || !isHTTP(u) {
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
		if errors.Is(err, errStoreDown) && !s.needsStores {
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
	status, err := s.request(ctx, http.MethodHead, uri, login)
	if err == nil && (status < 200 || status > 299) && status != http.StatusNotFound && status != http.StatusGone {
		status, err = s.request(ctx, http.MethodGet, uri, login)
	}
	switch {
	case err != nil:
		return err
	case status >= 200 && status <= 299, status == http.StatusRequestedRangeNotSatisfiable: // the artifact is empty
		return nil
	case status == http.StatusNotFound, status == http.StatusGone:
		return fmt.Errorf("%w: its store returned %d", errGone, status)
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests:
		return fmt.Errorf("%w: its store returned %d", errStoreDown, status)
	}
	return fmt.Errorf("cannot be checked: its store returned %d", status)
}

func (s artifactChecker) request(ctx context.Context, method, uri, login string) (status int, err error) {
	r, err := http.NewRequestWithContext(ctx, method, api.EscapeQuery(uri), nil)
	if err != nil {
		return 0, fmt.Errorf("cannot be checked: %w", err)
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
		_, _ = io.CopyN(io.Discard, resp.Body, 1024) // reuse the connection if the rest is short
		return resp.StatusCode, nil
	case errors.As(err, &netErr) && netErr.Timeout():
		return 0, fmt.Errorf("%w: its store did not respond in %s", errStoreDown, checkTimeout)
	case errors.As(err, &urlErr):
		err = urlErr.Err // the caller adds the URI
	}
	return 0, fmt.Errorf("%w: %w", errStoreDown, err)
}
