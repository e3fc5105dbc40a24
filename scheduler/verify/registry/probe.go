package registry

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Probe checks that an image with a digest can be pulled with a login. A light check reuses a token and sends HEAD. A
// full one logs in and gets the manifest, which registries count as a pull.
func (c *Client) Probe(ctx context.Context, image string, login Login, depth probe.Depth) probe.Result {
	if local, _ := c.findLocal(ctx, image); local != nil { // otherwise the registry decides
		return probe.Result{Outcome: probe.Readable}
	}
	repository, err := c.Repository(image, login, Pull)
	if err != nil {
		return probe.Result{Detail: "was not checked: " + err.Error()}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := repository.requestManifest(ctx, api.ImageDigest(image), depth)
	e, hasFailed := errors.AsType[*RequestError](err)
	if isLoginMissing := hasFailed && e.Class == retry.Missing && e.Header == nil; isLoginMissing && depth == probe.Light {
		return probe.Outage("its registry " + e.Error()) // a pull would fail, but no image is lost
	}
	return judgeManifest(resp, err)
}

// requestManifest returns a response whose body is closed.
func (r *Repository) requestManifest(ctx context.Context, digest string, depth probe.Depth) (*http.Response, error) {
	manifest := r.url("manifests/" + digest)
	if depth == probe.Full {
		r.client.dropSession(r.sessionKey) // a token outlasts its login
		return r.send(ctx, http.MethodGet, manifest, nil)
	}
	r.client.mu.Lock()
	hadSession := r.client.sessions[r.sessionKey] != nil
	r.client.mu.Unlock()
	resp, err := r.send(ctx, http.MethodHead, manifest, nil)
	if e, ok := errors.AsType[*RequestError](err); ok && e.Class == retry.Denied && hadSession {
		return r.send(ctx, http.MethodHead, manifest, nil) // with a new session
	}
	return resp, err
}

func judgeManifest(resp *http.Response, err error) probe.Result {
	failure, hasFailed := errors.AsType[*RequestError](err)
	switch {
	case !hasFailed && hasNoPullsLeft(resp.Header):
		return probe.Result{Outcome: probe.Down, Detail: "cannot be pulled: its registry's pull limit is used up"}
	case !hasFailed:
		return probe.Result{Outcome: probe.Readable}
	case errors.Is(failure.cause, context.DeadlineExceeded):
		return probe.Outage(fmt.Sprintf("its registry did not respond in %s", timeout))
	case failure.Status == 0:
		return probe.Outage("its registry " + failure.Error())
	}
	return probe.Judge("registry", failure.Status, failure.Header, time.Now())
}

// hasNoPullsLeft reads Docker Hub's header, such as "0;w=21600". It responds to HEAD with 200 even then.
func hasNoPullsLeft(header http.Header) bool {
	remaining, _, _ := strings.Cut(header.Get("RateLimit-Remaining"), ";")
	return remaining == "0"
}
