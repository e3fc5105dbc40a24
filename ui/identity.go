package ui

import (
	"github.com/perigee-sched/perigee/api"
)

const identityRoute = "/ui/identity"

type identityPage struct {
	*api.Issuer
	Grants []api.JobGrant
}

// addIdentityPages registers the page of workload identity. Keys change only on the command line, since a rotation may
// need an export.
func (s *Server) addIdentityPages() {
	s.addPage(identityRoute, "identity", func(v *visit) (_ string, _ any, err error) {
		var p identityPage
		p.Issuer, err = v.Client.Issuer(v.ctx())
		if err == nil && v.Who.Actions.Has("list-job-grants") {
			p.Grants, err = v.JobGrants(v.ctx(), "")
		}
		return "Workload identity", p, err
	})
}
