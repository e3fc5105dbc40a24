package httpapi

import (
	"bytes"
	"context"
	"time"

	"github.com/perigee-sched/perigee/internal/staleness"
	"github.com/perigee-sched/perigee/scheduler/freshness"
)

// staleNotice tells the client of server-sent events when the scheduler loses or finds a leader. It writes comments,
// which clients of earlier versions ignore.
type staleNotice struct {
	monitor *freshness.Monitor
	isStale bool            // as the client was last told
	changed context.Context // ends when that may be outdated
}

func (s *common) newStaleNotice(w *responseWriter) *staleNotice {
	return &staleNotice{monitor: s.monitor, isStale: w.Header().Get(staleness.Header) != ""}
}

// update writes a comment if the client's knowledge is outdated.
func (n *staleNotice) update(out *bytes.Buffer) {
	n.changed = n.monitor.NextState()
	verdict, _ := n.monitor.Verdict()
	if isStale := verdict.State == freshness.Leaderless; isStale && !n.isStale {
		out.WriteString(staleness.StaleComment(time.Since(verdict.ConfirmedAt)))
		n.isStale = true
	}
	if verdict.State == freshness.Current && n.isStale {
		out.WriteString(staleness.CurrentComment)
		n.isStale = false
	}
}

// waitContext returns a context that ends at a deadline, or when update, which must have been called, is due again.
func (n *staleNotice) waitContext(ctx context.Context, deadline time.Time) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	detach := context.AfterFunc(n.changed, cancel)
	return ctx, func() { detach(); cancel() }
}
