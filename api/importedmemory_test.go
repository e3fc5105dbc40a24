package api

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWarnings_ImportedMemoryAboveTheLimit(t *testing.T) {
	t.Parallel()
	s := Spec{Job: "web/prod/site", Env: map[string]string{"MARATHON_APP_RESOURCE_MEM": "512.0"}}
	s.Resources.Memory = 512 * MiB
	require.Empty(t, s.Warnings())
	s.Resources.Memory = 256 * MiB
	require.Contains(t, strings.Join(s.Warnings(), "\n"),
		"env.MARATHON_APP_RESOURCE_MEM is 512.0, but resources.memory is only 256MiB")
}
