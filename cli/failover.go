package cli

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
)

// failoverTimeout is how long a deploy of several jobs retries a request while no scheduler can handle it.
const failoverTimeout = 2 * time.Minute

// outlastFailover repeats an idempotent request while no scheduler is available.
func outlastFailover(ctx context.Context, request func() error) error {
	err := request()
	deadline := time.Now().Add(failoverTimeout)
	for isOutage(err) && time.Now().Before(deadline) && retry.Sleep(ctx, reconnectDelay) == nil {
		err = request()
	}
	return err
}

// isOutage is like isUnavailable, but includes the responses of a load balancer whose scheduler has died.
func isOutage(err error) bool {
	var p *api.Problem
	if errors.As(err, &p) && p.Type == "" {
		return p.Status >= http.StatusBadGateway && p.Status <= http.StatusGatewayTimeout
	}
	return isUnavailable(err)
}

// isRejection reports whether the scheduler has refused a request for its content.
func isRejection(err error) bool {
	code := exitCode(err)
	return code == codeInvalid || code == codeConflict || code == codeRejected || code == codeNotFound
}
