package httpapi

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// summaryScope selects what a summary covers: all that its caller may see, or only one team's part of that.
type summaryScope struct {
	*handlerDeps
	view   *engine.View
	caller *caller
	team   string // "" for all teams
}

func (s summaryScope) hasJob(job string) bool {
	return (s.team == "" || api.JobKey(job).Team() == s.team) && s.caller.sees(job)
}

func (s summaryScope) hasGroup(id string) bool {
	isInScope := func(m *record.GroupMember) bool { return s.hasJob(m.Job) }
	return slices.ContainsFunc(s.view.Group(id).GetMembers(), isInScope)
}

// hasRepository reports whether a repository may deploy the team's jobs.
func (s summaryScope) hasRepository(name string) bool {
	if s.Repositories == nil {
		return false
	}
	r, ok := s.Repositories.Get(s.view, name, s.caller.asReader())
	return ok && (slices.Contains(r.Teams, s.team) || slices.Contains(r.Teams, access.AllTeams))
}

// lacksProblem reports whether a problem that is not a job's is outside the scope. Agents belong to no team.
func (s summaryScope) lacksProblem(a api.Attention) bool {
	switch {
	case a.Reason.IsForAdmins() && !s.caller.mayAdminister(access.AllTeams, nil):
		return true
	case s.team == "":
		return false
	case a.DeployGroup != "":
		return !s.hasGroup(a.DeployGroup)
	case a.Repository != "":
		return !s.hasRepository(a.Repository)
	}
	return true
}

func (s summaryScope) lacksQuarantine(q api.Quarantine) bool {
	switch {
	case s.team == "":
		return false
	case q.Kind == api.QuarantineGroup:
		return !s.hasGroup(q.Name)
	case q.Kind == api.QuarantineRepository:
		return !s.hasRepository(q.Name)
	}
	return !s.hasJob(q.Name)
}
