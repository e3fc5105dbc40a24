package flow

import (
	"cmp"
	"fmt"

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
			if d.Failed++; r.Part.Item > 0 && d.Failed <= maxFailedItems {
				d.FailedItems = append(d.FailedItems, &record.FailedItem{Number: r.Part.Item, Name: r.Part.ItemName, Run: r.Id})
			}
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

// ReasonOf returns why a settled task has failed, "" if it has not. A run keeps a limited amount of reasons.
func ReasonOf(s *record.Settled) string {
	switch {
	case s.GetReason() != "" || s.GetState() != record.RunState_RUN_STATE_FAILED:
		return s.GetReason()
	case s.Run != "":
		return "a mark does not retry other tasks, but a rerun does"
	}
	return "the reason is not kept, since too many tasks of this run have failed: see those that failed first"
}

// NewMark returns the record of a task that a user marks as succeeded, with the values that it would have written.
func NewMark(n *Node, values Values, actor string) (*record.Settled, error) {
	mark := &record.Settled{Task: n.Name, State: record.RunState_RUN_STATE_SUCCEEDED, Values: values.Text(), By: actor}
	o := &Output{node: n}
	o.addSkips(values[skipValue])
	if err := o.Check(0); err != nil {
		return nil, fmt.Errorf("%s cannot be marked: %w", n.Name, err)
	}
	return mark, nil
}

// CarriedFailure returns the first task that stays failed in a waiting run which a mark has started, or nil.
func CarriedFailure(w *record.Run) *record.Settled {
	for _, s := range w.Settled {
		if w.State == record.RunState_RUN_STATE_WAITING && s.State == record.RunState_RUN_STATE_FAILED {
			return s
		}
	}
	return nil
}
