package render

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestBuiltIn_HasTheTemplatesThatSpecsMayName(t *testing.T) {
	require.Equal(t, api.EndpointTemplates(), slices.Sorted(maps.Keys(builtIn)))
	_, err := BuiltIn("builtin.go", "http")
	require.ErrorContains(t, err, "there is no built-in template")
}
