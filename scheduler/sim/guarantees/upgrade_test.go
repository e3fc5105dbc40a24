package guarantees

import (
	"cmp"
	"maps"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// endedTasksKept is how many ended tasks of an instance the journal keeps.
const endedTasksKept = 10

// canUpgrade reports whether the journal still has the ended tasks, from which a leader derives its instances. No
// release that lacks their records presumes a task lost.
func canUpgrade(w *world) bool { return w.since(epoch) < month && len(w.presumedLost) == 0 }

// upgrade is a failover from a release that did not record instances.
func upgrade(w *world) {
	for key, rec := range w.journal {
		switch rec := rec.(type) {
		case *record.Instance:
			delete(w.journal, key)
		case *record.Cluster:
			rec = proto.CloneOf(rec)
			rec.RecordVersion = 0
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
	cluster := w.journal[record.KeyCluster].(*record.Cluster)
	for _, change := range must(migrate.State(cluster, maps.All(w.journal), w.now.UnixMilli())) {
		for _, write := range change {
			w.journal[write.Key] = write.Record // none is a deletion, since there are no leftovers
		}
	}
	w.forgetInstances()
	w.elect()
}

// forgetInstances leaves the checks with what such a release knew of an instance: the tasks that the journal keeps.
func (w *world) forgetInstances() {
	var served [maxInstances]version
	for _, rec := range w.journal {
		if t, ok := rec.(*record.Task); ok && t.Job == serviceKey && t.ReadyAt != 0 {
			served[t.Instance] = max(served[t.Instance], w.deploys[t.Deploy-1].version)
		}
	}
	for i := range w.wanted {
		in := &w.instances[i]
		in.readyOn = cmp.Or(in.readyOn, served[i])
		if w.latest().isStoppedRollback() { // its tasks do not show that it was scaled away in between
			in.lastServed = cmp.Or(in.lastServed, served[i])
		}
		hasDroppedTasks := in.lastEnded != nil && in.lastEnded.Attempt > endedTasksKept
		in.wasMoved = in.wasMoved || hasDroppedTasks
	}
}
