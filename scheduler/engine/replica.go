package engine

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// replica receives the journal's contents. It builds a view, publishes it when the journal is read
// completely, and then keeps it up to date, group by group.
//
// The replica detects that the journal is reread from the start when it receives records, or an entry that it has seen
// before. The old view stays published until the reread is complete, and for as long as the journal lacks entries of
// that view.
type replica struct {
	e       *Engine
	loading *View  // nil once published
	index   uint64 // of the last entry that was applied, or that this scheduler wrote
	at      int64  // of the last entry that was read, in Unix ms
	lastKey string // of the last record passed

	isWithheld bool // loading is complete, but older than the published view

	hasEntries  bool    // this load has passed an entry
	dropped     EventID // the last event before events
	events      []Published
	historyOnly []record.Message // records that entries carry only for the history

	names      interner
	attributes record.AttributeSets
}

// interner interns strings that many records share, such as agent ids. Each decoded record has its own copy
// otherwise.
type interner map[string]string

// maxInterned bounds the interned strings, which include the names of agents long gone.
const maxInterned = 100_000

func (n interner) intern(strings ...*string) {
	for _, s := range strings {
		if *s == "" {
			continue
		}
		canonical, ok := n[*s]
		if !ok {
			if len(n) >= maxInterned {
				clear(n)
			}
			n[*s], canonical = *s, *s
		}
		*s = canonical
	}
}

func newReplica(e *Engine) *replica {
	return &replica{e: e, loading: newView(), names: interner{}}
}

func (r *replica) restart() {
	*r = *newReplica(r.e)
}

// hasSeen reports whether the whole group was passed before. Only its first entries may have been, if the journal was
// read while the group was being written.
func (r *replica) hasSeen(group []*record.Entry) bool {
	return group[len(group)-1].GetIndex() <= r.index
}

// Record implements journal.Applier.
func (r *replica) Record(key string, value []byte) error {
	if r.loading == nil || r.index > 0 || key <= r.lastKey {
		r.restart()
	}
	r.lastKey = key
	m, err := decode(key, value)
	if err == nil {
		r.put(r.loading, key, m)
	}
	return err
}

// Past implements journal.Applier.
func (r *replica) Past(group []*record.Entry) error {
	if r.loading == nil || r.hasSeen(group) {
		r.restart()
	}
	r.buffer(group)
	return nil
}

// Apply implements journal.Applier.
func (r *replica) Apply(group []*record.Entry) error {
	if r.hasSeen(group) {
		r.restart()
	}
	changes, err := decodeAll(group)
	if err != nil {
		return err
	}
	if r.loading != nil {
		r.buffer(group)
		r.apply(r.loading, changes)
		if r.isWithheld {
			r.finish(journal.Position{Index: r.index + 1})
		}
		return nil
	}
	r.index = group[len(group)-1].GetIndex()
	r.at = group[len(group)-1].GetAt()
	var incarnation string
	r.e.changeView(func(v *View) {
		r.apply(v, changes)
		v.Index, v.Epoch = r.index, group[0].GetEpoch()
		incarnation = v.Cluster().GetIncarnation()
	})
	if incarnation != "" {
		events := decodeEvents(incarnation, group)
		r.e.events.load(incarnation, EventID{}, nil, 0)
		r.e.events.publish(events, r.index)
		r.e.recordDurable(Durable{Incarnation: incarnation, Index: r.index, Finished: finishedIn(changes, group),
			Events: events}, r.e.View())
	}
	return nil
}

// Applied implements journal.Resumer.
func (r *replica) Applied() uint64 { return r.index }

// Reached implements journal.Reader. The journal has passed everything durable up to index.
func (r *replica) Reached(index uint64) error {
	if r.loading != nil || index < r.index {
		r.finish(journal.Position{Index: index + 1})
	}
	return nil
}

// finish returns the journal's state once everything before a position was read. It publishes that state, unless the
// published one is newer.
func (r *replica) finish(pos journal.Position) *View {
	if pos.Index <= r.index { // the replay of an empty journal passes nothing that would restart the replica
		r.restart()
	}
	v := r.loading
	if v == nil {
		r.e.changeView(func(v *View) { v.Index, v.Epoch = pos.Index-1, max(v.Epoch, pos.Epoch) })
		r.index = pos.Index - 1
		return r.e.View()
	}
	v.Index, v.Epoch, v.Loaded = pos.Index-1, max(v.Epoch, pos.Epoch), true
	r.index = v.Index
	r.isWithheld = v.journal().Lacks(r.e.inMemory())
	if r.isWithheld {
		return v
	}
	if c := v.Cluster(); c != nil {
		if !r.hasEntries {
			r.dropped = endOfEntry(v.Index)
		}
		r.dropEventsBefore(v.journal().FirstIndex())
		for i := range r.events {
			r.events[i].ID.Incarnation = c.Incarnation
		}
		r.e.events.load(c.Incarnation, r.dropped, r.events, v.Index)
		before := r.dropped
		before.Incarnation = c.Incarnation
		r.e.recordDurable(Durable{Reloaded: true, Before: before, Incarnation: c.Incarnation, Index: v.Index,
			Finished: append(v.finished(), r.historyOnly...), Events: r.events}, v)
	}
	r.e.publish(v)
	r.loading, r.events, r.historyOnly, r.lastKey = nil, nil, nil, ""
	return v
}

