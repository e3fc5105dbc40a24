package marathon

import (
	"cmp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/migrate"
)

// setRole translates acceptedResourceRoles, which lists the reservations that a service may use. Its role only says
// under which role Mesos allocates to it: on DC/OS, that is slave_public even for apps that never run on public agents.
func (b *builder) setRole(role, accepted value) {
	reserved := b.reservedRoles(cmp.Or(role.text(), b.groupRole), accepted)
	if len(reserved) == 0 {
		return
	}
	first := reserved[0]
	if len(reserved) > 1 {
		b.note(migrate.Decide, accepted, "a job has one `mesos_role`, and the import takes %s: check that this is "+
			"Marathon's `--mesos_role`", first)
	}
	if !slices.Contains(accepted.texts(), migrate.Unreserved) {
		b.RequireRole(accepted.path, first)
		return
	}
	b.importer.links = append(b.importer.links, func() {
		b.note(migrate.Decide, accepted, "**the job does not use the reservations of %s**, so it stays off "+
			"fully reserved agents. To run only on agents with such a reservation, set `mesos_role: %[1]s`, for "+
			"which %[2]s. To run on both kinds of agents, deploy two jobs", first, b.RoleAdvice(first))
	})
}

// reservedRoles returns the accepted roles that Marathon could use for a service, whose role is "" if it is unknown.
func (b *builder) reservedRoles(role string, accepted value) (roles []string) {
	for _, name := range accepted.texts() {
		if name == migrate.Unreserved || slices.Contains(roles, name) {
			continue
		}
		if role != "" && name != role {
			b.note(migrate.Decide, accepted, "%s is left out, since Marathon accepts only reservations of the "+
				"service's own role, `%s`: set `mesos_role` if the job needs it", name, role)
			continue
		}
		roles = append(roles, name)
	}
	return roles
}

// groupRoleOf returns the role that enforceRole gives the services below a group: the name of its top-level group.
func groupRoleOf(id string) string {
	top, _, _ := strings.Cut(strings.TrimPrefix(id, "/"), "/")
	return top
}
