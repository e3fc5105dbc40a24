package httpapi

import (
	"bytes"
	"context"
	"time"

	"github.com/perigee-sched/perigee/internal/staleness"
	"github.com/perigee-sched/perigee/scheduler/freshness"
)

// staleNotice tells the client of a stream when the scheduler loses or finds a leader. Server-sent events get comments,
// which clients of earlier versions ignore.
type staleNotice struct {
	monitor *freshness.Monitor
	isStale bool            // as the client was last told
	changed context.Context // ends when that may be outdated
}

func (s *handlerDeps) newStaleNotice(w *responseWriter) *staleNotice {
	return &staleNotice{monitor: s.monitor, isStale: w.Header().Get(staleness.Header) != ""}
}

// update writes a comment if the client's knowledge is outdated.
func (n *staleNotice) update(out *bytes.Buffer) {
	n.changed = n.monitor.NextState()
	verdict, hasChanged := n.poll()
	if !hasChanged {
		return
	}
	if n.isStale {
		out.WriteString(staleness.StaleComment(time.Since(verdict.ConfirmedAt)))
	} else {
		out.WriteString(staleness.CurrentComment)
	}
}

// nextLogNote returns a note for a job's log if the client's knowledge is outdated, and otherwise "".
func (n *staleNotice) nextLogNote() string {
	if _, hasChanged := n.poll(); !hasChanged {
		return ""
	}
	if n.isStale {
		return "the scheduler finds no leader, so this log does not show tasks that start or end"
	}
	return "a scheduler leads again"
}

// poll updates isStale. If that has changed, the caller tells the client.
func (n *staleNotice) poll() (verdict freshness.Verdict, hasChanged bool) {
	verdict, _ = n.monitor.Verdict()
	wasStale := n.isStale
	if verdict.State != freshness.Behind {
		n.isStale = verdict.State == freshness.Leaderless
	}
	return verdict, n.isStale != wasStale
}

// waitContext returns a context that ends at a deadline, or when update, which must have been called, is due again.
func (n *staleNotice) waitContext(ctx context.Context, deadline time.Time) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	detach := context.AfterFunc(n.changed, cancel)
	return ctx, func() { detach(); cancel() }
}
