package admit

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// allowedAutoscale checks that the cluster has the signals of an autoscaled service, and allows its maximum.
func allowedAutoscale(c *checker, u *Unit) (fields []api.ProblemField) {
	a := u.Spec.Autoscale
	if a == nil {
		return nil
	}
	if limit := cmp.Or(c.policy.MaxInstances, DefaultMaxInstances); a.Max > limit {
		fields = problem("autoscale.max", a.Max,
			"this scheduler allows up to %d (limits.instances in its configuration)", limit)
	} else if u.Spec.Balancer != nil && a.Max > MaxUpstreams {
		fields = problem("autoscale.max", a.Max, "must be at most %d for a service with a load balancer", MaxUpstreams)
	}
	if a.CPU != "" && c.policy.NoUsage {
		fields = append(fields, problem("autoscale.cpu", string(a.CPU),
			"needs the usage of tasks, which is not measured: an operator must set mesos.usage_interval")...)
	}
	if reason := c.policy.CheckQuery(u.Spec.Job); a.Query != nil && reason != "" {
		fields = append(fields, problem("autoscale.query", nil, "%s", reason)...)
	}
	return fields
}

// CheckQuery returns why a job may not autoscale by a query, or "".
func (p *Policy) CheckQuery(job string) string {
	switch team := api.JobKey(job).Team(); {
	case len(p.PrometheusTeams) == 0:
		return "no Prometheus is configured: an operator must set autoscale.prometheus.url"
	case !slices.Contains(p.PrometheusTeams, team) && !slices.Contains(p.PrometheusTeams, "*"):
		return "team " + team + " may not query Prometheus: an operator must add it to autoscale.prometheus.teams"
	}
	return ""
}
