package mesos

import (
	"testing"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// stacked reserves a resource in the format for frameworks with RESERVATION_REFINEMENT: for the first
// role, with a refinement for each of the next ones.
func stacked(r mesos.Resource, roles ...string) mesos.Resource {
	kinds := []mesos.Resource_ReservationInfo_Type{
		mesos.Resource_ReservationInfo_STATIC, mesos.Resource_ReservationInfo_DYNAMIC,
	}
	for i := range roles {
		r.Reservations = append(r.Reservations,
			mesos.Resource_ReservationInfo{Type: &kinds[min(i, 1)], Role: &roles[i]})
	}
	return r
}

func asRole(role string, resources ...mesos.Resource) []mesos.Resource {
	for i := range resources {
		resources[i].AllocationInfo = &mesos.Resource_AllocationInfo{Role: &role}
	}
	return resources
}

// Tasks use resources reserved for their role first, then those of an ancestor role, and unreserved ones last. Each
// resource retains its reservations, or Mesos would reject the launch.
func TestReserved_UsedFirst(t *testing.T) {
	t.Parallel()
	const role = "eng/perigee"
	resourcesOf := func(name string) []mesos.Resource {
		return asRole(role, scalar(name, 2), stacked(scalar(name, 2), "eng"), stacked(scalar(name, 2), "eng", role),
			stacked(scalar(name, 2), role))
	}
	resources := append(resourcesOf("gpus"),
		asRole(role, ports(100, 109), stacked(ports(200, 200), "eng"), stacked(ports(300, 301), role))...)
	pool := newResourcePool(role, []*offer{{resources: resources}})
	got, err := pool.allocate(placement.Amounts{GPUs: 7000}, []uint32{300})
	require.NoError(t, err)
	require.Equal(t, asRole(role, stacked(scalar("gpus", 2), "eng", role), stacked(scalar("gpus", 2), role),
		stacked(scalar("gpus", 2), "eng"), scalar("gpus", 1),
		stacked(ports(300, 300), role)), got)
	_, err = pool.allocate(placement.Amounts{GPUs: 2000}, nil)
	require.EqualError(t, err, "the offers have 1 too little of gpus (2 needed)")

	sums := coreOffer(&mesos.Offer{Resources: resources}, FrameworkOptions{Role: role, GPUs: true})
	require.EqualValues(t, 8000, sums.Free.GPUs)
	require.Equal(t, []placement.PortRange{{First: 200, Last: 200}, {First: 300, Last: 301}, {First: 100, Last: 109}},
		sums.Ports)
	require.Equal(t, 2, sums.Reserved)
}

// Totals include everything that the role may be offered, in each format in which masters list
// reservations.
func TestReserved_Totals(t *testing.T) {
	t.Parallel()
	older := func(r mesos.Resource, role string, dynamic bool) mesos.Resource {
		r.AllocationInfo, r.Role = nil, &role
		if dynamic {
			r.Reservation = &mesos.Resource_ReservationInfo{Principal: new("ops")}
		}
		return r
	}
	agent := &master.Response_GetAgents_Agent{TotalResources: []mesos.Resource{
		older(scalar("cpus", 1), "*", false), older(scalar("cpus", 2), "eng", false),
		older(scalar("cpus", 4), "eng/perigee", true),
		older(scalar("cpus", 8), "sales", false), older(scalar("cpus", 16), "eng/perigee/batch", true),
		older(scalar("cpus", 32), "engine", false),
		stacked(scalar("cpus", 64), "eng", "eng/perigee"), stacked(scalar("cpus", 128), "eng", "eng/other"),
		stacked(scalar("gpus", 1), "eng"),
	}}
	require.Equal(t, placement.Amounts{CPUs: 71_000, GPUs: 1000},
		coreAgent(agent, FrameworkOptions{Role: "eng/perigee", GPUs: true}).Total)
	require.Equal(t, placement.Amounts{CPUs: 71_000}, coreAgent(agent, FrameworkOptions{Role: "eng/perigee"}).Total)
}
