package guarantees

import (
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// canUpgrade reports whether the journal still has the ended tasks, from which a leader derives its instances.
func canUpgrade(w *world) bool { return w.since(epoch) < month }

// upgrade is a failover from a release that did not record instances.
func upgrade(w *world) {
	for key, rec := range w.journal {
		switch rec := rec.(type) {
		case *record.Instance:
			delete(w.journal, key)
		case *record.Leader:
			rec = proto.CloneOf(rec)
			rec.RecordsInstances = false
			w.journal[key] = rec
		case *record.Job:
			rec = proto.CloneOf(rec)
			rec.SettledThrough = 0
			w.journal[key] = rec
		case *record.Task:
			rec = proto.CloneOf(rec)
			rec.Overlapped = false
			w.journal[key] = rec
		}
	}
	w.elect()
}
