package cli_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/cli"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// followEventsForAMinute returns the standard error of `event list -f`.
func followEventsForAMinute(t *testing.T, scheduler http.HandlerFunc) string {
	server := bubble.NewServer(scheduler)
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var stderr strings.Builder
	cli.Run(ctx, []string{"--api", server.URL, "event", "list", "-f"}, cli.Streams{
		In: strings.NewReader(""), Out: io.Discard, Err: &stderr, Environ: []string{"HOME=" + t.TempDir()},
	})
	return stderr.String()
}

func TestFollow_WarnsOfEachPeriodWithoutALeader(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		stderr := followEventsForAMinute(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			for _, part := range []string{": heartbeat\n\n: sta", "le 7\n\n: current\n\n", ": stale 9\n\n"} {
				io.WriteString(w, part)
				http.NewResponseController(w).Flush()
				<-time.After(20 * time.Second)
			}
		})
		require.Regexp(t, `^warning: .*state of 7s ago.*\nA scheduler leads again.\nwarning: .*of 9s ago.*\n`, stderr)
	})
}

func TestFollow_WarnsWhileNoSchedulerIsReachable(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		began := time.Now()
		var requests atomic.Int32
		stderr := followEventsForAMinute(t, func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) > 1 && time.Since(began) < 30*time.Second {
				http.Error(w, "No server is available", http.StatusServiceUnavailable)
			}
		})
		require.Regexp(t, `^warning: no scheduler has been reachable for \d+s.*\nA scheduler is reachable again.\n`,
			stderr)
	})
}
