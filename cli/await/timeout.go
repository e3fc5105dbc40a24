package await

import (
	"context"
	"errors"
	"time"

	"github.com/perigee-sched/perigee/cli/exit"
)

// WithTimeout applies the --timeout flag to ctx.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}

// ExplainTimeout converts the expiry of --timeout to an error with the given message.
func ExplainTimeout(err error, ctx context.Context, format string, args ...any) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return exit.Timeoutf(format, args...)
	}
	return err
}
