package history

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sort"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxRecordsPerTx and maxEventsPerTx limit one transaction.
const (
	maxRecordsPerTx = 5_000
	maxEventsPerTx  = 50_000
)

// storeEntries stores the entries of one incarnation and returns the number of lost events. It uses one transaction, or
// several for a single large entry. Only the last transaction moves the mark: after a failure the whole entry is
// rewritten, and existing rows are skipped.
func (s *store) storeEntries(ctx context.Context, entries []queueEntry) (lost int, err error) {
	if len(entries) == 1 {
		var last queueEntry
		if last, lost, err = s.storeLeadingChunks(ctx, entries[0]); err != nil {
			return lost, err
		}
		entries = []queueEntry{last} // do not change the queue's slice: others read it
	}
	more, err := s.withBatch(ctx, func(b *batch) error {
		for _, e := range entries {
			if err := b.addEntry(e); err != nil {
				return err
			}
		}
		return b.finish()
	})
	return lost + more, err
}

// storeLeadingChunks stores all of a large entry except its last chunk, which it returns.
func (s *store) storeLeadingChunks(ctx context.Context, e queueEntry) (last queueEntry, lost int, err error) {
	for len(e.Finished) > maxRecordsPerTx || len(e.Events) > maxEventsPerTx {
		chunk := e
		chunk.Finished = e.Finished[:min(len(e.Finished), maxRecordsPerTx)]
		e.Finished = e.Finished[len(chunk.Finished):]
		chunk.Events = nil
		if len(e.Finished) == 0 && len(e.Events) > maxEventsPerTx {
			chunk.Events, e.Events = e.Events[:maxEventsPerTx], e.Events[maxEventsPerTx:]
		}
		n, err := s.withBatch(ctx, func(b *batch) error {
			if done, err := b.ensureIncarnation(&chunk.Durable); done || err != nil {
				return err
			}
			through := b.mark.through
			if err := b.addContents(chunk); err != nil {
				return err
			}
			b.mark.through = through
			return b.finish()
		})
		if lost += n; err != nil {
			return e, lost, err
		}
	}
	return e, lost, nil
}

// addEntry adds an entry to the batch unless the history has it already.
func (b *batch) addEntry(e queueEntry) error {
	if done, err := b.ensureIncarnation(&e.Durable); done || err != nil {
		return err
	}
	if err := b.addContents(e); err != nil {
		return err
	}
	b.mark.through = e.Index
	return b.saveLeadership(e.Journal().Last().Leadership)
}

// saveLeadership records which leadership wrote the entry at the mark. The name includes the incarnation, since an
// earlier release may begin another one, and would leave the value as it is.
func (b *batch) saveLeadership(id string) error {
	if id == b.mark.leadership {
		return nil
	}
	_, err := b.exec(`INSERT INTO meta (name, value) VALUES (?, ?)
		ON CONFLICT (name) DO UPDATE SET value = excluded.value`, "leadership/"+b.mark.name, id)
	if err != nil {
		return fmt.Errorf("update the history's mark: %w", err)
	}
	b.mark.leadership = id
	return nil
}

// addContents adds an entry's records and events to the batch, which stores them all together: with separate
// statements for each small entry, statement overhead would dominate.
func (b *batch) addContents(e queueEntry) error {
	if err := b.recordGap(e); err != nil {
		return err
	}
	if err := b.addRecords(e.Durable); err != nil {
		return err
	}
	last := b.mark.event
	if n := len(b.pendingEvents); n > 0 {
		last = b.pendingEvents[n-1].ID
	}
	// Skip events that are stored already.
	i := sort.Search(len(e.Events), func(i int) bool { return isAfter(e.Events[i].ID, last) })
	b.pendingEvents = append(b.pendingEvents, e.Events[i:]...)
	return nil
}

// maxPendingBytes limits the rows that a batch holds in memory.
const maxPendingBytes = 8 << 20

// flushRows writes the batch's records.
func (b *batch) flushRows() error {
	for k := range numKinds {
		if err := b.upsertRows(k, b.pending[k]); err != nil {
			return fmt.Errorf("store %s in history: %w", k, err)
		}
		b.pending[k] = nil
	}
	b.pendingBytes = 0
	return nil
}

// flush writes the batch's records and events.
func (b *batch) flush() error {
	if err := b.flushRows(); err != nil {
		return err
	}
	if err := b.storeEvents(b.pendingEvents); err != nil {
		return err
	}
	b.pendingEvents = nil
	return nil
}

// finish writes the batch and moves the mark.
func (b *batch) finish() error {
	if err := b.flush(); err != nil {
		return err
	}
	return b.saveMark()
}

