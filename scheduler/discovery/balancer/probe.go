package balancer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"time"

	"github.com/perigee-sched/perigee/internal/probe"
)

const (
	// probeRequest is the ID of no request. Querying it is cheap, unlike a list of all services.
	probeRequest = "perigee-probe"
	probeTimeout = 5 * time.Second
)

// Probe returns an error if the load balancer's API is down, or rejects the scheduler's login. Implementations differ in
// their status for an unknown request, so other refusals will do.
func (r *Runner) Probe(ctx context.Context) error {
	if r.URL == "" {
		return errors.New("balancer.url is not set: set it, or deploy the job without its field balancer")
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.URL, nil)
	if err != nil {
		return errors.New("balancer.url is not a URL") // the URL may contain a secret
	}
	req.URL.Path = path.Join("/", req.URL.Path, probeRequest)
	req.Header.Set("User-Agent", "perigee")
	resp, err := (&http.Client{Transport: r.Transport, Timeout: probeTimeout}).Do(req)
	if err != nil {
		return fmt.Errorf("the load balancer is unavailable: %s", describeError(err, probeTimeout))
	}
	defer resp.Body.Close()
	if probe.Judge("API", resp.StatusCode, resp.Header, time.Now()).Outcome == probe.Down {
		return fmt.Errorf("the load balancer is unavailable: %s", resp.Status)
	}
	if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
		return fmt.Errorf("the load balancer rejects the login in balancer.url: %s", resp.Status)
	}
	return nil
}
