package cli

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// reconnectDelay is the time between attempts to reach a scheduler.
const reconnectDelay = 500 * time.Millisecond

// pollInterval is how long a command waits for an event before it polls.
const pollInterval = 2 * time.Second

// eventWatch provides a stream of events to a command that waits for something.
type eventWatch struct {
	client *client.Client
	filter client.EventFilter
	events *client.Events
}

// openWatch starts watching. It misses no event after it returns.
func openWatch(ctx context.Context, c *client.Client, f client.EventFilter) (*eventWatch, error) {
	w := &eventWatch{client: c, filter: f}
	var err error
	w.events, err = c.Events(ctx, f)
	return w, err
}

func (w *eventWatch) close() {
	if w.events != nil { // nil if the stream could not be opened
		w.events.Close()
	}
}

// next waits for an event, for at most the given time. It returns nil if there was none. missed is set if
// events may have been lost, so that the command must poll.
func (w *eventWatch) next(ctx context.Context, maxWait time.Duration) (e *api.Event, missed bool, err error) {
	waitCtx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	event, err := w.events.Next(waitCtx)
	var p *api.Problem
	switch {
	case err == nil:
		return &event, false, nil
	case ctx.Err() != nil:
		return nil, false, ctx.Err()
	case waitCtx.Err() != nil:
		return nil, false, nil
	case errors.As(err, &p) && p.Status == http.StatusGone:
		w.events.Close()
		return nil, true, w.client.Outlast(ctx, func() (err error) {
			w.events, err = w.client.Events(ctx, w.filter)
			return err
		})
	}
	return nil, false, err
}

// withOptionalTimeout applies the --timeout flag to ctx.
func withOptionalTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}

// explainTimeout converts the expiry of --timeout to an error with the given message.
func explainTimeout(err error, ctx context.Context, format string, args ...any) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return timeoutf(format, args...)
	}
	return err
}
