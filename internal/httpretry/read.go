// Package httpretry limits how long clients of the API wait for a scheduler, and retries their reads, so that a load
// balancer can choose another one. It leaves the retries of writes to package client, which has their idempotency keys.
package httpretry

import (
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
)

// maxAttempts is small, since commands do without optional data that is unavailable.
const maxAttempts = 5

var (
	backoff = retry.Backoff{Min: 100 * time.Millisecond, Max: time.Second}
	// headerTimeouts apply in turn, as attempts time out. A scheduler waits 10 s for an agent or the history, and 20 s
	// for a store of outputs.
	headerTimeouts = []time.Duration{12 * time.Second, 12 * time.Second, 30 * time.Second}
	// urgentTimeouts precede them. A router that has left a dead scheduler may be sent back to it by a load balancer, or
	// by its own list of addresses, and must have found another before a stopping task has drained.
	urgentTimeouts = []time.Duration{2 * time.Second, 2 * time.Second}
)

// Read sends a request without a body, and retries it after a 503, a broken connection or a timeout. limits.Header is
// only the time for which the request asks the server to wait. Read returns the result of the last attempt.
func Read(c *http.Client, r *http.Request, limits Limits) (*http.Response, error) {
	timeouts := headerTimeouts
	if limits.IsUrgent {
		timeouts = slices.Concat(urgentTimeouts, timeouts)
	}
	for attempt := 1; ; attempt++ {
		resp, err := Once(c, r, Limits{Header: limits.Header + timeouts[0], Body: limits.Body})
		if errors.Is(err, errNoResponse) {
			timeouts = timeouts[1:]
		}
		isLast := attempt == maxAttempts || len(timeouts) == 0
		if isLast || !isTransient(resp, err) || retry.Sleep(r.Context(), backoff.Delay(attempt)) != nil {
			return resp, err
		}
		if resp != nil {
			resp.Body.Close()
		}
		r = r.Clone(r.Context())
		r.Close = true // a TCP load balancer chooses only for a new connection
	}
}

// isTransient reports whether another scheduler behind the same address may do better. If nothing listens there, none
// can.
func isTransient(resp *http.Response, err error) bool {
	if err == nil {
		return resp.StatusCode == http.StatusServiceUnavailable
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op == "read" || op.Op == "write"
	}
	var timeout net.Error // of the TLS handshake
	if errors.As(err, &timeout) && timeout.Timeout() {
		return true
	}
	if strings.HasSuffix(err.Error(), "http2: client connection lost") { // after a ping; net/http does not export it
		return true
	}
	return errors.Is(err, errNoResponse) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}
