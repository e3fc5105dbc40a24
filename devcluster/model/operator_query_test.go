package model

import (
	"testing"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	operator "github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/stretchr/testify/require"
)

func TestAllocatedResources_FollowTasksAndExecutors(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	requireMilliCPUs := func(want int64) {
		t.Helper()
		state := c.operate(&operator.Call{Type: operator.Call_GET_STATE}).Master.GetState
		require.Equal(t, want, bagOf(state.GetAgents.Agents[0].AllocatedResources, "").scalar("cpus"))
		require.Equal(t, want, bagOf(state.GetFrameworks.Frameworks[0].AllocatedResources, "").scalar("cpus"))
	}
	f := c.subscribe("")
	o := f.offers()["agent1"]
	info := testTask("t", "e", o.AgentID)
	info.Executor.Resources = bag{{name: "cpus", milli: 500}}.proto()
	f.launch(o, info)
	requireMilliCPUs(1500)
	x := c.container("e").start()
	x.update("t", mesos.TASK_FINISHED)
	requireMilliCPUs(500)
	_, statuses := f.updates()
	f.acknowledge(statuses[0])
	requireMilliCPUs(500)
	x.exit(0)
	requireMilliCPUs(0)
}
