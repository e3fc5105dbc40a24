package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxFinishedGroups is how many finished groups are kept.
const maxFinishedGroups = 100

func (g *deployGroups) load(rec *record.Group) {
	if g.byID == nil {
		g.byID = map[string]*deployGroup{}
	}
	group := &deployGroup{entry: entryOf(rec)}
	g.byID[rec.Id] = group
	if rec.State.Terminal() {
		g.ended = append(g.ended, group)
		slices.SortFunc(g.ended, func(a, b *deployGroup) int {
			return cmp.Or(cmp.Compare(a.rec.EndedAt, b.rec.EndedAt), cmp.Compare(a.rec.Id, b.rec.Id))
		})
		return
	}
	group.jobs = make([]*admit.Job, len(rec.Members))
	for i, m := range rec.Members {
		if !m.Began {
			group.jobs[i], _ = group.job(i) // parsed here and not in a step; beginMember reports an error
		}
	}
	g.active = append(g.active, group)
	slices.SortFunc(g.active, func(a, b *deployGroup) int { return cmp.Compare(a.rec.Id, b.rec.Id) })
	g.dirty = slices.Clone(g.active)
}

// records yields the groups that are kept.
func (g *deployGroups) records(yield func(*record.Group) bool) {
	for _, group := range slices.Concat(g.ended, g.active) {
		if !yield(group.rec) {
			return
		}
	}
}

// activeWith returns the unfinished groups that have a job as a member.
func (g *deployGroups) activeWith(job string) (all []*deployGroup) {
	for _, group := range g.active {
		if group.rec.Member(job) != nil {
			all = append(all, group)
		}
	}
	return all
}

// touchGroupsOf marks the groups of a job to be advanced.
func (s *state) touchGroupsOf(job string) {
	s.deployGroups.dirty = append(s.deployGroups.dirty, s.deployGroups.activeWith(job)...)
}

// groupDeploying returns the unfinished group that has begun or inherited a deploy, and still owns its job, or nil.
func (s *state) groupDeploying(d *deploy) *deployGroup {
	for _, g := range s.deployGroups.activeWith(d.rec.Job) {
		if m := g.rec.Member(d.rec.Job); m.Began && m.Deploy == d.rec.Number && m.SupersededBy == "" {
			return g
		}
	}
	return nil
}

// isInActiveGroup reports whether a group has deployed a job, and may still undo that.
func (s *state) isInActiveGroup(j *job) bool {
	return slices.ContainsFunc(s.deployGroups.activeWith(j.rec.Key), func(g *deployGroup) bool {
		m := g.rec.Member(j.rec.Key)
		return m.Deploy != 0 && m.SupersededBy == ""
	})
}

// undoableMember returns the member whose change an unfinished group would undo in its rollback, or nil.
func (s *state) undoableMember(job string) *record.GroupMember {
	for _, g := range s.deployGroups.activeWith(job) {
		if m := g.rec.Member(job); m.Changed && m.SupersededBy == "" {
			return m
		}
	}
	return nil
}

// groupFallback returns the deploy that the rollback of an unfinished group would return a job to, or nil.
func (s *state) groupFallback(j *job) *deploy {
	owner := cmp.Or(j.workflow, j)
	m := s.undoableMember(owner.rec.Key)
	if m == nil {
		return nil
	}
	back := owner.deploy(m.Back)
	if back == nil || owner == j {
		return back
	}
	return j.deploy(back.rec.TaskDeploys[j.taskName()])
}

// pendingMember returns the member with which a group has yet to change a job, or nil.
func (s *state) pendingMember(job string) *record.GroupMember {
	for _, g := range s.groupsChanging(job) {
		if m := g.rec.Member(job); g.rec.State == deployInProgress && !m.Began {
			return m
		}
	}
	return nil
}

// groupsChanging returns the groups that a submission for a job would supersede.
func (s *state) groupsChanging(job string) []*deployGroup {
	return slices.DeleteFunc(s.deployGroups.activeWith(job), func(g *deployGroup) bool {
		m := g.rec.Member(job)
		return m.Unchanged || m.SupersededBy != ""
	})
}

// groupWarnings names the groups that a submission for a job supersedes.
func (s *state) groupWarnings(job string) (warnings []string) {
	for _, g := range s.groupsChanging(job) {
		warnings = append(warnings, supersedesWarning(g))
	}
	return warnings
}
