package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
)

const (
	// longPoll is how long one request of Await waits. Proxies commonly give up after a minute.
	longPoll = 30 * time.Second
	// progressPoll is the same for a caller that shows progress.
	progressPoll = time.Second
)

// Await waits until the scheduler has decided the outcome of a change, which is in the response to its write. It
// outlasts failovers, and fails only with ctx or a permanent error. progress, which may be nil, gets the undecided
// outcome about once a second.
func (c *Client) Await(ctx context.Context, o api.Outcome, progress func(api.Outcome)) (api.Outcome, error) {
	if o.State == "" {
		return o, errors.New("the scheduler has accepted the change, but is too old to report its outcome: upgrade it")
	}
	wait := longPoll
	if progress != nil {
		wait = progressPoll
	}
	for !o.State.Over() {
		if progress != nil {
			progress(o)
		}
		err := c.Outlast(ctx, func() error {
			latest, err := c.Outcome(ctx, o.URL, wait)
			if err == nil {
				o = *latest
			}
			return err
		})
		if err != nil {
			return o, err
		}
	}
	return o, nil
}

// Outcome returns the outcome at a path, after waiting for at most wait (api.MaxWait) until it is decided.
func (c *Client) Outcome(ctx context.Context, path string, wait time.Duration) (*api.Outcome, error) {
	if !strings.HasPrefix(path, "/v1/jobs/") {
		return nil, fmt.Errorf("%q is not the path of an outcome", path)
	}
	return get[api.Outcome](ctx, c, path, url.Values{"wait": {wait.String()}})
}

// Outlast repeats an idempotent request until it has no transient error, or ctx ends. It reports each of those errors
// to the function of WithLost.
func (c *Client) Outlast(ctx context.Context, request func() error) error {
	for failures := 1; ; failures++ {
		err := request()
		if !IsTransient(err) || ctx.Err() != nil {
			return err
		}
		c.onLost(err)
		if retry.Sleep(ctx, reconnectBackoff.Delay(failures)) != nil {
			return err // more informative than the context's error
		}
	}
}

// IsTransient reports whether an error, which may be nil, means that no scheduler can handle requests for now: the
// connection has failed, no scheduler leads, or a proxy has none behind it.
func IsTransient(err error) bool {
	if p, ok := errors.AsType[*api.Problem](err); ok {
		isFromProxy := p.Type == "" && (p.Status == http.StatusBadGateway || p.Status == http.StatusGatewayTimeout)
		return isFromProxy || p.Status == http.StatusServiceUnavailable && len(p.Copying) == 0
	}
	var network net.Error
	isDisconnected := errors.As(err, &network) || errors.Is(err, io.ErrUnexpectedEOF)
	return isDisconnected && !isTLSMisconfigured(err)
}
