package attention

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/service"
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

	// disconnected counts those that were ready when their agents lost contact. They are not in the fields above.
	disconnected   int
	disconnectedAt int64 // of the first, in Unix ms
}

func shortageOf(d *service.Description, absent service.AbsentAgents) (out shortage) {
	for _, in := range d.Instances() {
		switch {
		case in.Route.CountsAsReady():
		case in.Blocker() == service.AgentAbsent:
			since := absent[in.Task.Agent].Since
			out.disconnected++
			out.disconnectedAt = min(cmp.Or(out.disconnectedAt, since), since)
		default:
			out.add(in, outageStart(in, in.UnreadySince(d.Job)))
		}
		out.hasServed = out.hasServed || slices.ContainsFunc(in.Tasks, hasCrashedAfterServing)
	}
	out.last = cmp.Or(out.last, out.first)
	return out
}

// outageStart returns when an instance stopped serving. If Mesos only declared it unreachable at unreadyAt, that was
// when its agent lost contact.
func outageStart(in service.Instance, unreadyAt int64) int64 {
	for _, t := range in.Tasks {
		if t.UnreadyAt == unreadyAt && t.Waits.GetAbsentAt() != 0 {
			return t.Waits.AbsentAt
		}
	}
	return unreadyAt
}

func hasCrashedAfterServing(t *record.Task) bool {
	return t.State.Terminal() && t.ReadyAt != 0 && t.StopAt == 0
}

// add adds an instance that has not served since a time.
func (s *shortage) add(in service.Instance, since int64) {
	if len(s.missing) < diagnose.MaxEvidence {
		s.missing = append(s.missing, evidenceOf(in, in.Task))
	}
	if s.first == 0 || since < s.first {
		s.first, s.instance, s.task = since, in.Number, in.Task
	}
	if slices.ContainsFunc(in.Tasks, func(t *record.Task) bool { return t.ReadyAt != 0 }) {
		s.last = max(s.last, since)
	}
	s.hasServed = s.hasServed || in.Task.GetReadyAt() != 0 && in.Task.StopAt == 0
}

// evidenceOf returns the tasks that may show why a live task of an instance, which may be nil, does not serve.
func evidenceOf(in service.Instance, live *record.Task) diagnose.Instance {
	ended := in.LastEnded(func(*record.Task) bool { return true })
	if live != nil && live.Deploy != ended.GetDeploy() { // another version's failure explains nothing
		ended = nil
	}
	return diagnose.Instance{Live: live, Ended: ended}
}
