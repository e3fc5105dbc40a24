package eventlog

import (
	"cmp"
	"errors"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Lineage orders the events that have led to the current state: those of each earlier incarnation up to its backup, and
// then those of the current one.
//
// Every restore is a gap. The events after the backup no longer apply, and nothing proves that there were none.
type Lineage struct {
	Current  string             // incarnation
	Restores []*record.Restored // oldest first
}

// LineageOf returns the lineage of a cluster's state.
func LineageOf(c *record.Cluster) Lineage {
	return Lineage{Current: c.GetIncarnation(), Restores: c.GetRestores()}
}

// rank returns the number of restores before an incarnation, or -1 if it is not part of the lineage.
func (l Lineage) rank(incarnation string) int {
	if incarnation == l.Current {
		return len(l.Restores)
	}
	return slices.IndexFunc(l.Restores, func(r *record.Restored) bool { return r.Incarnation == incarnation })
}

// Has reports whether an incarnation is part of the lineage.
func (l Lineage) Has(incarnation string) bool { return l.rank(incarnation) >= 0 }

// Compare is like [engine.EventID.Compare], across incarnations. Unknown ones come first.
func (l Lineage) Compare(a, b engine.EventID) int {
	if a.Incarnation == b.Incarnation {
		return a.Compare(b)
	}
	return cmp.Compare(l.rank(a.Incarnation), l.rank(b.Incarnation))
}

// GapEnd returns the cursor that skips a gap. It returns false if that would not advance the cursor, as when history
// lags behind a restore. The consumer then retries the read later.
func (l Lineage) GapEnd(cursor engine.EventID, gone *engine.GoneError) (engine.EventID, bool) {
	end, err := engine.ParseEventID(gone.Oldest)
	return end, err == nil && l.Compare(end, cursor) > 0
}

// cutAtBackup limits the result of reading history after a cursor to the lineage. Once an earlier incarnation has no
// more events before its backup, it returns a gap that ends where the next incarnation begins.
func (l Lineage) cutAtBackup(cursor engine.EventID, events []engine.Published, err error) ([]engine.Published, error) {
	rank := l.rank(cursor.Incarnation)
	if rank < 0 || cursor.Incarnation == l.Current {
		return events, err
	}
	isInBackup := func(id engine.EventID) bool {
		return id.Incarnation == cursor.Incarnation && id.Index <= l.Restores[rank].Index
	}
	if gone, ok := errors.AsType[*engine.GoneError](err); ok {
		if end, ok := l.GapEnd(cursor, gone); ok && isInBackup(end) {
			return nil, gone
		}
	} else if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(events, func(p engine.Published) bool { return !isInBackup(p.ID) }); i >= 0 {
		events = events[:i]
	}
	if len(events) > 0 {
		return events, nil
	}
	next := engine.EventID{Incarnation: l.Current}
	if rank+1 < len(l.Restores) {
		next.Incarnation = l.Restores[rank+1].Incarnation
	}
	return nil, &engine.GoneError{Oldest: next.String()}
}
