package daemon

import (
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/frontends/marathon"
	"github.com/perigee-sched/perigee/scheduler/mesos"
)

// PolicyOf returns the admission policy of a valid configuration.
func PolicyOf(c *config.Server) admit.Policy {
	u := usersOf(c)
	p := admit.Policy{
		MaxInstances: c.Limits.Instances, ExecutorUser: u.executors, DefaultUser: u.tasks,
		HasTokens: c.Access.RequiresToken(),
		Signed:    c.Signatures.RequiredFor(),
		Balancer:  c.Balancer.URL != "", Vault: c.Secrets.Vault.URL != "", Identity: c.Identity.Issuer != "",
		PrometheusTeams: c.Autoscale.Prometheus.AllowedTeams(), NoUsage: c.Mesos.UsageInterval == 0,
	}
	p.CNINetwork = c.Images.CNINetwork
	p.Containerizers, _ = c.Images.ContainerizerList()
	p.Privileges, _ = c.Images.PrivilegesByTeam()
	p.Roles.Own = c.Mesos.Role
	roles, _ := c.Mesos.RoleGrants()
	for _, g := range roles {
		p.Roles.Grants = append(p.Roles.Grants, placement.RoleGrant(g))
	}
	networks, _ := c.Images.NetworkRules()
	for _, r := range networks {
		p.Networks = append(p.Networks, admit.NetworkRule(r))
	}
	volumes, _ := c.Images.VolumeRules()
	for _, r := range volumes {
		p.Volumes = append(p.Volumes, admit.VolumeRule(r))
	}
	users, _ := c.Jobs.UserRules()
	for _, r := range users {
		p.Users = append(p.Users, admit.UserRule(r))
	}
	grants, _ := c.Jobs.UserGrants()
	for _, r := range grants {
		p.UserGrants = append(p.UserGrants, admit.UserRule(r))
	}
	if u.executors == root && c.Defaults.User == "" {
		p.UserIDs.First, p.UserIDs.Last, _ = c.Jobs.UserIDRange()
	}
	p.Registries, p.ArtifactHosts = sourceRules(c.Jobs.Registries), sourceRules(c.Jobs.ArtifactHosts)
	p.Buckets, _ = c.Jobs.BucketGrants()
	mayRoute := routeCheck(c)
	p.LabelWarnings = func(spec *api.Spec) []string { return mesos.LabelWarnings(spec, mayRoute) }
	if c.Marathon.Enabled {
		owners := c.Marathon.Owners()
		p.CheckLabels = func(spec *api.Spec) []api.ProblemField { return marathon.CheckLabels(owners, spec) }
	}
	return p
}

// routeCheck returns the permission for labels that route traffic. Only an open API lets all jobs have them by default.
func routeCheck(c *config.Server) mesos.RouteCheck {
	owners := c.Marathon.Owners()
	if owners == nil && c.Access.RequiresToken() {
		owners = func(string) string { return "" }
	}
	return func(spec *api.Spec) error { return marathon.CheckRoutes(owners, spec) }
}

func sourceRules(setting string) (rules []admit.SourceRule) {
	parsed, _ := config.SourceRules(setting)
	for _, r := range parsed {
		rules = append(rules, admit.SourceRule(r))
	}
	return rules
}

// restrictedStoreClients is like storeClients, for the checksums that are read before a spec is admitted. Its clients
// contact only the hosts and buckets that the job's artifacts may come from.
func (p *process) restrictedStoreClients() func(job string) *http.Client {
	stores, policy := p.storeClients(), PolicyOf(p.Config)
	return func(job string) *http.Client {
		c := stores(job)
		c.Transport = allowedHosts{c.Transport, &policy, job}
		return c
	}
}

// checksumReader returns the function that reads checksums for the API's clients.
func (p *process) checksumReader() func(context.Context, string, api.ChecksumRequest) (string, error) {
	stores := p.restrictedStoreClients()
	return func(ctx context.Context, job string, r api.ChecksumRequest) (string, error) {
		return config.ReadChecksum(ctx, stores(job), r)
	}
}

type allowedHosts struct {
	next   http.RoundTripper
	policy *admit.Policy
	job    string
}

// RoundTrip rejects hosts that the policy does not allow. It follows redirects to any host, as executors do.
func (a allowedHosts) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Response == nil {
		if err := a.policy.CheckArtifactURL(a.job, r.URL.String()); err != nil {
			return nil, err
		}
	}
	return a.next.RoundTrip(r)
}
