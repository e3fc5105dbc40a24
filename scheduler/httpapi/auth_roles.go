package httpapi

import (
	"cmp"

	"github.com/perigee-sched/perigee/api/access"
)

// checkIdentity decides about an operation if the caller's roles do not matter.
func (c *caller) checkIdentity(p permission) (denial *problem, isDecided bool) {
	switch {
	case c.unrestricted, p.scope == public, p.scope == ofPeer && c.peer, p.read && c.reads == ReadsOpen:
		return nil, true
	case c.anonymous:
		return unauthorized("", "a token is required: send it as Authorization: Bearer TOKEN"), true
	}
	mayReadAll := c.reads == ReadsAuthenticated && c.MaySomewhere(access.Viewer)
	return nil, p.scope == authenticated || p.read && mayReadAll
}

// checkRole requires a permission's role, apart from any object: in all teams for the cluster, and otherwise in some.
func (c *caller) checkRole(p permission) *problem {
	if p.scope == ofCluster && !c.MayCluster(p.role) {
		return c.forbidden("this requires %s", access.Grant{Role: p.role, Team: access.AllTeams})
	}
	if !c.MaySomewhere(p.role) {
		return c.forbidden("this requires the role of %s", p.role)
	}
	return nil
}

// checkJobRole requires a permission's role for a job, or for one of its tasks or volumes.
func (s *handlerDeps) checkJobRole(p permission, c *caller, job string) *problem {
	if s.isProduction(job) {
		return c.requireRole(cmp.Or(p.production, p.role), job)
	}
	return c.requireRole(p.role, job)
}
