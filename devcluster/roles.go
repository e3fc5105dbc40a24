package devcluster

import (
	"net/http"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	operator "github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/devcluster/model"
)

// ForbidRole refuses SUBSCRIBE and UPDATE_FRAMEWORK with a role until AllowRole, like the ACL register_frameworks.
// Subscribed frameworks keep the role: Mesos reads its ACLs only when a master starts, so restart the master too.
func (c *Cluster) ForbidRole(role string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.model.ForbidRole(role)
}

// AllowRole undoes ForbidRole.
func (c *Cluster) AllowRole(role string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.model.AllowRole(role)
}

// quantities are amounts of scalar resources by name, as Mesos writes them (common/resource_quantities.hpp).
type quantities map[string]float64

// roleJSON is a role in the response to /roles (src/master/readonly_handler.cpp), which, unlike GET_ROLES, includes
// quotas and their consumption. Here, roles have no quotas, and their reservations are left out.
type roleJSON struct {
	Name       string     `json:"name"`
	Weight     float64    `json:"weight"`
	Quota      quotaJSON  `json:"quota"`
	Resources  quantities `json:"resources"` // allocated and offered
	Allocated  quantities `json:"allocated"`
	Offered    quantities `json:"offered"`
	Reserved   quantities `json:"reserved"`
	Frameworks []string   `json:"frameworks"`
}

type quotaJSON struct {
	Role      string     `json:"role"`
	Guarantee quantities `json:"guarantee"`
	Limit     quantities `json:"limit"`
	Consumed  quantities `json:"consumed"`
}

func (c *Cluster) serveRoles(w http.ResponseWriter) {
	var roles, frameworks model.Response
	c.do(func(now time.Time) {
		roles = c.model.Operate(now, &operator.Call{Type: operator.Call_GET_ROLES})
		frameworks = c.model.Operate(now, &operator.Call{Type: operator.Call_GET_FRAMEWORKS})
	})
	if roles.Master == nil || frameworks.Master == nil {
		writeText(w, roles.Code, roles.Text)
		return
	}
	all := []roleJSON{}
	for _, r := range roles.Master.GetRoles.Roles {
		d := roleJSON{
			Name:       r.Name,
			Weight:     r.Weight,
			Resources:  quantities{},
			Allocated:  quantities{},
			Offered:    quantities{},
			Reserved:   quantities{},
			Frameworks: []string{},
		}
		for _, id := range r.Frameworks {
			d.Frameworks = append(d.Frameworks, id.Value)
		}
		for _, f := range frameworks.Master.GetFrameworks.Frameworks {
			d.Allocated.add(f.AllocatedResources, r.Name)
			d.Offered.add(f.OfferedResources, r.Name)
		}
		d.Resources.add(r.Resources, "")
		d.Quota = quotaJSON{Role: r.Name, Guarantee: quantities{}, Limit: quantities{}, Consumed: d.Allocated}
		all = append(all, d)
	}
	writeJSON(w, map[string]any{"roles": all})
}

// add adds the resources allocated to role. An empty role selects resources without an allocation role.
func (q quantities) add(resources []mesos.Resource, role string) {
	for i := range resources {
		if r := &resources[i]; r.Scalar != nil && r.GetAllocationInfo().GetRole() == role {
			q[r.Name] += r.Scalar.Value
		}
	}
}
