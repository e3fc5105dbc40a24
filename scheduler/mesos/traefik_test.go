package mesos

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// traefikLabels reads labels without their common prefix.
func traefikLabels(text string) map[string]string {
	labels := map[string]string{}
	for label := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(label, "=")
		labels["traefik.http."+name] = value
	}
	return labels
}

func TestTraefik_NamesAreOfOneJob(t *testing.T) {
	t.Parallel()
	require.Equal(t, traefikLabels(`routers.a_x.service=http_x routers.b_x.service=own_x routers.c_x.service=api@internal
		routers.__mesos_portname__.service=__mesos_portname__ services.own_x.loadbalancer.server.port=80
		routers.a_x.middlewares=strip_x,both_x,strip@file,shared middlewares.strip_x.stripPrefix.prefixes=/a
		middlewares.both_x.chain.middlewares=strip_x`),
		qualifyTraefikNames(traefikLabels(`routers.a.service=http routers.b.Service=own routers.c.service=api@internal
		routers.__mesos_portname__.service=__mesos_portname__ services.own.loadbalancer.server.port=80
		routers.a.middlewares=strip,both@mesos,strip@file,shared middlewares.strip.stripPrefix.prefixes=/a
		middlewares.both.chain.middlewares=strip`), []string{"http"}, "_x"))
}

func TestTraefik_EveryRouterHasAPortOfItsJob(t *testing.T) {
	t.Parallel()
	const port, sticky = ".loadbalancer.server.port=", ".loadbalancer.sticky=true"
	for _, c := range []struct{ ports, given, want, warning string }{
		{"http", "routers.a.rule=r", "routers.a.rule=r routers.a.service=http", ""},
		{"http admin", "routers.a.service=admin", "routers.a.service=admin", ""},
		{"http", "routers.a.service=api@internal", "routers.a.service=api@internal", ""},
		{"admin http", "routers.a.rule=r routers.b.service=web services.web" + port + "80 services.web" + sticky,
			"routers.a.rule=r routers.a.service=http routers.b.service=http services.http" + sticky, ""},
		{"http", "routers.a.service=http services.http" + port + "80", "routers.a.service=http", ""},
		{"http", "routers.a.rule=r services.web.loadbalancer.server.scheme=http",
			"routers.a.rule=r routers.a.service=http", ""},
		{"http", "routers.a.service=web services.web" + port + "99", "", "no container port"},
		{"admin", "routers.a.service=admin services.admin" + port + "80", "", "no container port"},
		{"http admin", "routers.a.service=web services.web" + port + "index:1", "routers.a.service=admin", ""},
		{"http admin", "routers.a.service=web services.web" + port + "name:admin", "routers.a.service=admin", ""},
		{"http admin", "routers.a.rule=r", "", "the name of a port: http, admin"},
		{"http", "routers.a.service=htpp", "", "the name of a port: http"},
		{"http", "routers.a.service=http_web-prod-bank", "", "the name of a port: http"},
		{"", "routers.a.rule=r", "", "has no ports"},
		{"http", "routers.a.service=web services.web" + sticky + " services.http" + sticky, "", "has another service"},
		{"http", "routers.a.service=htpp routers.b.service=http", "routers.b.service=http", "the name of a port"},
	} {
		spec := &api.Spec{Job: "shop/prod/web", Kind: api.KindService, Labels: traefikLabels(c.given),
			Ports: strings.Fields(c.ports), PortMappings: map[string]api.PortMapping{"http": {Container: 80}}}
		labels, _ := forMesosProvider(spec.Labels, spec)
		require.Equal(t, traefikLabels(c.want), labels, c.given)
		if warnings := LabelWarnings(spec, nil); c.warning == "" {
			require.Empty(t, warnings, c.given)
		} else {
			require.Len(t, warnings, 1, c.given)
			require.Contains(t, warnings[0], c.warning)
		}
	}
}

func TestTraefik_RoutersNeedNoOtherField(t *testing.T) {
	t.Parallel()
	spec := serviceWith("traefik.http.routers.a.rule=r")
	spec.Ports = []string{"http"}
	require.Empty(t, LabelWarnings(spec, nil))
}

func TestTraefik_DisabledServicesHaveNoLabels(t *testing.T) {
	t.Parallel()
	spec := serviceWith("traefik.enable=false", "traefik.http.routers.a.rule=r")
	labels, warnings := forMesosProvider(spec.Labels, spec)
	require.Equal(t, serviceWith().Labels, labels)
	require.Empty(t, warnings)
}