// dropEventsBefore drops the buffered events of earlier incarnations, which were published under other IDs.
func (r *replica) dropEventsBefore(index uint64) {
	if r.dropped.Index < index {
		r.dropped = EventID{}
		r.events = slices.DeleteFunc(r.events, func(p Published) bool { return p.ID.Index < index })
	}
}

// buffer stores the events and history-only records of a group until everything is loaded.
func (r *replica) buffer(group []*record.Entry) {
	if !r.hasEntries {
		r.hasEntries, r.dropped = true, eventBefore(group[0])
	}
	last := group[len(group)-1]
	r.index, r.loading.Epoch = last.GetIndex(), last.GetEpoch()
	r.at = last.GetAt()
	r.events = append(r.events, decodeEvents("", group)...)
	r.historyOnly = append(r.historyOnly, historyOnlyRecords(group)...)
	if extra := len(r.events) - r.e.opts.MaxEvents; extra > r.e.opts.MaxEvents/4 {
		r.dropped = r.events[extra-1].ID
		r.events = append([]Published(nil), r.events[extra:]...)
	}
}

// eventBefore returns the last event before an entry. If the entry does not record it, the result is the
// last position that event could have.
func eventBefore(first *record.Entry) EventID {
	if first.GetEventBefore() == 0 {
		return endOfEntry(first.GetIndex() - 1)
	}
	return EventID{Index: first.GetEventBefore(), Ordinal: int(first.GetEventBeforeOrdinal())}
}

// change is a decoded record, or nil for a deletion.
type change struct {
	key    string
	record record.Message
}

func decodeAll(group []*record.Entry) ([]change, error) {
	var changes []change
	for _, entry := range group {
		for _, p := range entry.GetPuts() {
			m, err := decode(p.GetKey(), p.GetValue())
			if err != nil {
				return nil, fmt.Errorf("entry %d: %w", entry.GetIndex(), err)
			}
			changes = append(changes, change{p.GetKey(), m})
		}
		for _, key := range entry.GetDeletes() {
			changes = append(changes, change{key: key})
		}
	}
	return changes, nil
}

func (r *replica) apply(v *View, changes []change) {
	for _, c := range changes {
		r.put(v, c.key, c.record)
	}
}

// put stores a decoded record that nothing else refers to yet.
func (r *replica) put(v *View, key string, m record.Message) {
	switch m := m.(type) {
	case *record.Task:
		r.names.intern(&m.Job, &m.Agent, &m.Host, &m.AgentUrl, &m.SandboxRoot, &m.Group, &m.Reason)
		if m.ArtifactReason != nil {
			r.names.intern(m.ArtifactReason)
		}
		if m.ExecutorVersion != nil {
			r.names.intern(m.ExecutorVersion)
		}
		m.PlacedOn = r.attributes.Intern(m.PlacedOn)
	case *record.Run:
		r.names.intern(&m.Job, &m.Group, &m.RequestedBy)
	}
	v.put(key, m)
}

// decodeEvents returns the events of a group with their ids. It skips events of newer versions that it
// cannot decode.
func decodeEvents(incarnation string, group []*record.Entry) []Published {
	var out []Published
	for _, entry := range group {
		for i, b := range entry.GetEvents() {
			ev := new(record.Event)
			if migrate.Unmarshal(b, ev) == nil {
				out = append(out, Published{EventID{incarnation, entry.GetIndex(), i}, ev})
			}
		}
	}
	return out
}

// unreadableError means that a record cannot be decoded. Continuing without it would lose data.
type unreadableError struct{ err error }

func (e *unreadableError) Error() string { return e.err.Error() }
func (e *unreadableError) Unwrap() error { return e.err }

// unknownRecord is a record of a type that this version does not know. It is kept unchanged.
type unknownRecord struct {
	record.Message
	value []byte
}

func decode(key string, value []byte) (record.Message, error) {
	m, err := migrate.Decode(key, value)
	switch {
	case err != nil:
		return nil, &unreadableError{err}
	case m == nil:
		return unknownRecord{value: append([]byte(nil), value...)}, nil
	}
	return m, nil
}
