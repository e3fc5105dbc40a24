package flow

import (
	"cmp"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxFailedItems is how many failed items the outcome of a task names.
const maxFailedItems = 3

// Summarize adds the counts and times of a task's runs to its detail. The runs are in the order of their items.
func Summarize(d *record.OutcomeDetail, runs []*record.Run) {
	d.Succeeded = d.Kept
	var main *record.Run
	for _, r := range runs {
		d.QueuedAt, d.StartedAt = earliest(d.QueuedAt, r.CreatedAt), earliest(d.StartedAt, r.StartedAt)
		d.EndedAt = max(d.EndedAt, r.EndedAt)
		if d.Failed == 0 {
			main = r
		}
		switch StateOf(r.State) {
		case Succeeded:
			d.Succeeded++
		case Failed:
			d.Failed++
			if r.Parent.Item > 0 && d.Failed <= maxFailedItems {
				d.FailedItems = append(d.FailedItems,
					&record.FailedItem{Number: r.Parent.Item, Name: r.Parent.ItemName, Run: r.Id})
			}
		case Waiting, Running, Skipped, UpstreamFailed, Cancelled:
		}
	}
	d.Run, d.Reason = main.GetId(), cmp.Or(d.Reason, main.GetReason())
}

// earliest returns the earlier of two times, where 0 is none.
func earliest(a, b int64) int64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// ReasonOf returns the failure reason of a resolved task, "" if it did not fail. A run has limited space for reasons.
func ReasonOf(s *record.ResolvedTask) string {
	switch {
	case s.GetReason() != "" || s.GetState() != record.RunState_RUN_STATE_FAILED:
		return s.GetReason()
	case s.Run != "":
		return "a mark or the retry of a teardown does not retry other tasks, but a rerun does"
	}
	return "the reason is not kept, since too many tasks of this run have failed: see those that failed first"
}
