package capacity

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func TestResources_OfALargeCluster(t *testing.T) {
	const agents, diskMiB = 10_000, 4 << 20
	require.Equal(t, agents*diskMiB*api.MiB, resources(placement.Amounts{Disk: agents * diskMiB * 1000}).Disk)
}
