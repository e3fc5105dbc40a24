package migrate

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// Unreserved is the role of resources that have no reservation.
const Unreserved = "*"

// RequireRole translates a job that took only resources reserved for a role. The note has the subject at. Write adds
// the operator's setting, since the job's name may still change.
func (j *Job) RequireRole(at, role string) {
	j.Spec.MesosRole = role
	j.AddNote(Changed, at, "becomes `mesos_role: %s`: tasks run only on agents with that reservation, but also take "+
		"their unreserved resources if it is too small", role)
}

// RoleAdvice says how an operator allows a role for the job, whose name must be final.
func (j *Job) RoleAdvice(role string) string {
	return fmt.Sprintf("an operator must add `mesos.roles: %s` to the schedulers' settings", j.roleGrant(role))
}

func (j *Job) roleGrant(role string) string { return j.Spec.Job + "=" + role }

// hasValidRole reports whether the job needs a grant. One for an invalid name would keep schedulers from starting.
func (j *Job) hasValidRole() bool { return api.CheckMesosRole(j.Spec.MesosRole) == nil }

// reportRole adds the notes on what a job with a Mesos role needs of the cluster.
func (j *Job) reportRole() {
	if !j.hasValidRole() {
		return
	}
	j.AddNote(Prepare, "mesos_role", "%s. If that role is their own `mesos.role`, remove `mesos_role` instead",
		j.RoleAdvice(j.Spec.MesosRole))
	if j.Spec.IsStateful() {
		j.AddNote(Prepare, "mesos_role", "a persistent volume needs unreserved resources on an agent with the "+
			"reservation: an operator must leave room for the volume and its task there")
	}
}

// renderRoleGrants returns the section of the report with the setting for all Mesos roles, or "".
func renderRoleGrants(jobs []*Job) string {
	var grants []string
	for _, j := range jobs {
		if j.hasValidRole() {
			grants = append(grants, j.roleGrant(j.Spec.MesosRole))
		}
	}
	if len(grants) == 0 {
		return ""
	}
	return fmt.Sprintf("\n## Mesos roles\n\nSome jobs use reserved resources, through the field `mesos_role`. An "+
		"operator must allow that in the schedulers' configuration, beside any entries that the setting already has."+
		"\n\n```yaml\nmesos:\n  roles: %q\n```\n", strings.Join(grants, ", "))
}
