package endpoints

import (
	"context"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
)

// Reaction is work that follows a change, such as writing a file or reloading a server. Changes during a run, or
// shortly after it, are covered by one more run.
type Reaction struct{ due chan struct{} }

// NewReaction returns a Reaction that is not due.
func NewReaction() *Reaction { return &Reaction{due: make(chan struct{}, 1)} }

// Request makes the reaction due.
func (r *Reaction) Request() {
	select {
	case r.due <- struct{}{}:
	default:
	}
}

// retries is the backoff after failures. A reload that a starting server has missed should follow soon.
var retries = retry.Backoff{Min: 250 * time.Millisecond, Max: 5 * time.Second}

// Run calls do whenever the reaction is due, and again until it succeeds, with at least interval between two calls. It
// returns when ctx ends.
func (r *Reaction) Run(ctx context.Context, interval time.Duration, do func() error) {
	for failures := 0; ; {
		select {
		case <-r.due:
		case <-ctx.Done():
			return
		}
		if do() == nil {
			failures = 0
		} else {
			failures++
			r.Request()
		}
		if retry.Sleep(ctx, max(interval, retries.Delay(failures))) != nil {
			return
		}
	}
}
