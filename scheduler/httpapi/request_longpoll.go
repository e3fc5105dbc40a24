package httpapi

import (
	"context"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// WaitParams holds the parameter of requests that support long polling.
type WaitParams struct {
	Wait string `query:"wait" maxLength:"32" doc:"Wait for the end, at most this long: 30s, up to 5m"`
}

func (in WaitParams) duration() (time.Duration, error) {
	return parseDuration("query.wait", in.Wait, api.MaxWait)
}

// parseDuration parses a duration up to a maximum; "" is 0.
func parseDuration(location, text string, maxDuration time.Duration) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	var d api.Duration
	if err := d.UnmarshalText([]byte(text)); err != nil {
		return 0, invalidInput(location, text, "%v", err)
	}
	if d < 0 || d.Std() > maxDuration {
		return 0, invalidInput(location, text, "is %s: it must be from 0s to %s", d, api.Duration(maxDuration))
	}
	return d.Std(), nil
}

// await checks the state, starting with v, after each change until done returns true, the wait is over,
// or the server stops. It returns the last state that it checked, and an error if the caller's
// credentials became invalid.
func (s *handlerDeps) await(
	ctx context.Context, v *engine.View, wait time.Duration, done func(*engine.View) bool,
) (*engine.View, error) {
	if wait == 0 || done(v) {
		return v, nil
	}
	w := writerOf(ctx)
	ctx, release := s.beginLongPoll(ctx, wait)
	defer release()
	for {
		err := nextView(ctx, s.Scheduler, &v, minPollInterval)
		if p := problemCause(ctx); p != nil {
			return v, p
		}
		if err != nil || done(v) {
			w.setIndex(v)
			return v, nil
		}
	}
}

// awaitDone waits until done is closed, the wait is over, or the server stops. It returns an error if the caller's
// credentials became invalid.
func (s *handlerDeps) awaitDone(ctx context.Context, wait time.Duration, done <-chan struct{}) error {
	ctx, release := s.beginLongPoll(ctx, wait)
	defer release()
	select {
	case <-done:
	case <-ctx.Done():
		if p := problemCause(ctx); p != nil {
			return p
		}
	}
	return nil
}

// beginLongPoll prepares a response for a long poll. The context ends when the wait is over, the server stops, or the
// caller's credentials become invalid.
func (s *handlerDeps) beginLongPoll(ctx context.Context, wait time.Duration) (context.Context, func()) {
	w := writerOf(ctx)
	untrack := s.metrics.trackStream(w, "waits")
	setDeadlines(w, time.Time{}, time.Time{})
	ctx, end := s.streamContext(ctx)
	ctx, cancel := context.WithTimeout(ctx, wait)
	return ctx, func() {
		cancel()
		end()
		extendDeadline(w)
		untrack()
	}
}
