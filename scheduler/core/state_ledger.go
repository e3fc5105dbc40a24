package core

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// ledger collects the output of one step: changed records, each written once in its last version, events, calls to
// Mesos, and new IDs. All subsystems write through it, and it depends on none of them.
type ledger struct {
	now    int64  // Unix ms
	behind int64  // how far the wall clock is behind now, ms
	step   uint64 // number of this step
	actor  string // actor of the request being executed

	cluster *record.Cluster
	seq     uint64 // last id issued

	edits []edit // in order
	ready Ready

	costs   budget
	tenants tenants
	shared  map[string]*sharedParameters // by key
}

// edit is a record to write when the step ends.
type edit struct {
	key     string
	current func() Record // nil result: delete
}

// loadStep is the step number of loaded records. Edits made by Load are written by the first Step.
const loadStep = 1

// begin starts a step. Step time never decreases, even if now does.
func (l *ledger) begin(now int64) {
	l.now = max(l.now, now)
	l.step++
	l.ready = Ready{}
	l.costs = budget{}
}

// wall returns the wall clock's time, Unix ms, which may go back.
func (l *ledger) wall() int64 { return l.now - l.behind }

// flush turns the step's edits into writes.
func (l *ledger) flush() {
	l.ready.Step = l.step
	l.ready.Writes = make([]Write, 0, len(l.edits))
	for _, e := range l.edits {
		l.ready.Writes = append(l.ready.Writes, Write{Key: e.key, Record: e.current()})
	}
	clear(l.edits)
	l.edits = l.edits[:0]
}

func (l *ledger) write(key string, current func() Record) {
	l.charge(unitsPerWrite)
	l.edits = append(l.edits, edit{key, current})
}

func (l *ledger) put(key string, r Record) { l.write(key, func() Record { return r }) }

func (l *ledger) delete(key string) { l.write(key, func() Record { return nil }) }

// emit adds an event. If the event has no actor, the actor is the caller of the current request.
func (l *ledger) emit(e *record.Event) {
	l.charge(unitsPerEvent)
	l.chargeBytes(len(e.Reason) + len(e.Message) + e.Diagnosis.TextSize())
	e.At = l.now
	if e.Actor == "" {
		e.Actor = l.actor
	}
	l.ready.Events = append(l.ready.Events, e)
}

// entry is a copy-on-write record. Readers keep older versions, so the first change in a step makes a copy.
type entry[R Record] struct {
	rec    R
	edited uint64 // last step that copied rec
	gone   bool   // deleted, by this step or an earlier one
}

func entryOf[R Record](rec R) entry[R] { return entry[R]{rec: rec} }

func (e *entry[R]) isGone() bool { return e.gone }

// lastEdit returns the last step that wrote the record.
func (e *entry[R]) lastEdit() uint64 { return max(e.edited, loadStep) }

// fork makes rec safe to modify in this step, and reports whether this is the first
// change.
func (e *entry[R]) fork(l *ledger, clone func(R) R) bool {
	if e.edited == l.step {
		return false
	}
	e.rec = clone(e.rec)
	e.edited = l.step
	return true
}

// current returns the record to write, nil to delete it.
func (e *entry[R]) current() Record {
	if e.gone {
		return nil
	}
	return e.rec
}

// change returns the record for modification, and schedules its write.
func change[R Record](l *ledger, e *entry[R], clone func(R) R, key func(R) string) R {
	if e.fork(l, clone) {
		l.write(key(e.rec), e.current)
		l.chargeBytes(estimateSize(e.rec))
	}
	return e.rec
}

// create schedules the write of a new record. Nobody has read it yet, so this step may modify it without a copy.
func create[R Record](l *ledger, e *entry[R], key string) {
	e.edited = l.step
	l.write(key, e.current)
	l.chargeBytes(estimateSize(e.rec))
}

func (l *ledger) editCluster() *record.Cluster {
	l.cluster = proto.CloneOf(l.cluster)
	l.put(record.KeyCluster, l.cluster)
	return l.cluster
}

// sequenceBlock is how many ids are reserved in the journal at a time, so that a new id
// costs no write.
const sequenceBlock = 10_000

// newID returns a unique id. Ids sort by age.
func (l *ledger) newID() string { return l.cluster.Incarnation + "-" + l.nextID() }

// nextID returns the numeric part of an id, with at least six digits.
func (l *ledger) nextID() string {
	if l.seq >= l.cluster.SequenceThrough {
		l.editCluster().SequenceThrough = l.seq + sequenceBlock
	}
	l.seq++
	return base36(l.seq)
}

func base36(n uint64) string {
	const digits = "0123456789abcdefghijklmnopqrstuvwxyz"
	var b [13]byte
	i := len(b)
	for n > 0 || i > len(b)-6 {
		i--
		b[i] = digits[n%36]
		n /= 36
	}
	return string(b[i:])
}

// TaskID returns the ID with sequence number n. Other objects use the same format.
func TaskID(incarnation string, n uint64) string { return incarnation + "-" + base36(n) }

// IncarnationOf returns the incarnation that an id belongs to, "" if it is not an id.
func IncarnationOf(id string) string {
	incarnation, _, ok := strings.Cut(id, "-")
	if !ok {
		return ""
	}
	return incarnation
}
