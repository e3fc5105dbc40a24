package migrate

import (
	"cmp"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/rungroup"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// recordRunGroups gives each run group a record, from its runs in the state and the failures in its job's results.
func (s *snapshot) recordRunGroups(j *job) {
	members := j.runsByGroup()
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if s.ofRunGroups[record.RunGroupKey(j.rec.Key, name)] {
			continue
		}
		g := rungroup.Tally(j.rec.Key, name, members[name])
		set := j.rec.Results.FailuresOf(name)
		unnamed := set.Count() - g.Unsuccessful() - unfinishedReruns(members[name])
		if set.GetOverflow() > 0 && unnamed > 0 {
			g.Failed += uint32(unnamed)
			g.Total += uint32(unnamed)
			g.EndedAt = max(g.EndedAt, set.FailedAt)
		}
		g.Partial = true
		g.CreatedAt = cmp.Or(g.CreatedAt, set.GetCreatedAt(), s.now)
		if g.Total == 0 {
			continue
		}
		for _, u := range g.Unrepaired {
			if key := record.UnrepairedKey(u.Job, u.Group, u.Id); !s.ofRunGroups[key] {
				s.store(Write{key, u})
			}
		}
		s.store(Write{record.RunGroupKey(g.Job, g.Name), g.RunGroup})
	}
}

// runsByGroup returns the known runs of a job's groups, by group and ID. Of an expired failure, little is known.
func (j *job) runsByGroup() map[string]map[string]*record.Run {
	members := map[string]map[string]*record.Run{}
	runsOf := func(group string) map[string]*record.Run {
		if members[group] == nil {
			members[group] = map[string]*record.Run{}
		}
		return members[group]
	}
	for _, set := range j.rec.Results.GetFailures() {
		runs := runsOf(set.Group)
		for _, f := range set.Runs {
			runs[f.Id] = &record.Run{Id: f.Id, State: record.RunState_RUN_STATE_FAILED, CreatedAt: set.CreatedAt,
				EndedAt: f.EndedAt}
			if id := f.CancelledRerun; id != "" {
				runs[id] = &record.Run{Id: id, State: record.RunState_RUN_STATE_CANCELLED, RerunOf: f.Id}
			}
		}
	}
	all := slices.Clone(j.runs)
	for _, accepted := range j.accepted {
		all = append(all, accepted.Runs...)
	}
	for _, r := range all {
		runsOf(r.Group)[r.Id] = r
	}
	delete(members, "")
	return members
}

func unfinishedReruns(runs map[string]*record.Run) (n int) {
	for _, r := range runs {
		if r.RerunOf != "" && !r.State.Terminal() {
			n++
		}
	}
	return n
}
