package client

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/build"
)

// versionTimeout limits the request for a scheduler's version, which only improves an error.
const versionTimeout = 2 * time.Second

const schedulerPath = "/v1/scheduler"

// explainSkew names the versions of the client and the scheduler in a problem that their difference may have caused.
func (c *Client) explainSkew(resp *http.Response, p *api.Problem) {
	// A missing object has a type of its own.
	if p.Type == "" && (p.Status == http.StatusNotFound || p.Status == http.StatusMethodNotAllowed) {
		p.Type = api.ProblemNoRoute
	}
	version := resp.Header.Get(api.HeaderVersion)
	switch {
	case version != "" && p.IsAboutUnknownName():
	case version == "" && mayBeAboutUnknownName(p) && !strings.HasSuffix(resp.Request.URL.Path, schedulerPath):
		version = c.fetchVersion(resp.Request.Context())
	default:
		return
	}
	p.NameVersions(api.Versions{Client: build.Version, Scheduler: version})
}

// mayBeAboutUnknownName judges a response without a version. A scheduler that never sends one marks no unknown fields
// either, so only its words show them.
func mayBeAboutUnknownName(p *api.Problem) bool {
	isUnknown := func(f api.ProblemField) bool {
		return strings.HasPrefix(f.Message, "unknown field") || strings.HasPrefix(f.Message, "unknown query parameter")
	}
	return p.Type == api.ProblemNoRoute ||
		p.Status == http.StatusUnprocessableEntity && slices.ContainsFunc(p.Errors, isUnknown)
}

// fetchVersion returns the scheduler's version, or "" if the caller cannot read it.
func (c *Client) fetchVersion(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	resp, err := c.sendOnce(ctx, request{method: http.MethodGet, path: schedulerPath, noRetry: true})
	var scheduler api.Scheduler
	if err != nil || c.decode(resp, &scheduler) != nil {
		return ""
	}
	return scheduler.Version
}
