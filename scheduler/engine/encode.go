package engine

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// maxRecordBytes bounds a record or an event, including its key, so that it fits in a journal entry with some margin.
const maxRecordBytes = journal.MaxEntryBytes - 1<<10

// TooBigError means that a request would have produced a record or an event too big for the journal.
// Nothing was changed.
//
// Core checks sizes where it builds records, so this error indicates a bug in Perigee. The engine treats it
// like a panic of the step.
type TooBigError struct {
	Key   string // of the record, or the event's type
	Bytes int
}

func (e *TooBigError) Error() string {
	return fmt.Sprintf("%.300s would be %d bytes big, and the journal holds at most %d; nothing was changed",
		e.Key, e.Bytes, maxRecordBytes)
}

// encode returns the entry for the first n effects of a batch, or nil if they change nothing. If n is not the whole
// batch, end is the reason why the writer has to stop after them.
func (w *writer) encode(batch []effects) (entry *record.Entry, n int, end error) {
	n = len(batch)
	if i := slices.IndexFunc(batch, func(out effects) bool { return out.end != nil }); i >= 0 {
		n, end = i, batch[i].end
	}
	entry, f := w.buildEntry(batch[:n])
	if f == nil {
		return entry, n, end
	}
	for n = 0; ; n++ { // the record that failed is in one of the steps
		if _, f = w.buildEntry(batch[n : n+1]); f != nil {
			entry, _ = w.buildEntry(batch[:n])
			return entry, n, f
		}
	}
}

// encoder has the buffers that all entries reuse.
type encoder struct {
	index  map[string]int // in writes, by key
	writes []core.Write
	bytes  []byte
}

// maxReusedBytes keeps the buffers of an exceptionally large entry from staying forever.
const maxReusedBytes = 4 << 20

// begin starts an entry, and returns the last write of each key in a batch.
func (c *encoder) begin(batch []effects) []core.Write {
	if c.index == nil || cap(c.bytes) > maxReusedBytes {
		*c = encoder{index: map[string]int{}}
	}
	for _, wr := range c.writes {
		delete(c.index, wr.Key) // clear would take as long as for the largest entry
	}
	clear(c.writes)
	c.writes, c.bytes = c.writes[:0], c.bytes[:0]
	for _, out := range batch {
		for _, wr := range out.ready.Writes {
			if i, seen := c.index[wr.Key]; seen {
				c.writes[i] = wr
			} else {
				c.index[wr.Key], c.writes = len(c.writes), append(c.writes, wr)
			}
		}
	}
	return c.writes
}

// buildEntry encodes the changes of a batch, or returns nil if there are none. If a record was written several
// times, only its last version is kept. The entry is valid until the next call.
func (w *writer) buildEntry(batch []effects) (*record.Entry, *failure) {
	writes := w.encoder.begin(batch)
	entry := &record.Entry{At: w.e.now().UnixMilli(), Puts: make([]*record.Put, 0, len(writes))}
	for _, out := range batch {
		entry.Events = slices.Grow(entry.Events, len(out.ready.Events))
		for _, m := range out.ready.Finished {
			key := record.KeyOf(m)
			value, f := w.encoder.marshal(key, m)
			if f != nil {
				return nil, f
			}
			entry.Finished = append(entry.Finished, &record.Put{Key: key, Value: value})
		}
		for _, ev := range out.ready.Events {
			b, f := w.encoder.marshal(ev.Type, ev)
			if f != nil {
				return nil, f
			}
			entry.Events = append(entry.Events, b)
		}
	}
	if len(writes)+len(entry.Events) == 0 {
		return nil, nil
	}
	for _, wr := range writes {
		value, f := w.encoder.marshal(wr.Key, wr.Record)
		switch {
		case f != nil:
			return nil, f
		case wr.Record == nil:
			entry.Deletes = append(entry.Deletes, wr.Key)
		default:
			entry.Puts = append(entry.Puts, &record.Put{Key: wr.Key, Value: value})
		}
	}
	entry.Epoch, entry.Index = w.l.position.Epoch, w.l.position.Index
	before := w.e.events.last()
	entry.EventBefore, entry.EventBeforeOrdinal = before.Index, uint32(before.Ordinal)
	return entry, nil
}

// marshal encodes a record or an event, unless no journal could store it. m is nil for a deletion.
func (c *encoder) marshal(key string, m record.Message) ([]byte, *failure) {
	all, err := proto.MarshalOptions{}.MarshalAppend(c.bytes, m)
	value := slices.Clip(all[min(len(c.bytes), len(all)):])
	c.bytes = all
	switch size := len(key) + len(value); {
	case err != nil:
		err = fmt.Errorf("encode %q: %w", key, err)
	case size > maxRecordBytes:
		err = &TooBigError{Key: key, Bytes: size}
	case !utf8.ValidString(key):
		err = fmt.Errorf("the key %q is not valid UTF-8", key)
	default:
		return value, nil
	}
	return nil, &failure{cause: err, record: m}
}
