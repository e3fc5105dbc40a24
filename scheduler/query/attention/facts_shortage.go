package attention

import (
	"cmp"

	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// shortage describes the instances that a service should have, and that do not serve.
type shortage struct {
	// first and last are the earliest and the latest time since which one of them has not served, in Unix ms. An
	// instance that has never served, as after a scale, does not move last. Both are 0 if all serve.
	first, last int64
	instance    uint32       // the one that has not served for longest
	task        *record.Task // a live task of that instance, or nil
	hasServed   bool         // one of them has been ready before
	// missing has the tasks of the first ones.
	missing []diagnose.Instance
}

// instanceTasks summarizes the tasks of one instance.
type instanceTasks struct {
	serves, wasReady bool
	waiting          *record.Task // the one that has waited longest to serve
	stopping         *record.Task
	ended            *record.Task // the one that ended last
	unreadyAt        int64        // when the last of them stopped serving
}

// unreadySince returns since when an instance of a job has not served.
func (in instanceTasks) unreadySince(r *record.Job) int64 {
	switch {
	case in.waiting != nil:
		return in.waiting.UnreadySince()
	case in.stopping != nil:
		return max(in.unreadyAt, in.stopping.UnreadySince())
	}
	return max(in.unreadyAt, r.CreatedAt, r.UpdatedAt) // a scale or resume may have just added it
}

// evidence returns the tasks that may show why the instance does not serve.
func (in instanceTasks) evidence() diagnose.Instance {
	i := diagnose.Instance{Live: cmp.Or(in.waiting, in.stopping)}
	if i.Live == nil || i.Live.Deploy == in.ended.GetDeploy() { // another version's failure explains nothing
		i.Ended = in.ended
	}
	return i
}

func shortageOf(v *engine.View, r *record.Job) (out shortage) {
	instances := make(map[uint32]instanceTasks, r.Instances)
	v.JobTasks(r.Key, "", func(t *record.Task) bool {
		in := instances[t.Instance]
		in.wasReady = in.wasReady || t.ReadyAt != 0
		in.unreadyAt = max(in.unreadyAt, t.UnreadyAt)
		switch {
		case engine.IsServing(r, t):
			in.serves = true
		case t.State.Terminal():
			hasCrashed := t.ReadyAt != 0 && t.StopAt == 0
			out.hasServed = out.hasServed || hasCrashed
			if t.EndedAt >= in.ended.GetEndedAt() {
				in.ended = t
			}
		case t.StopAt != 0:
			in.stopping = t
		case in.waiting == nil || t.UnreadySince() < in.waiting.UnreadySince():
			in.waiting = t
		}
		instances[t.Instance] = in
		return true
	})
	for position := range int(r.Instances) {
		number := r.InstanceAt(position)
		in := instances[number]
		if in.serves {
			continue
		}
		if len(out.missing) < diagnose.MaxEvidence {
			out.missing = append(out.missing, in.evidence())
		}
		since := in.unreadySince(r)
		if out.first == 0 || since < out.first {
			out.first, out.instance = since, number
			out.task = cmp.Or(in.waiting, in.stopping)
		}
		if in.wasReady {
			out.last = max(out.last, since)
		}
		out.hasServed = out.hasServed || in.waiting.GetReadyAt() != 0
	}
	out.last = cmp.Or(out.last, out.first)
	return out
}
