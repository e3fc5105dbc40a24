package record

import (
	"slices"
	"strings"
)

// IsRestart reports whether a deploy only replaces the tasks of the spec before it. d may be nil.
func (d *Deploy) IsRestart() bool {
	return d.GetKind() == DeployKind_DEPLOY_KIND_BOUNCE || d.GetKind() == DeployKind_DEPLOY_KIND_SECRET
}

// WasEndedByPerson reports whether somebody has cancelled or reversed a deploy. d may be nil.
func (d *Deploy) WasEndedByPerson() bool { return d.GetEndedBy() != "" || namesPerson(d.GetReason()) }

// namesPerson recognizes the reasons that are the only record of a person's action in releases without ended_by.
func namesPerson(reason string) bool {
	return strings.HasPrefix(reason, "cancelled by ") || strings.HasPrefix(reason, "rolled back by ")
}

// WasEndedByPerson reports whether somebody has cancelled a group, or ended its deploy in progress.
func (g *Group) WasEndedByPerson() bool {
	return g.EndedBy != "" || namesPerson(g.Reason) ||
		slices.ContainsFunc(g.Members, func(m *GroupMember) bool { return namesPerson(m.Reason) })
}

// OutcomeFor returns what a group has done to one of its jobs so far.
func (g *Group) OutcomeFor(job string) *GroupOutcome {
	out := &GroupOutcome{State: int32(g.State), EndedByPerson: g.WasEndedByPerson(), CreatedAt: g.CreatedAt}
	if m := g.Member(job); m.GetBasedOn() != 0 {
		out.LeftMissing = m.Created && m.SupersededBy == "" && (m.Deploy == 0 || m.Removed)
	} else { // releases without intents removed each job that had nothing to return to
		out.LeftMissing = m.GetBack() == 0
	}
	return out
}

// FindJob returns the index of a job's record, or its insertion point, and whether it exists. r may be nil.
func (r *Repository) FindJob(job string) (int, bool) {
	return slices.BinarySearchFunc(r.GetJobs(), job, func(j *RepositoryJob, name string) int {
		return strings.Compare(j.Job, name)
	})
}
