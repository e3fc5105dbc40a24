package admit

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

const mesos, docker = api.ContainerizerMesos, api.ContainerizerDocker

var networks = Policy{Networks: []NetworkRule{
	{"shop", "backend", docker}, {"shop", "overlay", mesos}, {"bank", "vault", docker},
	{"shop/prod", "live", docker}, {"shop/devel", "lab", docker},
}}

func joining(network string) api.Spec { return api.Spec{Job: "shop/prod/a", NetworkName: network} }

func TestNetworks_NeedThePermissionOfTheTeam(t *testing.T) {
	t.Parallel()
	require.Empty(t, messages(allowedNetwork, networks, joining("backend")))
	require.Empty(t, messages(allowedNetwork, Policy{}, joining("")))
	require.Empty(t, messages(allowedNetwork, networks, joining("live")))
	require.Len(t, messages(allowedNetwork, networks, joining("lab")), 1)
	rejected := messages(allowedNetwork, networks, joining("vault"))
	require.Len(t, rejected, 1)
	require.Contains(t, rejected[0], "an operator can add shop=vault to images.networks")
}

func TestContainerizersFor(t *testing.T) {
	t.Parallel()
	type list = []api.Containerizer
	released := &api.ImageConfig{}
	prefersDocker, mapped := Policy{Containerizers: list{docker, mesos}}, api.Spec{Network: api.NetworkBridge}
	for name, c := range map[string]struct {
		policy  Policy
		spec    api.Spec
		oci     bool
		current *api.ImageConfig
		want    list
	}{
		"default":          {want: list{mesos, docker}},
		"preference":       {policy: prefersDocker, want: list{docker, mesos}},
		"named":            {spec: api.Spec{Containerizer: docker}, current: released, want: list{docker}},
		"OCI":              {oci: true, want: list{docker}},
		"ports":            {spec: mapped, want: list{docker}},
		"ports with CNI":   {policy: Policy{CNINetwork: "net"}, spec: mapped, want: list{docker, mesos}},
		"Docker network":   {policy: networks, spec: joining("backend"), current: released, want: list{docker}},
		"CNI network":      {policy: networks, spec: joining("overlay"), want: list{mesos}},
		"device":           {spec: api.Spec{Devices: []string{"/dev/fuse"}}, want: list{docker}},
		"GPU":              {spec: api.Spec{Resources: api.Resources{GPUs: 1}}, want: list{mesos}},
		"guest":            {spec: api.Spec{After: []api.Hook{{Image: "a"}}}, want: list{mesos}},
		"not root":         {policy: Policy{ExecutorUser: "mesos"}, want: list{mesos}},
		"needs root":       {policy: Policy{ExecutorUser: "mesos"}, spec: api.Spec{ReadOnlyRoot: true}, want: list{}},
		"existing job":     {policy: prefersDocker, current: released, want: nil},
		"now needs Docker": {oci: true, current: released, want: list{docker}},
	} {
		image := &api.ImageConfig{}
		c.spec.Image = "app:1"
		if c.oci {
			image.NotForMesos = "has an OCI manifest"
		}
		require.Equal(t, c.want, c.policy.ContainerizersFor(&c.spec, image, c.current), name)
	}
}

func TestRunnableImages_WithoutDockerAgents(t *testing.T) {
	t.Parallel()
	c := &checker{policy: &Policy{}, absent: []api.Containerizer{docker}}
	u := &Unit{Spec: &api.Spec{Image: "app:1", Network: api.NetworkBridge}}
	require.Regexp(t, "images.cni_network.*docker containerizer runs images on no agent",
		runnableImages(c, u)[0].Message)
	u.Spec.Containerizer = docker
	require.Empty(t, runnableImages(c, u), "the job waits for such agents")
}

func TestPrivileges(t *testing.T) {
	t.Parallel()
	p := Policy{Privileges: map[string][]string{"ops": {"NET_RAW", "/dev/fuse"}, "ci": {"privileged"}}}
	spec := api.Spec{Capabilities: []string{"cap_net_raw"}, Devices: []string{"/dev/fuse"}, Privileged: true}
	for team, rejected := range map[string]int{"ci": 0, "ops": 1, "shop": 3} {
		spec.Job = team + "/prod/a"
		require.Len(t, messages(allowedPrivileges, p, spec), rejected, team)
	}
}
