package migration

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/migrate"
)

func TestImport_ResolvesVariablesLikeDockerCompose(t *testing.T) {
	t.Parallel()
	p := newProject(t, "config", "REGISTRY=registry.example.com")
	services, specs := p.services(), p.importAs("shop").specs
	require.Len(t, services, 4)
	require.ElementsMatch(t, slices.Collect(maps.Keys(services)), slices.Collect(maps.Keys(specs)))
	for name, want := range services {
		got := specs[name]
		assert.Equal(t, want.Image, got.Image, name)
		assert.Equal(t, migrate.LiteralArgs(want.Entrypoint...), got.Entrypoint, name)
		assert.Equal(t, migrate.LiteralArgs(want.Command...), got.Args, name)
		for variable, value := range want.Environment {
			if strings.Contains(value, projectPassword) {
				assert.Contains(t, got.Secrets, variable, name)
				delete(want.Environment, variable)
			}
		}
		assert.Equal(t, want.Environment, got.Env, name)
	}
}
