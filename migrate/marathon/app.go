package marathon

import (
	"cmp"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

func (b *builder) translateApp(app value) {
	s, container := b.Spec, app.get("container")
	s.Kind, s.Instances = api.KindService, new(app.get("instances").integer(1))
	s.Resources, b.secrets = b.resources(app, marathonAmounts), app.get("secrets")
	if docker := container.get("docker"); docker.isSet() {
		b.setImage(docker.get("image"), container.get("type").enum("DOCKER", "MESOS") == "DOCKER")
	}
	b.setCommand(app.get("cmd"), app.get("args"))
	b.setUser(app.get("user"))
	b.setShmSize(container.get("linuxInfo.ipcInfo.shmSize"))
	b.addLabels("", app.get("labels"))
	b.addArtifacts(app.get("uris"), app.get("fetch"))
	b.addVolumes(container.get("volumes"))
	b.addAppPorts(app)

	// Later variables replace earlier ones.
	b.setTaskVariables()
	b.setAppVariables(app)
	b.setResourceVariables("MARATHON_APP_RESOURCE_", app)
	b.setPortVariables()
	b.addEnv(app.get("env"))

	b.addHealthChecks(app.get("healthChecks"))
	b.addReadinessChecks(app.get("readinessChecks"))
	b.addDockerOptions(container.get("docker"))
	b.setGrace(app.get("taskKillGracePeriodSeconds"))
	for _, c := range app.get("constraints").items() {
		if r, ok := ruleOf(c); ok {
			b.addConstraint(r)
		}
	}
	b.setRole(app.get("role"), app.get("acceptedResourceRoles"))
	b.setBackoff(app.get("backoffSeconds"), app.get("backoffFactor"), app.get("maxLaunchDelaySeconds"))
	b.setUpgrade(app.get("upgradeStrategy"))
	b.setUnreachable(app.get("unreachableStrategy"))
	b.keepHTTPMode(app)
}

// keepHTTPMode writes the mode that marathon-lb derives from a check with the protocol HTTP. Perigee reports all such
// checks as MESOS_HTTP.
func (b *builder) keepHTTPMode(app value) {
	for _, check := range app.get("healthChecks").items() {
		prefix := fmt.Sprintf("HAPROXY_%d_", check.get("portIndex").integer(0))
		labels := b.Spec.Labels
		if cmp.Or(check.get("protocol").text(), "HTTP") == "HTTP" &&
			labels[prefix+"MODE"]+labels[prefix+"VHOST"] == "" &&
			labels["HAPROXY_GROUP"]+labels[prefix+"GROUP"] != "" {
			labels[prefix+"MODE"] = "http"
			b.note(migrate.Changed, check, "the label %sMODE keeps marathon-lb in HTTP mode", prefix)
		}
	}
}
