package balancer

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// Core sends a request once in each leadership, and sends no other for the job until it has the outcome.
func TestLapsedLease(t *testing.T) {
	t.Parallel()
	const lapse, renewal = time.Second, 10 * time.Second
	for name, c := range map[string]struct {
		confirmsAfter time.Duration
		isDeposed     bool
		outcomes      int
	}{
		"renewed while the request is waiting":   {confirmsAfter: 20 * time.Second, outcomes: 1},
		"renewed after the request is confirmed": {confirmsAfter: lapse, outcomes: 1},
		"lost":                                   {confirmsAfter: 20 * time.Second, isDeposed: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				leads := func() bool { return time.Since(start) < lapse || time.Since(start) >= renewal }
				responses := make(chan core.UpstreamsChanged, 10)
				r := New(Options{
					URL: "http://lb/request", Deliver: outcomes(responses), Log: slog.New(slog.DiscardHandler),
					Leads: leads, IsElected: func() bool { return leads() || !c.isDeposed },
					Transport: withoutLists(func(w http.ResponseWriter, r *http.Request) {
						if !leads() {
							t.Errorf("%s without a lease", r.Method)
						}
						time.Sleep(lapse + time.Millisecond)
						current := waiting
						if time.Since(start) >= c.confirmsAfter {
							current = success
						}
						fmt.Fprintf(w, `{"loadBalancerState": %q}`, current)
					}),
				})
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()
				r.Change([]core.ChangeUpstreams{change})
				require.NoError(t, r.Run(ctx))
				require.Len(t, responses, c.outcomes)
				for range c.outcomes {
					require.True(t, (<-responses).Done)
				}
			})
		})
	}
}
