package ui

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
)

const deployGroupRoute = "/ui/deploy-groups/{group}"

func deployGroupPath(id string) string { return pathOf("ui/deploy-groups", id) }

// deployGroupPage shows a deploy group and its members.
type deployGroupPage struct {
	*api.DeployGroup
	Path    string
	Problem *problem // of the first member whose deploy has failed, or nil
	*causes
	missing map[string]bool // jobs that the group has not created yet, or never will
}

// Exists reports whether a member's job has a page.
func (p *deployGroupPage) Exists(m api.DeployGroupEntry) bool { return !m.Removed && !p.missing[m.Job] }

func (p *deployGroupPage) findMissingJobs(v *visit) {
	p.missing = map[string]bool{}
	for _, m := range p.Members {
		if m.Deploy == 0 {
			_, err := v.Job(v.ctx(), m.Job)
			p.missing[m.Job] = isNotFound(err)
		}
	}
}

// explainFailure puts the diagnosis of the deploy that has failed the group at the top of the page.
func (p *deployGroupPage) explainFailure(v *visit) {
	p.causes = &causes{}
	p.add(p.Reason)
	i := slices.IndexFunc(p.Members, func(m api.DeployGroupEntry) bool {
		return m.State == api.DeployFailed || m.State == api.DeployRolledBack
	})
	if i < 0 {
		return
	}
	d, err := v.Deploy(v.ctx(), p.Members[i].Job, p.Members[i].Deploy)
	if err != nil || d.Diagnosis.Cause == "" { // the group's reason remains
		return
	}
	p.add(d.Reason)
	p.Problem = &problem{Diagnosis: d.Diagnosis, Messages: []string{p.Reason},
		Link: nextStep{d.Job, pathOf("ui/jobs", d.Job, "deploys", d.Number)}}
}

// MemberState returns the state of a member in a word or two.
func (p *deployGroupPage) MemberState(m api.DeployGroupEntry) string {
	switch {
	case m.Removed:
		return "removed"
	case m.SupersededBy != "":
		return string(api.DeploySuperseded)
	case m.Rollback != 0 && p.State == api.DeployRollingBack:
		return string(api.DeployRollingBack)
	case m.Rollback != 0 && m.Reason == "": // a failed rollback has a reason
		return string(api.DeployRolledBack)
	case m.State != "":
		return string(m.State)
	case m.Deploy != 0:
		return "no longer kept"
	case p.State == api.DeployInProgress && p.isAhead(m):
		return "waiting"
	}
	return "no deploy"
}

// isAhead reports whether no later member has a deploy.
func (p *deployGroupPage) isAhead(m api.DeployGroupEntry) bool {
	for _, other := range slices.Backward(p.Members) {
		if other.Job == m.Job || other.Deploy != 0 {
			return other.Job == m.Job
		}
	}
	return false
}

func (s *Server) addDeployGroupPages() {
	s.addPage(deployGroupRoute, "deploygroup", func(v *visit) (string, any, error) {
		g, err := v.Group(v.ctx(), v.arg("group"))
		if err != nil {
			return "", nil, err
		}
		p := &deployGroupPage{DeployGroup: g, Path: deployGroupPath(g.ID)}
		p.findMissingJobs(v)
		p.explainFailure(v)
		return "Deploy group " + g.ID, p, nil
	})
}

// groupLink names a deploy group. Path is "" if the visitor may not see the group, or it is no longer kept.
type groupLink struct{ ID, Path string }

// GroupLink returns the link to a deploy group.
func (v *visit) GroupLink(id string) groupLink {
	if _, err := v.Group(v.ctx(), id); err != nil {
		return groupLink{ID: id}
	}
	return groupLink{id, deployGroupPath(id)}
}
