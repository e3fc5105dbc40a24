package resolve

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestDockerWarnings(t *testing.T) {
	t.Parallel()
	env := map[string]string{"PATH": "/bin"}
	warnings := func(c api.Containerizer, network string, env map[string]string) string {
		image := &api.ImageConfig{Containerizers: []api.Containerizer{c}, Env: env}
		return strings.Join(dockerWarnings(&api.Spec{Image: "shop:1@sha256:ab", NetworkName: network}, image), "\n")
	}
	require.Contains(t, warnings(api.ContainerizerDocker, "back.end", env), "network_name back.end has a dot")
	require.Contains(t, warnings(api.ContainerizerDocker, "", nil), "shop:1 has no ENV")
	require.Empty(t, warnings(api.ContainerizerDocker, "backend", env))
	require.Empty(t, warnings(api.ContainerizerMesos, "back.end", nil))
}
