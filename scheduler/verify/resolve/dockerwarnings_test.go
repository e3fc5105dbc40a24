package resolve

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestDockerWarnings(t *testing.T) {
	t.Parallel()
	warnings := func(c api.Containerizer, network string, env ...string) string {
		image := &api.ImageConfig{Containerizers: []api.Containerizer{c}, Env: env}
		return strings.Join(dockerWarnings(&api.Spec{Image: "shop:1@sha256:ab", NetworkName: network}, image), "\n")
	}
	require.Contains(t, warnings(api.ContainerizerDocker, "back.end", "A=1"), "network_name back.end has a dot")
	require.Contains(t, warnings(api.ContainerizerDocker, ""), "shop:1 has no ENV")
	require.Empty(t, warnings(api.ContainerizerDocker, "backend", "A=1"))
	require.Empty(t, warnings(api.ContainerizerMesos, "back.end"))
}
