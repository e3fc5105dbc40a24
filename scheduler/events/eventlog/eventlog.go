// Package eventlog reads events after a cursor, for consumers that must not miss any: webhooks and the firehose.
//
// Recent events come from the engine's memory, and older ones from history. Events that neither retains are a gap,
// which the consumer records in its cursor before it continues. Consumers decide when to read, and store their cursors.
package eventlog

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// historyTimeout bounds one read of history.
	historyTimeout = 30 * time.Second
	// maxGaps is the number of gaps that a cursor retains.
	maxGaps = 10
)

// Memory has the recent events. *engine.Engine implements it.
type Memory interface {
	// After is like [Backlog.Events], but never blocks.
	After(after engine.EventID, limit int) ([]engine.Published, error)
}

// Backlog has the events that the engine has evicted.
type Backlog interface {
	// Events returns up to limit events after the given one, oldest first, or none if it has none yet. If the next
	// event is missing, it returns an *engine.GoneError that says where to resume.
	Events(ctx context.Context, after engine.EventID, limit int) ([]engine.Published, error)
}

// Reader reads events from memory, and falls back to the backlog.
type Reader struct {
	Memory  Memory
	Backlog Backlog // nil if the scheduler has no history
	Lineage Lineage
}

// Read returns up to limit events after the cursor, oldest first. It does not wait for new events. At a gap, it returns
// an *engine.GoneError: see [Lineage.GapEnd].
func (r Reader) Read(ctx context.Context, cursor engine.EventID, limit int) ([]engine.Published, error) {
	events, err := r.Memory.After(cursor, limit)
	if !IsGone(err) || r.Backlog == nil {
		return events, err
	}
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	events, err = r.Backlog.Events(ctx, cursor, limit)
	return r.Lineage.cutAtBackup(cursor, events, err)
}

// IsGone reports whether err means that the requested events are no longer retained.
func IsGone(err error) bool { return errors.As(err, new(*engine.GoneError)) }

// AppendGap adds a gap that was detected at the given Unix time in milliseconds, and drops the oldest beyond the limit.
// It does not modify gaps, which a stored record may share.
func AppendGap(gaps []*record.WebhookGap, after, through engine.EventID, at int64) []*record.WebhookGap {
	isSame := func(g *record.WebhookGap) bool {
		return engine.IDAt(g.After) == after && engine.IDAt(g.Through) == through
	}
	if slices.ContainsFunc(gaps, isSame) {
		return gaps // a new leader reads undelivered events again
	}
	retained := slices.Clone(gaps[max(0, len(gaps)-maxGaps+1):])
	return append(retained, &record.WebhookGap{After: after.Position(), Through: through.Position(), At: at})
}
