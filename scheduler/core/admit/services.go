package admit

import (
	"cmp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file has the rules that check a unit against the cluster's configuration.

func allowedInstances(c *checker, u *Unit) []api.ProblemField {
	n, limit := cmp.Or(c.Instances, u.Spec.Instances), cmp.Or(c.policy.MaxInstances, DefaultMaxInstances)
	if u.Spec.PerAgent && c.agentsOf(u) > limit {
		return problem("per_agent", true, "matches %d agents, and this scheduler allows %d instances "+
			"(limits.instances in its configuration): add constraints", c.agentsOf(u), limit)
	}
	if n == nil || *n >= 0 && *n <= limit {
		return nil
	}
	return problem("instances", *n, "this scheduler allows 0 to %d (limits.instances in its configuration)", limit)
}

// agentsOf returns how many instances a per-agent service will have. With unchanged constraints, that is its current
// number, so that it can still be deployed when the cluster has outgrown a limit.
func (c *checker) agentsOf(u *Unit) int {
	state, exists := c.cluster.Job(u.Spec.Job)
	if exists && state.Spec.PerAgent && slices.Equal(state.Spec.Constraints, u.Spec.Constraints) {
		return state.Instances
	}
	return c.cluster.MatchingAgents(u)
}

// runnableGuests rejects sidecars and hooks with images of their own unless executors run as root. Only root can enter
// their containers.
func runnableGuests(c *checker, u *Unit) (fields []api.ProblemField) {
	user := c.policy.ExecutorUser
	if c.policy.hasRootExecutors() {
		return nil
	}
	for _, g := range u.Spec.Guests() {
		fields = append(fields, problem(g.Path, nil,
			"needs executors that run as root, but mesos.user is %s: remove the image, or ask an operator", user)...)
	}
	return fields
}

func storableOutputs(c *checker, u *Unit) []api.ProblemField {
	if len(u.Spec.Outputs) == 0 || c.policy.Outputs {
		return nil
	}
	return problem("outputs", nil,
		"no output store is configured: set outputs.url in the configuration of the schedulers")
}

func issuableIdentity(c *checker, u *Unit) []api.ProblemField {
	if u.Spec.Identity == nil || c.policy.Identity {
		return nil
	}
	return problem("identity", nil, "workload identity is not configured: an operator must set identity.issuer")
}

func availableSecrets(c *checker, u *Unit) []api.ProblemField {
	if len(u.Spec.Secrets) == 0 {
		return nil
	}
	fields := c.cluster.MissingSecrets(u.Spec)
	if names := u.Spec.SecretsIn(api.StoreVault); len(names) > 0 && !c.policy.Vault {
		fields = append(fields, problem(strict.Join("secrets", names[0])+".from", u.Spec.Secrets[names[0]].From,
			"is in Vault, but no Vault is configured: an operator must set secrets.vault.url")...)
	}
	return fields
}

// MaxUpstreams limits the instances of a service with a load balancer. They share one record, which has to fit into a
// journal entry.
const MaxUpstreams = 2_000

// usableBalancer checks that a load balancer is configured, and that the job may use the service that it names.
func usableBalancer(c *checker, u *Unit) []api.ProblemField {
	if u.Spec.Balancer == nil {
		return nil
	}
	if !c.policy.Balancer {
		return problem("balancer", nil,
			"needs a load balancer API: balancer.url in the configuration of the schedulers")
	}
	if n := c.instancesOf(u); n > MaxUpstreams {
		return problem("instances", n, "must be at most %d for a service with a load balancer", MaxUpstreams)
	}
	service := u.Spec.WithDefaults().Balancer.Service
	state, exists := c.cluster.Job(u.Spec.Job)
	switch {
	case state.Registered != "" && state.Registered != service:
		return problem("balancer", service,
			"cannot change its service while the load balancer still has instances under %q: "+
				"first deploy the job without balancer",
			state.Registered)
	case state.Registered == service, exists && state.Spec.Balancer != nil && state.Spec.Balancer.Service == service:
		return nil
	}
	// Jobs of one team may share a service, so that a job can be renamed without downtime.
	team := api.JobKey(u.Spec.Job).Team()
	for _, other := range c.cluster.BalancerUsers(service) {
		const taken = "cannot use the service %q, which belongs to %s: set another balancer.service"
		name := record.HiddenJob
		if c.mayName(other) {
			name = other
		}
		switch {
		case !strings.HasPrefix(other, team+"/") || !c.mayChange(other):
			return problem("balancer", service, taken, service, name)
		case u.Spec.Balancer.Service == "":
			return problem("balancer", service, taken+", or set it to this name to share the service", service, name)
		}
	}
	return nil
}

// allowedLabels rejects only problems that the job does not have yet, so that a change of the configuration does not
// block its deploys.
func allowedLabels(c *checker, u *Unit) []api.ProblemField {
	if c.policy.CheckLabels == nil {
		return nil
	}
	return slices.DeleteFunc(c.policy.CheckLabels(u.Spec), func(f api.ProblemField) bool {
		return c.current(u) != nil && slices.Contains(c.policy.CheckLabels(c.current(u)), f)
	})
}
