package placement

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// RoleGrant allows the jobs that match a pattern to use a further role.
type RoleGrant struct{ Jobs, Role string }

// RolePolicy says which jobs may use which Mesos roles.
type RolePolicy struct {
	Own    string // the scheduler's role, which is open to all
	Grants []RoleGrant
}

// Obstacle returns why a job may not name a role, as a predicate of that role, or "".
func (r *RolePolicy) Obstacle(job, role string) string {
	allows := func(g RoleGrant) bool { return g.Role == role && api.MatchesJob(g.Jobs, job) }
	switch {
	case role == "" || slices.ContainsFunc(r.Grants, allows):
		return ""
	case role == r.Own:
		return "is the scheduler's own role, which jobs use without naming it: remove mesos_role"
	}
	return fmt.Sprintf("is not allowed for this job: an operator can add %s=%s to mesos.roles", job, role)
}

// Listed returns the further roles, sorted.
func (r *RolePolicy) Listed() (roles []string) {
	for _, g := range r.Grants {
		roles = append(roles, g.Role)
	}
	slices.Sort(roles)
	return slices.Compact(roles)
}

// Role returns the further role of a class, "" if it has the scheduler's own.
func (cl *Class) Role() string { return cl.role }

// roleObstacle returns why a class cannot use its role on any agent, as a predicate of that role, or "". An instance
// keeps the role of its volumes, even if an operator has withdrawn it.
func (cl *Class) roleObstacle(p *Placer) string {
	switch {
	case slices.Contains(p.RefusedRoles, cl.role):
		return "is refused by Mesos: see `perigee status`"
	case cl.binding != nil:
		return ""
	}
	return cl.RoleObstacle
}

// lacksRole reports whether the role of a class keeps it off an agent.
func (cl *Class) lacksRole(a *agent) bool {
	switch {
	case cl.binding != nil && cl.binding.Role != cl.role:
		return true
	case cl.role != "" && cl.roleObstacle(a.placer) != "":
		return true
	}
	return !a.serves(cl.role)
}

// roleText returns what a class needs of an agent's reservations, for users.
func (cl *Class) roleText() string {
	if cl.role == "" {
		return "needs unreserved CPUs and memory"
	}
	return "needs a reservation for the role " + cl.role
}

// roleProblem returns why lacksRole rejects an agent, as a predicate.
func (cl *Class) roleProblem(a *agent) string {
	switch obstacle := cl.roleObstacle(a.placer); {
	case cl.binding != nil && cl.binding.Role == "" && cl.role != "":
		return "has it in the scheduler's own role, and a volume cannot change its role: remove mesos_role"
	case cl.binding != nil && cl.binding.Role != cl.role:
		return "has it in the role " + cl.binding.Role + ", and a volume cannot change its role: restore mesos_role"
	case cl.role != "" && obstacle != "":
		return "cannot be used, since that role " + obstacle
	case cl.role == "":
		return "is reserved for the role " + a.otherRole
	}
	return "has no reservation for that role"
}
