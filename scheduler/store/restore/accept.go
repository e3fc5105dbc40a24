package restore

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// Acceptance describes a journal that has lost its newest entries, and that an admin accepts as it is.
type Acceptance struct {
	Journal *contents.State
	Memory  *contents.State // the newest state that the scheduler has; it may be the journal's
	Seen    []api.SeenEntry // by all schedulers
	MadeAt  int64           // of the journal's last entry, in Unix ms
	At      int64
	By      string
	Audit   *record.Audit
}

// Accept returns the changes that restore a journal onto itself, as one entry without a position. Like any restore, it
// keeps some facts of the state that it replaces, which is the memory.
func Accept(a Acceptance) (entry *record.Entry, result api.AcceptedJournal, err error) {
	incarnation, taken := "", Incarnations(a.Journal, nil)
	for incarnation == "" || taken[incarnation] {
		incarnation = NewIncarnation()
	}
	inc := core.Restoration{Incarnation: incarnation, At: a.At, By: a.By, Index: a.Journal.Index, MadeAt: a.MadeAt}
	kept, err := keep(a.Journal, a.Memory, inc, witnesses{seen: a.Seen})
	if err != nil {
		return nil, result, err
	}
	next, events, err := Begin(kept.state, kept.Restoration)
	if err != nil {
		return nil, result, err
	}
	for _, e := range events {
		if e.Type == "scheduler.restored" {
			e.Message = fmt.Sprintf("by accepting an older journal, entry %d of incarnation %s",
				a.Journal.Index, a.Journal.Cluster().GetIncarnation())
		}
	}
	audit := &record.Event{Type: "audit.write", At: a.At, Object: incarnation, Actor: a.By, Audit: a.Audit}
	events = append(events, audit)
	entry = difference(a.Journal, next)
	for _, e := range events {
		encoded, err := proto.Marshal(e)
		if err != nil {
			return nil, result, err
		}
		entry.Events = append(entry.Events, encoded)
	}
	r := restorer{Options: Options{State: a.Journal}, plan: new(Plan), isLive: true}
	r.warnOfLosses(kept)
	return entry, api.AcceptedJournal{
		Incarnation: incarnation, Index: a.Journal.Index, Kept: kept.notes, Warnings: r.plan.Warnings,
	}, nil
}

// difference returns the entry that turns one state into another.
func difference(from, to *contents.State) *record.Entry {
	entry := new(record.Entry)
	removed := from.Clone()
	for key, value := range to.Records("") {
		removed.Delete(key)
		if old := from.Get(key); old == nil || !bytes.Equal(old, value) {
			entry.Puts = append(entry.Puts, &record.Put{Key: key, Value: value})
		}
	}
	for key := range removed.Records("") {
		entry.Deletes = append(entry.Deletes, key)
	}
	return entry
}
