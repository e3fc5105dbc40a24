package core

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const restoredReason = "stopped by a restore, since its teardowns may have run after the backup: rerun it"

// HasUnfinishedTeardown reports whether a run is an active run of a workflow, and has a teardown that has not ended.
// d is its deploy, and may be nil.
func HasUnfinishedTeardown(w *record.Run, d *record.Deploy) bool {
	if w.State != runActive || w.Progress == nil {
		return false
	}
	spec, err := api.ParseSpec(d.GetSpec())
	if err != nil {
		return false // the leader quarantines the job
	}
	hasEnded := map[int]bool{} // by the position of the task's name
	for _, o := range w.Progress.Tasks {
		hasEnded[int(o.Task)] = flow.State(o.State).Ended()
	}
	for rank, name := range slices.Sorted(maps.Keys(spec.Tasks)) {
		if spec.Tasks[name].IsTeardown() && !hasEnded[rank] {
			return true
		}
	}
	return false
}

// cancelWorkflows cancels the runs with unfinished teardowns. The lost incarnation may have run those, and then the
// results of the runs' tasks are gone. The first leader stops the tasks, and runs the teardowns.
func (b *restoreWriter) cancelWorkflows(runs map[string]*record.Run, deploys map[string]*record.Deploy) {
	for _, key := range slices.Sorted(maps.Keys(runs)) {
		if w := runs[key]; !w.Cancel && HasUnfinishedTeardown(w, deploys[record.DeployKey(w.Job, w.Deploy)]) {
			next := proto.CloneOf(w)
			next.Cancel, next.Restored, next.Reason = true, true, restoredReason
			b.put(key, next)
		}
	}
}
