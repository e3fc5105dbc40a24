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

// namesPerson recognizes the reason of a person's action. EndedBy may be unset then, as in the finished deploys that a
// cancelled group reverses, and in a group that was cancelled in quarantine.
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
	m := g.Member(job)
	return &GroupOutcome{State: int32(g.State), EndedByPerson: g.WasEndedByPerson(), CreatedAt: g.CreatedAt,
		LeftMissing: m.GetCreated() && m.SupersededBy == "" && (m.Deploy == 0 || m.Removed)}
}

// FindJob returns the index of a job's record, or its insertion point, and whether it exists. r may be nil.
func (r *Repository) FindJob(job string) (int, bool) {
	return slices.BinarySearchFunc(r.GetJobs(), job, func(j *RepositoryJob, name string) int {
		return strings.Compare(j.Job, name)
	})
}
