// Package await has what commands share while they wait: a stream of events that reports its gaps, the --timeout
// flag, and patience during a failover. The scheduler decides outcomes, and each command prints its own progress.
package await

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// PollInterval is how long a command waits for an event before it polls.
const PollInterval = 2 * time.Second

// Watch provides a stream of events to a command that waits for something.
type Watch struct {
	client *client.Client
	filter client.EventFilter
	events *client.Events
}

// Open starts watching. It misses no event after it returns.
func Open(ctx context.Context, c *client.Client, f client.EventFilter) (*Watch, error) {
	w := &Watch{client: c, filter: f}
	var err error
	w.events, err = c.Events(ctx, f)
	return w, err
}

// Client returns the client that the watch uses.
func (w *Watch) Client() *client.Client { return w.client }

// Close ends the stream.
func (w *Watch) Close() {
	if w.events != nil { // nil if the stream could not be opened
		w.events.Close()
	}
}

// Next waits for an event, for at most the given time. It returns nil if there was none. missed is set if
// events may have been lost, so that the command must poll.
func (w *Watch) Next(ctx context.Context, maxWait time.Duration) (e *api.Event, missed bool, err error) {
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