// ensureIncarnation records d's incarnation if it is new. It reports whether to skip d: all of it is stored already,
// or it comes from a journal that lacks stored entries. The mark then stays, and makes the schedulers refuse to lead.
func (b *batch) ensureIncarnation(d *engine.Durable) (done bool, err error) {
	if d.Incarnation == b.mark.name {
		return d.Index <= b.mark.through || d.Journal().Lacks(b.mark.last()), nil
	}
	var n int64
	err = b.scanRow(`SELECT n FROM incarnations WHERE name = ?`, []any{d.Incarnation}, &n)
	switch {
	case err == nil:
		return false, &ConfigError{
			fmt.Sprintf("the journal's incarnation is %s, and history has a later one, %s: "+
				"another cluster of the same name uses this history, or a restored copy of this one does. "+
				"One of them needs a history of its own", d.Incarnation, b.mark.name),
		}
	case !errors.Is(err, sql.ErrNoRows):
		return false, fmt.Errorf("look up the incarnation in history: %w", err)
	}
	isFirst := b.mark.name == ""
	if !isFirst {
		if err := b.checkSuccessor(); err != nil {
			return false, err
		}
	}
	before := d.Before
	if !d.Reloaded {
		before = engine.EventID{}
	}
	err = b.scanRow(
		`INSERT INTO incarnations (name, began_at, before_index, before_ordinal) VALUES (?, ?, ?, ?) RETURNING n`,
		[]any{d.Incarnation, b.now().UnixMilli(), before.Index, before.Ordinal}, &n)
	if err != nil {
		return false, fmt.Errorf("begin an incarnation in history: %w", err)
	}
	b.mark = mark{incarnation: n, name: d.Incarnation, event: before, before: before}
	b.mark.event.Incarnation, b.mark.before.Incarnation = d.Incarnation, d.Incarnation
	if isFirst {
		return false, b.recordLostHistory(d)
	}
	return false, nil
}

// recordGap records a gap if the journal no longer holds events that the history has not stored.
func (b *batch) recordGap(d queueEntry) error {
	if !d.Reloaded || d.Before.Index <= b.mark.through || !isAfter(d.Before, b.mark.event) {
		return nil
	}
	if err := b.flush(); err != nil { // events before the gap
		return err
	}
	_, err := b.exec(`INSERT INTO gaps (incarnation, after_index, after_ordinal, through_index, through_ordinal, after_at, noted_at) VALUES (?, ?, ?, ?, ?, ?, ?)`,
		b.mark.incarnation, b.mark.event.Index, b.mark.event.Ordinal, d.Before.Index, d.Before.Ordinal, b.mark.eventAt,
		b.now().UnixMilli())
	if err != nil {
		return fmt.Errorf("record a gap in history: %w", err)
	}
	b.lost += d.missing.countBetween(b.mark.event, d.Before)
	b.mark.event = d.Before
	b.mark.event.Incarnation = b.mark.name
	return nil
}

// storeEvents stores events, all newer than those in the history.
func (b *batch) storeEvents(events []engine.Published) error {
	if len(events) == 0 {
		return nil
	}
	blocks, err := b.packer.buildBlocks(events)
	if err != nil {
		return err
	}
	for _, e := range blocks {
		for _, job := range e.jobs { // so that job patterns find the block
			if _, err := b.job(job); err != nil {
				return err
			}
		}
		e.k, err = b.freeKey(e.k)
		if err != nil {
			return err
		}
		if err := b.insertBlock(b, e); err != nil {
			return fmt.Errorf("store events in history: %w", err)
		}
		b.addCount(eventsTable, 1, int64(len(e.body)+rowBytes))
	}
	newest := events[len(events)-1]
	b.mark.event, b.mark.eventAt = newest.ID, newest.Event.At
	return nil
}

// isAfter reports whether id comes after other, an event of the same incarnation.
func isAfter(id, other engine.EventID) bool {
	return id.Index > other.Index || id.Index == other.Index && id.Ordinal > other.Ordinal
}

// freeKey returns the first key from k on that no block of events uses.
func (b *batch) freeKey(k int64) (int64, error) {
	for range maxKeyProbes {
		var n int
		if err := b.scanRow(`SELECT count(*) FROM events WHERE k = ?`, []any{k}, &n); err != nil || n == 0 {
			return k, err
		}
		k++
	}
	return 0, fmt.Errorf("history cannot store more than %d event blocks for one millisecond", maxKeyProbes)
}

func (b *batch) saveMark() error {
	m := b.mark
	_, err := b.exec(`UPDATE mark SET incarnation = ?, through = ?, event_index = ?, event_ordinal = ?, event_at = ?`,
		m.incarnation, m.through, m.event.Index, m.event.Ordinal, m.eventAt)
	if err != nil {
		return fmt.Errorf("update the history's mark: %w", err)
	}
	return nil
}

// versionOf returns a record's version, which orders by incarnation and then by journal entry.
func (b *batch) versionOf(index uint64) int64 { return b.mark.incarnation<<44 | int64(index) }

// addRecords adds finished records to the batch.
func (b *batch) addRecords(d engine.Durable) error {
	version := b.versionOf(d.Index)
	for _, m := range d.Finished {
		if run, ok := m.(*record.Run); ok { // the row outlives the shared record that the run refers to
			m = run.Resolve(d.Shared[run.SharedKey()])
		}
		r, err := rowOf(m, version, b)
		if err != nil {
			return err
		}
		if d, ok := m.(*record.Deploy); ok {
			if err := b.storeSpec(d); err != nil {
				return err
			}
		}
		b.pending[r.kind] = append(b.pending[r.kind], r)
		b.pendingBytes += len(r.body)
		if b.pendingBytes > maxPendingBytes {
			if err := b.flushRows(); err != nil {
				return err
			}
		}
	}
	return nil
}

