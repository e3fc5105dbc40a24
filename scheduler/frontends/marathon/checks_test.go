package marathon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestHealthChecks_NameOnlyPublishedPorts(t *testing.T) {
	t.Parallel()
	spec := &api.Spec{Ports: []string{"web", "rpc"}, Ready: &api.Ready{GRPC: &api.GRPCCheck{Port: "rpc"}}}
	require.Equal(t, []healthCheck{{Protocol: "MESOS_TCP", PortIndex: new(1)}}, healthChecksOf(spec))
	spec.Health = &api.Health{HTTP: &api.HTTPCheck{Port: "8081"}}
	require.Equal(t, []healthCheck{{Protocol: "COMMAND"}}, healthChecksOf(spec))
}
