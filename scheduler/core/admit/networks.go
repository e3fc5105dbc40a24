package admit

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// NetworkRule allows the jobs of a team or stage to join a named network of one containerizer.
type NetworkRule struct {
	Scope         string // TEAM or TEAM/STAGE
	Name          string
	Containerizer api.Containerizer
}

// networkContainerizers returns the containerizers in which a job may join the network that it names.
func (p *Policy) networkContainerizers(spec *api.Spec) (list []api.Containerizer) {
	for _, r := range p.Networks {
		if r.Name == spec.NetworkName && strings.HasPrefix(spec.Job, r.Scope+"/") {
			list = append(list, r.Containerizer)
		}
	}
	return list
}

// allowedNetwork requires the operator's permission for a named network, where a task reaches unpublished ports.
func allowedNetwork(c *checker, u *Unit) []api.ProblemField {
	name := u.Spec.NetworkName
	if name == "" || len(c.policy.networkContainerizers(u.Spec)) > 0 {
		return nil
	}
	return problem("network_name", name, "%s is not allowed for jobs of %s: an operator can add %[2]s=%[1]s to "+
		"images.networks, or %[2]s=cni:%[1]s for a CNI network", name, api.JobKey(u.Spec.Job).Team())
}