// storeSpec stores the spec of a deploy. Deploys with equal specs share one row.
func (b *batch) storeSpec(d *record.Deploy) error {
	if len(d.Spec) == 0 {
		return nil
	}
	body := pack(d.Spec)
	n, err := b.exec(`INSERT INTO specs (digest, body) VALUES (?, ?) ON CONFLICT (digest) DO NOTHING`, d.Digest, body)
	if err != nil {
		return fmt.Errorf("store a spec in history: %w", err)
	}
	if n > 0 {
		b.addCount(specsTable, n, int64(len(body)+rowBytes))
	}
	return nil
}

// rowsPerLookup is the number of rows that one statement looks up.
const rowsPerLookup = 100

// upsertRows stores rows of one kind. It inserts new ones together and replaces the others one by one.
func (b *batch) upsertRows(k kind, rows []row) error {
	for len(rows) > 0 {
		n := min(rowsPerLookup, len(rows))
		fresh, err := b.updateExisting(k, rows[:n])
		if err != nil {
			return err
		}
		if err := b.insertRows(b, k, fresh); err != nil {
			return err
		}
		for i := range fresh {
			b.addCount(k.String(), 1, fresh[i].size())
		}
		rows = rows[n:]
	}
	return nil
}

func (r *row) size() int64 { return int64(len(r.body) + rowBytes) }

// storedRow is an existing row, read for comparison with a new one.
type storedRow struct {
	k, ident, version int64
	body              []byte
}

// updateExisting replaces older versions of rows that are stored already, and returns the remaining rows, each with a
// free key.
func (b *batch) updateExisting(k kind, rows []row) (fresh []row, err error) {
	stored, err := b.storedRows(k, rows)
	if err != nil {
		return nil, err
	}
	taken := map[int64]int{} // index in fresh by key
	for _, r := range rows {
		old, used := stored[r.k]
		i, inBatch := taken[r.k]
		switch {
		case inBatch && fresh[i].ident == r.ident: // recorded twice in this batch
			fresh[i] = r
			continue
		case !inBatch && !used:
		case used && old.ident == r.ident:
			if err := b.replace(k, old, r); err != nil {
				return nil, err
			}
			continue
		default: // another row has this key
			done, err := b.resolveCollision(k, &r, taken)
			if err != nil {
				return nil, err
			}
			if done {
				continue
			}
		}
		taken[r.k] = len(fresh)
		fresh = append(fresh, r)
	}
	return fresh, nil
}

func (b *batch) storedRows(k kind, rows []row) (map[int64]storedRow, error) {
	args := make([]any, rowsPerLookup)
	for i := range args {
		args[i] = rows[min(i, len(rows)-1)].k
	}
	found, err := b.query(selectStored+k.String()+` WHERE k IN (`+placeholders(rowsPerLookup)+`)`, args...)
	if err != nil {
		return nil, err
	}
	defer found.Close()
	out := map[int64]storedRow{}
	for found.Next() {
		var t storedRow
		if err := found.Scan(&t.k, &t.ident, &t.version, &t.body); err != nil {
			return nil, err
		}
		out[t.k] = t
	}
	return out, found.Err()
}

const selectStored = `SELECT k, ident, version, body FROM `

// replace stores r in place of old, unless r is no newer or has the same body.
func (b *batch) replace(k kind, old storedRow, r row) error {
	if r.version <= old.version || bytes.Equal(r.body, old.body) {
		return nil
	}
	r.k = old.k
	if err := b.deleteTerms(b, k.String(), []int64{old.k}); err != nil {
		return err
	}
	if _, err := b.exec(`DELETE FROM `+k.String()+` WHERE k = ?`, old.k); err != nil {
		return err
	}
	b.addCount(k.String(), 0, int64(len(r.body)-len(old.body)))
	return b.insertRows(b, k, []row{r})
}

// resolveCollision handles a row whose key is taken by another. It replaces the row if a nearby key has
// it, and otherwise gives it the next free key.
func (b *batch) resolveCollision(k kind, r *row, taken map[int64]int) (done bool, err error) {
	for range maxKeyProbes {
		r.k++
		var old storedRow
		err := b.scanRow(selectStored+k.String()+` WHERE k = ?`, []any{r.k}, &old.k, &old.ident,
			&old.version, &old.body)
		_, used := taken[r.k]
		switch {
		case err == nil && old.ident == r.ident:
			return true, b.replace(k, old, *r)
		case errors.Is(err, sql.ErrNoRows) && !used:
			return false, nil
		case err != nil && !errors.Is(err, sql.ErrNoRows):
			return false, err
		}
	}
	return false, fmt.Errorf("%d rows of the same millisecond have colliding keys", maxKeyProbes)
}
