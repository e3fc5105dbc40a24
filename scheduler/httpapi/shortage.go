package httpapi

import (
	"cmp"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// shortage describes the instances of a service that have tasks, but none that serves.
type shortage struct {
	// first and last are the earliest and the latest time since which one of them has not served, in Unix ms. An
	// instance that has never served, as after a scale, does not move last. Both are 0 if all serve.
	first, last int64
	task        *record.Task // of the instance that has not served for longest
	hasServed   bool         // one of them has been ready before
}

func shortageOf(v *engine.View, r *record.Job) (out shortage) {
	serving, oldest := map[uint32]bool{}, map[uint32]*record.Task{}
	wasReady := map[uint32]bool{}
	v.JobTasks(r.Key, "", func(t *record.Task) bool {
		wasReady[t.Instance] = wasReady[t.Instance] || t.ReadyAt != 0
		switch other := oldest[t.Instance]; {
		case engine.IsServing(r, t):
			serving[t.Instance] = true
		case t.State.Terminal(), t.StopAt != 0:
			out.hasServed = out.hasServed || t.ReadyAt != 0 && t.StopAt == 0
		case other == nil || t.UnreadySince() < other.UnreadySince():
			oldest[t.Instance] = t
		}
		return true
	})
	for instance, t := range oldest {
		if serving[instance] {
			continue
		}
		since := t.UnreadySince()
		if out.task == nil || since < out.first || since == out.first && instance < out.task.Instance {
			out.first, out.task = since, t
		}
		if wasReady[instance] {
			out.last = max(out.last, since)
		}
		out.hasServed = out.hasServed || t.ReadyAt != 0
	}
	out.last = cmp.Or(out.last, out.first)
	return out
}
