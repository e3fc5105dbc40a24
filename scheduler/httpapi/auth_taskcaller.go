package httpapi

import (
	"slices"

	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/auth/identity"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// checkTaskToken returns why an authentic token is no longer valid, or no longer has the given roles.
func checkTaskToken(v *engine.View, claims *identity.Claims, roles []access.Grant) *problem {
	isRemoved := func(g access.Grant) bool { return !(&access.Principal{Grants: rolesOf(v, claims.Job)}).MayGrant(g) }
	switch t := v.Task(claims.Task); {
	case t == nil || t.Job != claims.Job || t.State.Terminal():
		return unauthorized("token-revoked", "task %s has ended, so its token is no longer valid", claims.Task)
	case v.SigningKeys().Find(claims.KeyID) == nil:
		return unauthorized("token-revoked", "signing key %s was removed", claims.KeyID)
	case slices.ContainsFunc(roles, isRemoved):
		return unauthorized("token-revoked", "a role of %s was removed", claims.Job)
	}
	return nil
}

// rolesOf returns the roles of a job's tasks.
func rolesOf(v *engine.View, job string) (roles []access.Grant) {
	for _, g := range v.JobGrants(job) {
		role, _ := access.ParseRole(g.Role) // a role of a newer version grants nothing
		roles = append(roles, access.Grant{Role: role, Team: g.Team, Stages: g.Stages})
	}
	return roles
}
