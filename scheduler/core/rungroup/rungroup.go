// Package rungroup decides how runs count in their group, and whether a run may be repeated. It is pure: core stores
// the results as runs start and end, and readers use Tally for groups that have no record.
package rungroup

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	succeeded = record.RunState_RUN_STATE_SUCCEEDED
	failed    = record.RunState_RUN_STATE_FAILED
)

// Group is a run group with its unrepaired runs. Its counts may include more of them than it lists.
type Group struct {
	*record.RunGroup
	Unrepaired []*record.UnrepairedRun // by ID
}

// End counts the end of one of a group's unfinished runs. It returns the run as unrepaired, or nil if it has succeeded.
func End(g *record.RunGroup, r *record.Run) *record.UnrepairedRun {
	*counter(g, r.State)++
	g.EndedAt = max(g.EndedAt, r.EndedAt)
	if r.State == succeeded {
		return nil
	}
	return &record.UnrepairedRun{Job: g.Job, Group: g.Name, Id: r.Id, State: r.State, OutputsLost: r.OutputsLost}
}

// Withdraw stops counting a run that has ended in a state, because its rerun counts instead.
func Withdraw(g *record.RunGroup, state record.RunState) {
	if n := counter(g, state); *n > 0 {
		*n--
		g.Total--
	}
}

func counter(g *record.RunGroup, state record.RunState) *uint32 {
	switch state {
	case succeeded:
		return &g.Succeeded
	case failed:
		return &g.Failed
	default:
		return &g.Cancelled
	}
}

// Counting returns those of a group's runs, given by ID, that no rerun has replaced. They are sorted by ID.
func Counting(runs map[string]*record.Run) []*record.Run {
	replaced := map[string]bool{}
	for _, r := range runs {
		replaced[r.RerunOf] = true
	}
	all := make([]*record.Run, 0, len(runs))
	for id, r := range runs {
		if !replaced[id] {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b *record.Run) int { return cmp.Compare(a.Id, b.Id) })
	return all
}

// Tally returns the group that has the given runs, by ID.
func Tally(job, name string, runs map[string]*record.Run) Group {
	g := Group{RunGroup: &record.RunGroup{Job: job, Name: name}}
	for _, r := range runs {
		if r.CreatedAt != 0 { // otherwise it is only accepted
			g.CreatedAt = min(cmp.Or(g.CreatedAt, r.CreatedAt), r.CreatedAt)
		}
	}
	for _, r := range Counting(runs) {
		g.Total++
		if !r.State.Terminal() {
			continue
		}
		if u := End(g.RunGroup, r); u != nil {
			g.Unrepaired = append(g.Unrepaired, u)
		}
	}
	return g
}
