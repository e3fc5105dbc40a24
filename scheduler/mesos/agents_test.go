package mesos

import (
	"testing"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/stretchr/testify/require"
)

func TestAgents_CountOnlyTheAllocationOfOurRole(t *testing.T) {
	t.Parallel()
	memory := func(role string, mb float64) mesos.Resource {
		return mesos.Resource{Name: "mem", Type: mesos.SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: mb},
			AllocationInfo: &mesos.Resource_AllocationInfo{Role: &role}}
	}
	listed := &master.Response_GetAgents_Agent{
		AllocatedResources: []mesos.Resource{memory("perigee", 96), memory("spark", 512)},
	}
	require.EqualValues(t, 96_000, coreAgent(listed, FrameworkOptions{Role: "perigee"}).AllocatedMemory)
}

func TestAgents_NameTheRoleThatHasReservedThem(t *testing.T) {
	t.Parallel()
	listed := &master.Response_GetAgents_Agent{TotalResources: []mesos.Resource{{
		Name: "cpus", Type: mesos.SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: 4},
		Reservations: []mesos.Resource_ReservationInfo{{Role: new("slave_public")}},
	}}}
	require.Equal(t, "slave_public", coreAgent(listed, FrameworkOptions{Role: "perigee"}).OtherRole)
	require.Empty(t, coreAgent(listed, FrameworkOptions{Role: "slave_public"}).OtherRole)
}
