package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/freshness"
)

// busyScheduler is a scheduler whose journal grows constantly.
type busyScheduler struct {
	Scheduler
	began time.Time
	every time.Duration
}

func (c busyScheduler) View() *engine.View {
	return &engine.View{Index: uint64(time.Since(c.began) / c.every)}
}

func (c busyScheduler) WaitIndex(ctx context.Context, index uint64) (*engine.View, error) {
	for c.View().Index < index {
		select {
		case <-time.After(time.Until(c.began.Add(time.Duration(index) * c.every))):
		case <-ctx.Done():
			return c.View(), ctx.Err()
		}
	}
	return c.View(), nil
}

// However often a state changes, updates are limited to a maximum rate. Without changes, the stream sends
// only heartbeats.
func TestWatchStream_LimitsEventRate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		every, pause, look time.Duration
		changes            bool
		events, heartbeats int // in 10 s
	}{
		"always changes": {every: time.Millisecond, pause: 200 * time.Millisecond, changes: true, events: 51},
		"changes at times": {
			every: 2500 * time.Millisecond, pause: 200 * time.Millisecond, changes: true, events: 5, heartbeats: 8,
		},
		"others' changes":        {every: time.Millisecond, pause: 50 * time.Millisecond, events: 1, heartbeats: 10},
		"nothing is in progress": {every: time.Hour, pause: 50 * time.Millisecond, events: 1, heartbeats: 10},
		"changes with time": {
			every: time.Hour, pause: 50 * time.Millisecond, look: 500 * time.Millisecond, changes: true, events: 21,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &handlerDeps{
					Options: Options{
						Scheduler: busyScheduler{began: time.Now(), every: c.every}, Heartbeat: time.Second,
					},
					monitor: freshness.New(freshness.Options{}),
				}
				recorder := httptest.NewRecorder()
				w := &responseWriter{ResponseWriter: recorder}
				events := 0
				stream := &watchStream{
					s: s, minInterval: c.pause, maxInterval: c.look, w: w, control: http.NewResponseController(w),
				}
				seen := uint64(0)
				stream.poll = func(v *engine.View) watchEvent {
					if events > 0 && (!c.changes || v.Index == seen && c.look == 0) {
						return watchEvent{}
					}
					seen = v.Index
					events++
					return watchEvent{event: "state", state: events}
				}
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second+time.Millisecond)
				defer cancel()
				stream.run(ctx, s.Scheduler.View())
				require.InDelta(t, c.events, strings.Count(recorder.Body.String(), "event: state\n"), 1)
				require.InDelta(t, c.heartbeats, strings.Count(recorder.Body.String(), ": heartbeat\n"), 1)
			})
		})
	}
}

func TestWatchStream_OfEndpoints_HasHeartbeatsWhileItsStateIsBuilt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &handlerDeps{
			Options: Options{Scheduler: busyScheduler{began: time.Now(), every: time.Hour}, Heartbeat: 15 * time.Second},
			monitor: freshness.New(freshness.Options{}),
		}
		recorder := httptest.NewRecorder()
		w := &responseWriter{ResponseWriter: recorder}
		stream := &watchStream{s: s, kind: "endpoints", w: w, control: http.NewResponseController(w)}
		stream.poll = func(*engine.View) watchEvent {
			time.Sleep(6500 * time.Millisecond)
			return watchEvent{event: "state", state: 1, last: true}
		}
		stream.run(t.Context(), s.Scheduler.View())
		require.Equal(t, strings.Repeat(": heartbeat\n\n", 6)+"event: state\ndata: 1\n\n", recorder.Body.String())
	})
}
