package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/mesos"
)

// checkImages reports which agents run container images. Not every cluster needs that, so it never fails.
func (d *doctor) checkImages(ctx context.Context) []Finding {
	if !d.Agents || d.driver == nil || d.leader == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, mastersTimeout)
	defer cancel()
	agents, err := d.driver.ImageSupport(ctx, d.leader)
	if err != nil || len(agents) == 0 {
		return nil // reported by other checks
	}
	d.support = agents
	findings := []Finding{passed("%s", describeImageSupport(agents))}
	for _, c := range placement.AllContainerizers {
		findings = append(findings, d.checkContainerizer(c, agents)...)
	}
	if slices.ContainsFunc(agents, func(a mesos.ImageSupport) bool { return a.Docker.Run }) {
		findings = append(findings, d.checkDockerEngines(ctx)...)
	}
	findings = append(findings, checkCpuset(agents)...)
	hasBoth := func(a mesos.ImageSupport) bool { return a.Mesos.Bridge && a.Docker.Run }
	if network := d.Config.Images.CNINetwork; network != "" && slices.ContainsFunc(agents, hasBoth) {
		findings = append(findings, warning("make sure that those agents have the iptables rules of docs/users/networks.md",
			"some agents run Docker, whose firewall rules cut off the CNI network %s by default", network))
	}
	return findings
}

func checkCpuset(agents []mesos.ImageSupport) []Finding {
	var hosts []string
	for _, a := range agents {
		if a.Mesos.Run && a.LacksCpuset {
			hosts = append(hosts, a.Host)
		}
	}
	if hosts == nil {
		return nil
	}
	return []Finding{warning("add cgroups/cpuset to their --isolation",
		"with the mesos containerizer, a JVM in an image does not see its memory limit on %s", few(hosts))}
}

func (d *doctor) checkDockerEngines(ctx context.Context) (findings []Finding) {
	const probe = "`perigee doctor --probe` tries to start containers"
	outages, err := d.driver.DockerOutages(ctx, d.leader)
	if err != nil {
		return []Finding{passed("Docker engines were not checked (%v): %s", err, probe)}
	}
	for _, host := range slices.Sorted(maps.Keys(outages)) {
		if age := time.Since(outages[host]); age < time.Hour {
			findings = append(findings, warning("check `docker info` there; "+probe,
				"%s could not reach its Docker engine %s ago", host, api.Duration(max(age, 0).Round(time.Second))))
		}
	}
	if findings == nil {
		return []Finding{passed("no launch in the last hour has found a Docker engine down: %s", probe)}
	}
	return findings
}

// describeImageSupport counts the agents that run images, and says what the others lack.
func describeImageSupport(agents []mesos.ImageSupport) string {
	reasons, capable := groupHosts(agents, func(a *mesos.ImageSupport) string { return a.NoImages() })
	return fmt.Sprintf("%d of %d agents run container images%s", capable, len(agents), reasons)
}

// checkContainerizer describes one containerizer on the agents that run images.
func (d *doctor) checkContainerizer(c api.Containerizer, agents []mesos.ImageSupport) []Finding {
	agents = slices.DeleteFunc(slices.Clone(agents), func(a mesos.ImageSupport) bool { return a.NoImages() != "" })
	if len(agents) == 0 {
		return nil
	}
	var timeouts []time.Duration
	for _, a := range agents {
		if a.Of(c).Run {
			timeout, _ := libprocess.ParseDuration(a.RegistrationTimeout)
			timeouts = append(timeouts, timeout)
		}
	}
	policy := daemon.PolicyOf(d.Config)
	ranks := map[int]string{-1: "not in images.containerizers", 0: "first choice", 1: "second choice"}
	rank := ranks[slices.Index(policy.EnabledContainerizers(), c)]
	reasons, _ := groupHosts(agents, func(a *mesos.ImageSupport) string { return a.Of(c).Lacks })
	findings := []Finding{passed("the %s containerizer (%s) is set up for images on %s%s",
		c, rank, english.Count(len(timeouts), "agent"), reasons)}
	if len(timeouts) > 0 && slices.Min(timeouts) > 0 {
		findings = append(findings, passed(slowPullAdvice[c], api.Duration(slices.Min(timeouts))))
	}
	return findings
}

var slowPullAdvice = map[api.Containerizer]string{
	api.ContainerizerMesos: "an image that takes longer than %s to pull starts at a later attempt: " +
		"raise the agents' --executor_registration_timeout, or pull it before with `perigee image warm`",
	api.ContainerizerDocker: "with Docker, an image that takes longer than %s to pull does not start: " +
		"raise the agents' --executor_registration_timeout for large images",
}

// groupHosts returns a clause for each reason with its hosts, and the number of agents whose reason is "".
func groupHosts(agents []mesos.ImageSupport, reasonOf func(*mesos.ImageSupport) string) (clauses string, others int) {
	hosts := map[string][]string{}
	for i := range agents {
		reason := reasonOf(&agents[i])
		hosts[reason] = append(hosts[reason], agents[i].Host)
	}
	for _, reason := range slices.Sorted(maps.Keys(hosts)) {
		if reason != "" {
			slices.Sort(hosts[reason])
			clauses += fmt.Sprintf("; each of %s %s", few(hosts[reason]), reason)
		}
	}
	return clauses, len(hosts[""])
}
