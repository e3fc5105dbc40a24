package cli

import (
	"context"
	"time"

	"github.com/perigee-sched/perigee/api/client"
)

// failoverTimeout is how long a deploy of several jobs tries to start them while no scheduler can handle that.
const failoverTimeout = 2 * time.Minute

// outlastFailover repeats an idempotent request for a while. A wait for an accepted change has no such limit.
func outlastFailover(ctx context.Context, c *client.Client, request func() error) error {
	deadline := time.Now().Add(failoverTimeout)
	var last error
	_ = c.Outlast(ctx, func() error { // it returns last, or nil
		if last = request(); time.Now().Before(deadline) {
			return last
		}
		return nil
	})
	return last
}

// isRejection reports whether the scheduler has refused a request for its content.
func isRejection(err error) bool {
	code := exitCode(err)
	return code == codeInvalid || code == codeConflict || code == codeRejected || code == codeNotFound
}
