package executor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestOutputs_OnlyMappedFixedPortsBlockTheNextTask(t *testing.T) {
	for port, blocks := range map[api.PortMapping]bool{
		{Container: 80, Host: 31080}: true,
		{Container: 80}:              false,
		{Host: 31080}:                false,
	} {
		spec := api.Spec{Ports: []string{"http"}, PortMappings: map[string]api.PortMapping{"http": port}}
		require.Equal(t, blocks, containerBlocksNextTask(&spec), "%+v", port)
		spec.Kind = api.KindService
		require.True(t, yieldsToNextTask(&spec), "logs always yield")
		spec.Outputs = []string{"dump"}
		require.Equal(t, !blocks, yieldsToNextTask(&spec), "outputs yield only if their upload can be resumed")
	}
}
