package history

import (
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A queue above either limit drops everything; the scheduler's memory then refills it.
const (
	maxQueueItems = 300_000
	maxQueueBytes = 256 << 20
)

// queue holds the entries that are not written yet.
type queue struct {
	maxItems, maxBytes int
	now                func() time.Time
	ready              chan struct{} // signals that there are entries to write

	mu         sync.Mutex
	entries    []queueEntry
	lastSeq    uint64 // the last sequence number assigned
	items      int
	bytes      int
	overflowed bool // the queue has overflowed, and drops new entries until resume is called
	missing    dropCounts
	drops      int // number of overflows
	latest     journalPos
}

// queueEntry is an entry in the queue.
type queueEntry struct {
	engine.Durable
	seq          uint64 // unique in this queue
	items, bytes int
	at           time.Time
	missing      dropCounts // set with Reloaded: events dropped before it, some of which it may contain
}

func itemCount(d engine.Durable) int { return len(d.Finished) + len(d.Events) }

// journalPos identifies a journal entry.
type journalPos struct {
	incarnation string
	index       uint64
}

// add queues an entry. It must be cheap, as the engine waits for it, so sizes are estimates.
func (q *queue) add(d engine.Durable) {
	e := queueEntry{Durable: d, items: itemCount(d), bytes: estimateBytes(d), at: q.now()}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.latest = journalPos{d.Incarnation, d.Index}
	if !q.overflowed && len(q.entries) > 0 && (q.items+e.items > q.maxItems || q.bytes+e.bytes > q.maxBytes) {
		q.dropAll()
	}
	if q.overflowed {
		q.missing.add(d.Events)
		return
	}
	q.entries = append(q.entries, q.assignSeq(e))
	q.items += e.items
	q.bytes += e.bytes
	if e.items > 0 {
		q.signal()
	}
}

// signal wakes the writer without blocking.
func (q *queue) signal() {
	select {
	case q.ready <- struct{}{}:
	default:
	}
}

// assignSeq gives an entry the next sequence number. A Reloaded entry also takes over the counts of dropped events.
func (q *queue) assignSeq(e queueEntry) queueEntry {
	q.lastSeq++
	e.seq = q.lastSeq
	if e.Reloaded {
		e.missing, q.missing = q.missing, dropCounts{}
	}
	return e
}

// dropAll empties the queue after an overflow. History.refillQueue refills it later.
func (q *queue) dropAll() {
	for _, e := range q.entries {
		q.missing.merge(e.missing)
		q.missing.add(e.Events)
	}
	q.entries, q.items, q.bytes = nil, 0, 0
	q.overflowed = true
	q.drops++
	q.signal()
}

// resume makes the queue accept entries after an overflow. It reports whether there was one; the caller
// must then call refill.
func (q *queue) resume() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	overflowed := q.overflowed
	q.overflowed = false
	return overflowed
}

// refill puts d at the head of the queue. Its size does not count towards the limits, because the
// scheduler holds these records in memory anyway.
func (q *queue) refill(d engine.Durable) {
	e := queueEntry{Durable: d, at: q.now()}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.overflowed {
		return
	}
	q.entries = append([]queueEntry{q.assignSeq(e)}, q.entries...)
}

// peek returns the entries at the head of the queue that fit into one batch. They belong to one incarnation and have at
// most limit items in total, unless the first alone has more.
func (q *queue) peek(limit int) []queueEntry {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, items := 0, 0
	for ; n < len(q.entries); n++ {
		e := &q.entries[n]
		items += itemCount(e.Durable)
		if n > 0 && (items > limit || e.Incarnation != q.entries[0].Incarnation || e.Reloaded) {
			break
		}
	}
	return q.entries[:n:n]
}

// all returns a copy of the entries.
func (q *queue) all() []queueEntry {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.entries)
}

// ack removes a stored batch from the queue. An overflow may have dropped the batch in the meantime.
func (q *queue) ack(batch []queueEntry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := 0
	for n < min(len(batch), len(q.entries)) && q.entries[n].seq == batch[n].seq {
		n++
	}
	q.remove(n)
}

// trim removes entries up to at, which another scheduler has stored.
func (q *queue) trim(at journalPos) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := 0
	for n < len(q.entries) && q.entries[n].Incarnation == at.incarnation && q.entries[n].Index <= at.index {
		n++
	}
	q.remove(n)
}

// dropSuperseded removes the entries of earlier incarnations, once another scheduler has stored the current one.
func (q *queue) dropSuperseded(stored string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := 0
	for stored == q.latest.incarnation && n < len(q.entries) && q.entries[n].Incarnation != stored {
		n++
	}
	q.remove(n)
}

func (q *queue) remove(n int) {
	for i := range n {
		q.items -= q.entries[i].items
		q.bytes -= q.entries[i].bytes
		q.entries[i] = queueEntry{}
	}
	q.entries = q.entries[n:]
	if len(q.entries) == 0 {
		q.entries = nil
	}
}

// state returns the queue's size, the time of its oldest entry and the latest journal entry that it has seen.
func (q *queue) state() (items, bytes int, oldest time.Time, latest journalPos) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.entries) > 0 {
		oldest = q.entries[0].at
	}
	return q.items, q.bytes, oldest, q.latest
}

// overflows returns how often the queue has dropped everything.
func (q *queue) overflows() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.drops
}

// estimateBytes returns roughly how much memory d keeps in use.
func estimateBytes(d engine.Durable) int {
	n := 200 + 1000*len(d.Finished) + 300*len(d.Events)
	for _, m := range d.Finished {
		if d, ok := m.(*record.Deploy); ok {
			n += len(d.Spec)
		}
	}
	for _, p := range d.Events {
		n += len(p.Event.Message)
		if a := p.Event.Audit; a != nil {
			n += len(a.Before) + len(a.After)
		}
	}
	return n
}

// deterministic marshals equal messages to equal bytes.
var deterministic = proto.MarshalOptions{Deterministic: true}
