// Package rungrid reads the columns of a workflow's grid: one for each date, with the run that counts. It leaves
// drawing them to the command line and the web interface.
package rungrid

import (
	"cmp"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// Column is a date, or a run without a date together with its reruns.
type Column struct {
	Run  api.Run // the one that counts
	Runs int     // how many there are
	// NeedsAttention is set if one of them does, even while another repairs it.
	NeedsAttention bool
	// IsOlder is set if the column is shown only because it needs attention. Dates after it may be left out.
	IsOlder bool
}

// DueAt returns the start of a column's interval, or else the time of its run.
func (c Column) DueAt() time.Time {
	if c.Run.Interval != nil {
		return c.Run.Interval.Start
	}
	return c.Run.CreatedAt
}

// Columns returns the latest n columns, oldest first, preceded by all older ones that need attention. needsAttention
// has the IDs of such runs. A run may occur in runs more than once.
func Columns(runs []api.Run, n int, needsAttention map[string]bool) []Column {
	byID := map[string]api.Run{}
	for _, r := range slices.Backward(runs) { // the first occurrence wins
		byID[r.ID] = r
	}
	bySubject := map[subject]Column{}
	for _, r := range byID {
		key := subjectOf(r, byID)
		c := bySubject[key]
		if c.Runs == 0 || compareWeight(r, c.Run, needsAttention) > 0 {
			c.Run = r
		}
		c.Runs++
		c.NeedsAttention = c.NeedsAttention || needsAttention[r.ID]
		bySubject[key] = c
	}
	var all []Column
	for _, c := range bySubject {
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b Column) int {
		return cmp.Or(a.DueAt().Compare(b.DueAt()), cmp.Compare(a.Run.ID, b.Run.ID))
	})
	for i := range max(0, len(all)-n) {
		all[i].IsOlder = true
	}
	return slices.DeleteFunc(all, func(c Column) bool { return c.IsOlder && !c.NeedsAttention })
}

// subject is what the runs of a column have in common: the start of their interval, or else the first run's ID.
type subject struct {
	start int64
	first string
}

func subjectOf(r api.Run, byID map[string]api.Run) subject {
	if r.Interval != nil {
		return subject{start: r.Interval.Start.Unix()}
	}
	first := r.ID
	for left := len(byID); left > 0 && byID[first].RerunOf != ""; left-- {
		first = byID[first].RerunOf
	}
	return subject{first: first}
}

// The weights of the runs of one column. Among equal ones, the newest counts.
const (
	withoutResult = iota // a cancelled or skipped run leaves the result of an earlier one in place
	withResult
	unresolved // a later run, perhaps with other parameters, has not repaired it
	unfinished
)

func compareWeight(a, b api.Run, needsAttention map[string]bool) int {
	weight := func(r api.Run) int {
		switch {
		case r.EndedAt == nil:
			return unfinished
		case needsAttention[r.ID]:
			return unresolved
		case r.State == "cancelled" || r.State == "skipped":
			return withoutResult
		}
		return withResult
	}
	return cmp.Or(cmp.Compare(weight(a), weight(b)), a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.ID, b.ID))
}

// Between returns the time between the intervals of two adjacent columns, or false if there is none.
func Between(earlier, later Column) (api.RunInterval, bool) {
	a, b := earlier.Run.Interval, later.Run.Interval
	if a == nil || b == nil || !a.End.Before(b.Start) {
		return api.RunInterval{}, false
	}
	return api.RunInterval{Start: a.End, End: b.Start, Zone: b.Zone}, true
}
