package mesos

import (
	"context"
	"net/http"
	"time"
)

// maxTimeoutFactor limits how far the timeout for finding and subscribing to a slow master grows.
const maxTimeoutFactor = 8

type timeoutKey struct{}

// withRequestTimeout returns a context in which each request to a master has another timeout than CallTimeout.
func withRequestTimeout(ctx context.Context, timeout time.Duration) context.Context {
	return context.WithValue(ctx, timeoutKey{}, timeout)
}

func (d *Driver) requestTimeout(ctx context.Context) time.Duration {
	if timeout, ok := ctx.Value(timeoutKey{}).(time.Duration); ok {
		return timeout
	}
	return d.o.CallTimeout
}

// do sends a request outside the scheduler API to a master.
func (d *Driver) do(request *http.Request) (*http.Response, error) {
	client := *d.http
	client.Timeout = d.requestTimeout(request.Context())
	return client.Do(request)
}

// nextTimeout returns the timeout for the attempt to subscribe that follows a failed one. Without heartbeats, a slow
// master looks like a dead one, so the timeout starts short, and doubles whenever it was reached.
func (d *Driver) nextTimeout(timeout, elapsed time.Duration) time.Duration {
	if elapsed < timeout {
		return timeout
	}
	return min(2*timeout, maxTimeoutFactor*d.o.CallTimeout)
}
