package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// maxRoles limits the further Mesos roles. Mesos allocates for each of them separately.
const maxRoles = 100

// RoleGrant allows the jobs that match a pattern to use a further Mesos role.
type RoleGrant struct{ Jobs, Role string }

// RoleGrants parses Roles. In a validated configuration there is no error.
func (m Mesos) RoleGrants() (grants []RoleGrant, err error) {
	for _, text := range strict.Split(m.Roles) {
		jobs, role, ok := strings.Cut(text, "=")
		if !ok {
			return nil, fmt.Errorf("%q does not say which jobs may use which role: write it as "+
				"edge/prod/*=slave_public", text)
		}
		grant := RoleGrant{Jobs: strings.TrimSpace(jobs), Role: strings.TrimSpace(role)}
		if err := api.CheckJobRule(grant.Jobs); err != nil {
			return nil, err
		}
		if err := api.CheckMesosRole(grant.Role); err != nil {
			return nil, err
		}
		if grant.Role == m.Role {
			return nil, fmt.Errorf("%s is mesos.role, which is open to all jobs: remove %q, or give Perigee another "+
				"role of its own", m.Role, text)
		}
		grants = append(grants, grant)
	}
	return grants, nil
}

// FurtherRoles returns the roles in Roles, sorted.
func (m Mesos) FurtherRoles() (roles []string) {
	grants, _ := m.RoleGrants()
	for _, g := range grants {
		roles = append(roles, g.Role)
	}
	slices.Sort(roles)
	return slices.Compact(roles)
}

func (c *checker) checkRoles(m Mesos) {
	err := api.CheckMesosRole(m.Role)
	c.require(err == nil, "mesos.role", "%v", err)
	_, err = m.RoleGrants()
	c.require(err == nil, "mesos.roles", "%v", err)
	n := len(m.FurtherRoles())
	c.require(n <= maxRoles, "mesos.roles", "lists %d roles: the limit is %d", n, maxRoles)
}
