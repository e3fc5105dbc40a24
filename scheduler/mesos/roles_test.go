package mesos

import (
	"encoding/json"
	"net/http"
	"testing"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func TestRoles_FurtherReservationIsNotForARoleBelowIt(t *testing.T) {
	t.Parallel()
	f := FrameworkOptions{Role: "eng/perigee", FurtherRoles: []string{"eng"}}
	offerIn := func(role string) placement.Offer {
		o := &mesos.Offer{AllocationInfo: &mesos.Resource_AllocationInfo{Role: &role},
			Resources: asRole(role, scalar("cpus", 1), stacked(scalar("cpus", 2), "eng"))}
		dropForeign(o, &f)
		return coreOffer(o, f)
	}
	own, further := offerIn("eng/perigee"), offerIn("eng")
	require.Equal(t, []any{"", int64(1000), false}, []any{own.Role, own.Free.CPUs, own.HasReservation})
	require.Equal(t, []any{"eng", int64(3000), true}, []any{further.Role, further.Free.CPUs, further.HasReservation})
}

func TestRoles_SizesAndNeighborsOfAnAgent(t *testing.T) {
	t.Parallel()
	volume := stacked(scalar("disk", 100), "marathon")
	volume.Disk = &mesos.Resource_DiskInfo{Persistence: &mesos.Resource_DiskInfo_Persistence{ID: "theirs"}}
	listed := &master.Response_GetAgents_Agent{
		TotalResources: []mesos.Resource{scalar("cpus", 4), scalar("mem", 512),
			stacked(scalar("cpus", 2), "slave_public"), volume},
		AllocatedResources: append(asRole("marathon", scalar("cpus", 3), volume),
			asRole("slave_public", scalar("cpus", 1))...),
	}
	a := coreAgent(listed, FrameworkOptions{Role: "perigee", FurtherRoles: []string{"db", "slave_public"}})
	require.EqualValues(t, 4000, a.Total.CPUs)
	require.Len(t, a.Roles, 1)
	require.Equal(t, "slave_public", a.Roles[0].Role)
	require.EqualValues(t, 6000, a.Roles[0].Total.CPUs)
	require.Equal(t, placement.Amounts{CPUs: 2000}, a.Roles[0].Reserved())
	require.Equal(t, placement.Amounts{CPUs: 1000}, a.Allocated)
	require.Equal(t, placement.Neighbors{Used: placement.Amounts{CPUs: 3000}, Volumes: 1, Roles: []string{"marathon"}},
		a.Neighbors)
}

func TestRoles_HiddenUseCounts(t *testing.T) {
	t.Parallel()
	var sums slaveSums
	require.NoError(t, json.Unmarshal([]byte(`{"resources":{"cpus":8,"disk":100,"ports":"[1-2]"},
		"unreserved_resources":{"cpus":6,"disk":50},"reserved_resources":{"perigee":{"cpus":2}},
		"used_resources":{"cpus":3.5},"used_resources_full":[{"name":"cpus","scalar":{"value":0.5}}]}`), &sums))
	var a placement.Agent
	sums.addTo(&a)
	require.Equal(t, placement.Amounts{CPUs: 3000}, a.Allocated)
	require.Equal(t, placement.Neighbors{Roles: []string{hiddenRole}, IsPartial: true}, a.Neighbors)
}

func TestRoles_SubscribeAndUpdate(t *testing.T) {
	t.Parallel()
	tr := NewTranslator(Options{})
	subscribe := tr.Subscribe(core.Subscribe{Roles: []string{"db"}}).Subscribe
	require.Equal(t, []string{"perigee", "db"}, subscribe.FrameworkInfo.Roles)
	require.Equal(t, []string{"db"}, subscribe.SuppressedRoles)

	tr.Subscribed("f1")
	update := core.UpdateRoles{Roles: []string{"db", "web"}, Unsuppressed: []string{"", "db"}}
	m, err := tr.Call(update)
	require.NoError(t, err)
	require.Equal(t, []string{"perigee", "db", "web"}, m.UpdateFramework.FrameworkInfo.Roles)
	require.Equal(t, []string{"web"}, m.UpdateFramework.SuppressedRoles)

	const refusal = "Not authorized to register framework f1 with roles { db, web }"
	e, isFinal := updateResponse(update, http.StatusForbidden, refusal)
	require.True(t, isFinal)
	require.Equal(t, refusal, e.Refusal)
	_, isFinal = updateResponse(update, http.StatusForbidden, "Framework is not subscribed")
	require.False(t, isFinal, "the subscription has ended")
}
