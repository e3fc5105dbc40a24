package sim

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// journal is the durable state: the records, encoded as in the real journal, and the epoch that fences deposed leaders.
type journal struct {
	w       *world
	epoch   uint64
	index   uint64            // of the last entry
	entries map[uint64]*entry // only the latest ones
	records map[string][]byte
	*state  // the same records, for checks

	subscriptions map[uint64]uint64 // by epoch: how often its leader recorded that it would subscribe
}

// entry is one group of writes. Two entries have the same content only if they are the same *entry.
type entry struct {
	epoch, index  uint64
	writes        []core.Write
	events        []*record.Event
	leftToHistory map[string]bool // keys of deleted records that are left to the histories
}

// verdict is the result of an append.
type verdict int

const (
	committed verdict = iota
	fenced
)

func newJournal(w *world) *journal {
	j := &journal{w: w, entries: map[uint64]*entry{}, records: map[string][]byte{}, subscriptions: map[uint64]uint64{}}
	j.state = newState(j.all())
	return j
}

// lead raises the epoch for a session, unless the session has ended.
func (j *journal) lead(x *session) (epoch, index uint64, ok bool) {
	if x.closed {
		return 0, 0, false
	}
	j.epoch++
	return j.epoch, j.index, true
}

func (j *journal) all() iter.Seq2[string, core.Record] {
	return func(yield func(string, core.Record) bool) {
		for _, key := range slices.Sorted(maps.Keys(j.records)) {
			m, err := migrate.Decode(key, j.records[key])
			if err != nil {
				panic(violation(fmt.Sprintf("record %s: %v", key, err)))
			}
			if !yield(key, m) {
				return
			}
		}
	}
}

// append makes an entry durable, unless another epoch leads. It also succeeds if the entry is already present, because
// only the response to an earlier append was lost.
func (j *journal) append(e *entry) verdict {
	if j.entries[e.index] == e {
		return committed
	}
	switch unfenced := j.w.opts.Mutant == MutantNoFence; {
	case unfenced:
		e.index = j.index + 1
	case e.epoch != j.epoch, e.index != j.index+1:
		j.w.checks.observeFenced(e)
		return fenced
	}
	j.w.checks.checkSingleWriter(e)
	j.index++
	j.entries[j.index] = e
	delete(j.entries, j.index-64)
	if j.w.opts.Mutant == MutantForgetEntry && j.w.chance(40) {
		return committed
	}
	before := make([]core.Record, len(e.writes))
	for i, wr := range e.writes {
		before[i] = j.decoded[wr.Key]
		j.put(wr)
		if l, ok := wr.Record.(*record.Leader); ok {
			j.subscriptions[e.epoch] = l.Subscriptions
		}
	}
	for i, wr := range e.writes {
		j.w.checks.recordWritten(wr.Key, before[i], wr.Record)
	}
	for _, event := range e.events {
		j.w.checks.checkEvent(event)
	}
	j.w.checks.entryWritten()
	return committed
}

func (j *journal) put(wr core.Write) {
	j.apply(wr)
	if wr.Record == nil {
		delete(j.records, wr.Key)
		return
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(wr.Record)
	if err != nil {
		panic(violation(fmt.Sprintf("record %s cannot be encoded: %v", wr.Key, err)))
	}
	j.records[wr.Key] = b
}

// traceState traces the durable state, to help with a failure.
func (j *journal) traceState() {
	if j.w.opts.Trace == nil {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(j.decoded)) {
		switch m := j.decoded[key].(type) {
		case *record.Job:
			j.w.trace("%s: %d instances on deploy %d, stable %d, paused %v, removing %v, decided through %d",
				key, m.Instances, m.Deploy, m.Stable, m.Paused, m.Removing, m.DecidedThrough)
		case *record.Deploy:
			j.w.trace("%s: %v %s, %s", key, m.State, m.Reason, m.Spec)
		case *record.Rollout:
			j.w.trace("%s: of deploy %d, %v, step %d, back %d, progress %v, paused %v, keeps until %v",
				key, m.Deploy, m.Phase, m.Step, m.Back,
				millis(m.ProgressAt), m.IsPaused(), millis(m.KeepUntil))
		case *record.Volume, *record.HoldRequest, *record.HeldMachine, *record.Quarantine, *record.Stop:
			j.w.trace("%s: %v", key, m)
		case *record.Group:
			j.w.trace("%s: %v %s, %v", key, m.State, m.Reason, m.Members)
		case *record.Run:
			j.w.trace("%s: %v %s, %d failures", key, m.State, m.Reason, m.Failures)
		case *record.Task:
			j.w.trace("%s: %s deploy %d instance %d run %q on %s: %s, ready %v, stop %v %s",
				key, m.Job, m.Deploy, m.Instance, m.Run, m.Host,
				describe(m), m.Ready, m.StopAt != 0, m.GetStopReason())
		}
	}
}

// checkUnmodified checks that no record was modified after it was returned.
func (j *journal) checkUnmodified() {
	for _, key := range slices.Sorted(maps.Keys(j.decoded)) {
		b, err := proto.MarshalOptions{Deterministic: true}.Marshal(j.decoded[key])
		if err != nil || !bytes.Equal(b, j.records[key]) {
			panic(violation(fmt.Sprintf("record %s was changed after it was written", key)))
		}
	}
}
