package admit

import "github.com/perigee-sched/perigee/api"

// allowedRole requires the operator's permission for a further Mesos role, whose reservations are not for everybody.
func allowedRole(c *checker, u *Unit) []api.ProblemField {
	role := u.Spec.MesosRole
	obstacle := c.policy.Roles.Obstacle(u.Spec.Job, role)
	if obstacle == "" {
		return nil
	}
	return problem("mesos_role", role, "%s %s", role, obstacle)
}
