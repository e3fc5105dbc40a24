package engine

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/continuity"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// History stores finished records and events after they leave the journal.
type History interface {
	// Record receives every durable change in order, including those of other leaders. It does not block.
	Record(Durable)
	// Through returns the journal index up to which everything is stored permanently. If shared is true,
	// all schedulers use one history, and the index holds for all of them.
	Through() (index uint64, shared bool)
	// Last returns the newest entry known to be stored, of any incarnation, or the zero value. It does not block.
	Last() api.SeenEntry
	// Behind reports whether the history works, but has so much to write that large work should wait for it.
	Behind() bool
}

// Durable holds a journal group's changes for the history: finished records and events.
type Durable struct {
	// Reloaded reports that the journal was reread: the contents are everything it holds up to Index, not only the
	// changes since the last call.
	Reloaded bool
	// Before, with Reloaded, is the last event before Events. The history can no longer get any missing event up to
	// Before.
	Before EventID
	// Recorded, with Reloaded, is the index up to which this scheduler's history has reported to be complete.
	Recorded uint64
	// Incarnation of the events.
	Incarnation string
	// Index of the group's last entry.
	Index uint64
	// Leaderships says who wrote the entries up to Index; it may be nil.
	Leaderships *record.Leaderships
	// Finished holds tasks, runs and deploys that have ended, in their latest versions. A record that
	// changes after its end is repeated.
	Finished []record.Message
	// Shared has the parameters that finished runs refer to, by key.
	Shared map[string]*record.SharedParameters
	// Events, in order.
	Events []Published
}

// Journal returns the journal as of the group.
func (d *Durable) Journal() continuity.Journal {
	return continuity.Journal{Incarnation: d.Incarnation, Index: d.Index, Leaderships: d.Leaderships}
}

// isFinished reports whether a record's task, run or deploy has ended.
func isFinished(m record.Message) bool {
	switch m := m.(type) {
	case *record.Task:
		return m.State.Terminal()
	case *record.Run:
		return m.State.Terminal()
	case *record.Deploy:
		return m.State.Terminal()
	}
	return false
}

// finishedIn returns the records that ended in changes, plus the records that the group's entries carry only for the
// history.
func finishedIn(changes []change, group []*record.Entry) []record.Message {
	var out []record.Message
	for _, c := range changes {
		if isFinished(c.record) {
			out = append(out, c.record)
		}
	}
	return append(out, historyOnlyRecords(group)...)
}

// historyOnlyRecords returns the records that entries carry only for the history. It skips records of newer versions
// that it cannot decode.
func historyOnlyRecords(group []*record.Entry) []record.Message {
	var out []record.Message
	for _, entry := range group {
		for _, p := range entry.GetFinished() {
			if m, err := migrate.Decode(p.GetKey(), p.GetValue()); err == nil && m != nil {
				out = append(out, m)
			}
		}
	}
	return out
}

// recordDurable passes durable changes to OnDurable and the history. v includes them.
func (e *Engine) recordDurable(d Durable, v *View) {
	if e.opts.OnDurable != nil {
		e.opts.OnDurable(d)
	}
	if e.opts.History != nil {
		e.opts.History.Record(e.forHistory(d, v))
	}
}

// forHistory fills in the fields that only a history needs.
func (e *Engine) forHistory(d Durable, v *View) Durable {
	d.Leaderships = v.journal().Leaderships
	if d.Reloaded && e.opts.History != nil {
		address := e.opts.Elected.Address
		if _, shared := e.opts.History.Through(); shared {
			address = SharedHistory
		}
		for r := range v.Recorders {
			if r.Address == address || !e.Standby() { // a lone scheduler may have had another address
				d.Recorded = max(d.Recorded, r.Through)
			}
		}
	}
	return withShared(d, v)
}

// Recorders yields the histories that the journal keeps finished records for.
func (v *View) Recorders(yield func(*record.Recorder) bool) {
	ascendKind(v.records, record.PrefixRecorder, yield)
}

// withShared fills in d.Shared. The entry that deletes a run carries its parameters among the finished records, and the
// view has the parameters of all other runs.
func withShared(d Durable, v *View) Durable {
	add := func(shared *record.SharedParameters) {
		if d.Shared == nil {
			d.Shared = map[string]*record.SharedParameters{}
		}
		d.Shared[record.ParametersKey(shared.Job, shared.Id)] = shared
	}
	d.Finished = slices.DeleteFunc(d.Finished, func(m record.Message) bool {
		switch m := m.(type) {
		case *record.SharedParameters:
			add(m)
			return true
		case *record.Run:
			if shared := v.Shared(m); shared != nil {
				add(shared)
			}
		}
		return false
	})
	return d
}

// finished returns all records of a view that have ended.
func (v *View) finished() []record.Message {
	var out []record.Message
	for _, m := range v.scan("") {
		if isFinished(m) {
			out = append(out, m)
		}
	}
	return out
}

// Held returns everything this scheduler still holds for the history, for a history that failed to store
// earlier changes. It may repeat changes that Record received before or receives meanwhile. Its
// Incarnation is "" while the journal is not loaded or is empty.
func (e *Engine) Held() Durable {
	events, before, through := e.events.all()
	d := Durable{Reloaded: true, Before: before, Incarnation: before.Incarnation, Index: through}
	d.Events = events.after(EventID{}, events.length)
	if d.Incarnation != "" {
		v := e.View()
		d.Finished = v.finished()
		d = e.forHistory(d, v)
		d.Index = min(d.Index, v.Index) // while the journal is reloaded, the events come first
	}
	return d
}
