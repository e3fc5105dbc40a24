package balancer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core/preflight"
)

const (
	// probeRequest is the ID of no request. Querying it is cheap, unlike a list of all services.
	probeRequest = "perigee-probe"
	probeTimeout = preflight.Timeout * time.Millisecond
)

// Probe returns an error if the load balancer's API is down. Implementations differ in their status for an unknown
// request, so most will do.
func (r *Runner) Probe(ctx context.Context) error {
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
	switch resp.StatusCode {
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return fmt.Errorf("the load balancer is unavailable: %s", resp.Status)
	}
	return nil
}
