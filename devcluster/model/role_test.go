package model

import (
	"testing"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	operator "github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/stretchr/testify/require"
)

func TestParseResources_Reservations(t *testing.T) {
	t.Parallel()
	resources, err := ParseResources("cpus:1;cpus(*):2;cpus( a/b ):4;ports(a):[80-80]")
	require.NoError(t, err)
	require.Equal(t, "cpus:3; cpus(reservations: [(STATIC,a/b)]):4; ports(reservations: [(STATIC,a)]):[80-80]",
		bagOf(resources, "").String())
	for text, want := range map[string]string{
		"cpus(a:1":    "write a reservation as name(role)",
		"(a):1":       "write a reservation as name(role)",
		"cpus():1":    "cannot be the empty string",
		"cpus(a b):1": "contains backspace or whitespace",
	} {
		_, err := ParseResources(text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestForbidRole_LastsUntilAllowRole(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	id := c.subscribe("").id
	c.m.ForbidRole("r")
	c.restartMaster(time.Second)
	require.Equal(t, "Not authorized to register framework "+id+" with roles { r }",
		c.subscribe(id).events()[0].Error.GetMessage())
	c.m.AllowRole("r")
	require.Equal(t, id, c.subscribe(id).id)
}

func (c *cluster) startNeighborTask(id, role, resources string) bool {
	parsed, err := ParseResources(resources)
	require.NoError(c.t, err)
	defer c.perform()
	return c.m.StartNeighborTask(c.now, NeighborTask{Agent: "agent1", ID: id, Role: role, Resources: parsed})
}

// allocated returns the allocated_resources of the first agent.
func (c *cluster) allocated() string {
	agents := c.operate(&operator.Call{Type: operator.Call_GET_AGENTS}).Master.GetAgents.Agents
	return bagOf(agents[0].AllocatedResources, "").String()
}

func offeredCPUs(f *testFramework) int64 {
	return bagOf(f.offers()["agent1"].Resources, "").scalar("cpus") / 1000
}

func TestNeighborTask_TakesOnlyFreeResources(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	require.False(t, c.startNeighborTask("t", "other", "cpus:5"), "more than the agent has")
	require.False(t, c.startNeighborTask("t", "other", "cpus(other):1"), "a reservation that the agent lacks")
	require.True(t, c.startNeighborTask("t", "other", "cpus:3"))
	require.False(t, c.startNeighborTask("t", "other", "cpus:1"), "an ID in use")
	require.Equal(t, "cpus(allocated: other):3", c.allocated())

	f := c.subscribe("")
	require.EqualValues(t, 1, offeredCPUs(f))
	require.False(t, c.startNeighborTask("u", "other", "cpus:1"), "in an outstanding offer")

	f.decline(f.offers()["agent1"], refuseSeconds(3600))
	c.m.EndNeighborTask(c.now, "agent1", "t")
	c.advance(time.Second)
	require.EqualValues(t, 4, offeredCPUs(f))
	require.Empty(t, c.allocated())
	c.requireResourcesBalanced()
}

func TestNeighborTask_CountsTowardItsRole(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	require.True(t, c.startNeighborTask("t", "a", "cpus:1"))
	f := c.subscribe("", func(info *mesos.FrameworkInfo) { info.Roles = []string{"a", "b"} })
	require.Equal(t, "b", f.offers()["agent1"].AllocationInfo.GetRole())
}

func TestNeighborTask_LastsAsLongAsTheAgentID(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	require.True(t, c.startNeighborTask("t", "other", "cpus:1"))
	require.True(t, c.startNeighborTask("u", "other", "cpus:2"))
	c.restartMaster(time.Second)
	require.Equal(t, "cpus(allocated: other):3", c.allocated())

	c.stopAgent("agent1")
	c.advance(time.Hour) // unreachable
	c.m.EndNeighborTask(c.now, "agent1", "u")
	c.startAgent("agent1")
	require.Equal(t, "cpus(allocated: other):1", c.allocated())

	c.stopAgent("agent1")
	clear(c.records["agent1"])
	c.startAgent("agent1")
	require.Empty(t, c.allocated())
	share, _ := c.m.master.alloc.branchShare("other")
	require.Zero(t, share)
	c.requireResourcesBalanced()
}
