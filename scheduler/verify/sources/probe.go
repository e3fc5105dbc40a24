package sources

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/s3uri"
	"github.com/perigee-sched/perigee/internal/urlexpiry"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

// A store that limits requests gets no checks for the time in Retry-After, within these bounds.
const (
	minPause     = time.Minute
	defaultPause = 10 * time.Minute
	maxPause     = 24 * time.Hour
)

// key identifies the checks that jobs share. It contains secrets.
type key struct {
	location      string
	imageLogin    registry.Login
	artifactLogin string
}

// target is a source as one job reads it.
type target struct {
	source
	job string
	key key
}

// prober sends the requests of a check.
type prober struct{ *resolve.Resolver }

func (p prober) targetOf(v *engine.View, job string, s source) target {
	t := target{source: s, job: job, key: key{location: s.location}}
	switch {
	case !s.isImage():
		t.key.artifactLogin = p.ArtifactLogin(v, t.artifactSpec(), s.location)
	case p.Mirror != nil && p.Mirror.Contains(s.location):
		t.key.imageLogin = p.Mirror.PushLogin()
	default:
		t.key.imageLogin = p.Images.Login(job, s.store)
	}
	return t
}

// lacksGrant reports whether the job's team may not read an object in a bucket. Only then does its key have a login.
func (t target) lacksGrant() bool { return s3uri.Is(t.location) && t.key.artifactLogin != "" }

func (t target) artifactSpec() *api.Spec {
	return &api.Spec{Job: t.job, Artifacts: []api.Artifact{{URI: t.location}}}
}

// probe checks a target, unless this scheduler no longer leads, or the job has another login by now.
func (p prober) probe(ctx context.Context, v *engine.View, t target) (r result, ok bool) {
	if !v.Leads || p.targetOf(v, t.job, t.source).key != t.key {
		return r, false
	}
	if t.isImage() {
		return p.probeImage(ctx, t), true
	}
	return p.probeArtifact(ctx, v, t), true
}

func (p prober) probeImage(ctx context.Context, t target) result {
	repository, err := p.Images.Repository(t.location, t.key.imageLogin, registry.Pull)
	if err == nil {
		err = repository.CheckManifest(ctx, api.ImageDigest(t.location))
	}
	failure, isRequestError := errors.AsType[*registry.RequestError](err)
	switch {
	case err == nil:
		return result{outcome: readable}
	case !isRequestError:
		return result{}
	case isRateLimit(failure.Status, failure.Header):
		return result{retryAfter: pauseFor(failure.Header)}
	case failure.Class == retry.Missing && failure.Header != nil:
		return result{outcome: gone, detail: registry.ErrGone.Error()}
	case failure.Class == retry.Denied && !t.isCopy(): // agents read copies with another login
		return result{outcome: denied, detail: "is refused: its registry " + failure.Error()}
	}
	return result{}
}

func (p prober) probeArtifact(ctx context.Context, v *engine.View, t target) result {
	resolver, response := *p.Resolver, &statusRecorder{next: p.Stores}
	resolver.Stores = response
	err := resolver.ProbeArtifact(ctx, v, t.artifactSpec(), t.location)
	switch {
	case err == nil:
		return result{outcome: readable}
	case response.retryAfter > 0:
		return result{retryAfter: response.retryAfter}
	case errors.Is(err, resolve.ErrArtifactGone):
		return result{outcome: gone, detail: err.Error()}
	case errors.Is(err, resolve.ErrArtifactNotGranted):
		return result{outcome: notGranted, detail: err.Error()}
	case errors.Is(err, resolve.ErrArtifactDenied):
		if at, ok := urlexpiry.Of(t.location); ok && at.Before(time.Now()) {
			return result{outcome: expired, detail: "is refused: its URL expired at " + at.Format(time.RFC3339)}
		}
		return result{outcome: denied, detail: "is refused: its store returned " + strconv.Itoa(response.status)}
	}
	return result{}
}

// statusRecorder keeps the last status of one check, and the pause that a rate limit asks for.
type statusRecorder struct {
	next       http.RoundTripper
	status     int
	retryAfter time.Duration
}

// RoundTrip implements http.RoundTripper.
func (t *statusRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	t.status = resp.StatusCode
	if isRateLimit(t.status, resp.Header) {
		t.retryAfter = pauseFor(resp.Header)
	}
	return resp, nil
}

// isRateLimit reports whether a response asks for fewer requests. Some stores use 403 for that.
func isRateLimit(status int, header http.Header) bool {
	namesLimit := header.Get("Retry-After") != "" || header.Get("X-RateLimit-Remaining") == "0"
	return status == http.StatusTooManyRequests || status == http.StatusForbidden && namesLimit
}

func pauseFor(header http.Header) time.Duration {
	pause, text := defaultPause, header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil {
		pause = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(text); err == nil {
		pause = time.Until(at)
	}
	return min(max(pause, minPause), maxPause)
}
