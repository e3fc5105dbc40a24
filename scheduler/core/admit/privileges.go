package admit

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

const privileged = "privileged"

// allowedPrivileges requires the operator's permission for whatever reaches beyond the container.
func allowedPrivileges(c *checker, u *Unit) (fields []api.ProblemField) {
	team := api.JobKey(u.Spec.Job).Team()
	granted := c.policy.Privileges[team]
	require := func(at, privilege string) {
		if !slices.Contains(granted, privilege) && !slices.Contains(granted, privileged) {
			fields = append(fields, problem(at, privilege,
				"%s is not allowed for jobs of %s: an operator can add %[2]s=%[1]s to images.privileges",
				privilege, team)...)
		}
	}
	if u.Spec.Privileged {
		require("privileged", privileged)
	}
	for i, text := range u.Spec.Capabilities {
		if name, _ := api.ParseCapability(text); !api.IsDefaultCapability(name) {
			require(strict.Index("capabilities", i), name)
		}
	}
	for i, device := range u.Spec.Devices {
		require(strict.Index("devices", i), device)
	}
	return fields
}

func (p *Policy) hasRootExecutors() bool { return p.ExecutorUser == "" || p.ExecutorUser == "root" }

// isolatableNetwork rejects network: none where the executor cannot create a network namespace.
func isolatableNetwork(c *checker, u *Unit) []api.ProblemField {
	if u.Spec.Network != api.NetworkNone || u.Spec.Image != "" || c.policy.hasRootExecutors() {
		return nil
	}
	return problem("network", string(u.Spec.Network),
		"needs executors that run as root, but mesos.user is %s: run the job in an image with Docker, "+
			"or ask an operator", c.policy.ExecutorUser)
}
