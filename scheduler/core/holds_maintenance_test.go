package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// scheduleMaintenance announces a window of an hour for an agent, which begins after a delay in ms.
func (c *storageCluster) scheduleMaintenance(agent string, delay int64) {
	c.maintenance[c.agent(agent)] = placement.Window{From: c.now + delay, Until: c.now + delay + 60*minute}
	c.run(1)
}

func TestMaintenance_StopsAndRestartsADatabaseOnAFrozenMachine(t *testing.T) {
	c := withDatabase(t, 1)
	v := c.volumes()[0]
	c.must(HoldAgents{Hosts: []string{v.Host}, Reason: "bad disk"})
	c.scheduleMaintenance(v.Agent, 6*minute)
	c.run(6 * 60)
	require.Empty(t, c.ready(database))

	clear(c.maintenance)
	c.run(30)
	require.Len(t, c.ready(database), 1)
	require.Equal(t, "frozen by ann: bad disk", c.core.placer.HoldReason(v.Host))
}

func TestMaintenance_ActivationEndsOnlyTheHoldsOfUsers(t *testing.T) {
	c := parallelCluster(t, 1)
	hosts := []string{"a0"}
	c.must(HoldAgents{Hosts: hosts})
	c.scheduleMaintenance("a0", 30*minute)
	drain := c.holdOn("a0").Lead
	require.Equal(t, hold.Maintenance, drain.Kind)
	c.must(ReleaseAgents{Hosts: hosts})
	require.Equal(t, drain.At, c.holdOn("a0").Lead.At)
	require.Contains(t, c.try(ReleaseAgents{Hosts: hosts}), "take it out of Mesos's maintenance schedule")

	clear(c.maintenance)
	c.run(1)
	require.Empty(t, c.core.holds.byHost)
}

func TestMaintenance_ContinuesWhileTheMasterDoesNotListTheAgent(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, onFirst))
	c.scheduleMaintenance("a0", 30*minute)
	c.agent("a0").up = false
	c.failOver()
	c.run(5)
	require.True(t, c.core.placer.IsDraining("a0"))
}

func TestMaintenance_GivesItsDeadlineToAUsersDrain(t *testing.T) {
	for _, when := range []string{"drained before", "drained after", "cancelled"} {
		t.Run(when, func(t *testing.T) {
			c := withDatabase(t, 1)
			v := c.volumes()[0]
			drain := HoldAgents{Hosts: []string{v.Host}, Drain: true}
			if when == "drained before" {
				c.must(drain)
			}
			c.scheduleMaintenance(v.Agent, 6*minute)
			if when != "drained before" {
				c.must(drain)
			}
			c.failOver()
			c.run(5 * 60)
			require.Len(t, c.ready(database), 1)
			if when == "cancelled" {
				clear(c.maintenance)
			}
			c.run(2 * 60)
			require.Equal(t, when == "cancelled", len(c.ready(database)) == 1)
			require.Equal(t, "drained by ann", c.core.placer.HoldReason(v.Host))
		})
	}
}

func TestDrain_KeepsItsDeadlineInABatchedDecommission(t *testing.T) {
	c := withDatabase(t, 1)
	hosts := []string{c.volumes()[0].Host}
	c.must(HoldAgents{Hosts: hosts, Drain: true, DrainTimeout: minute})
	c.run(30)
	c.must(HoldAgents{Hosts: hosts, Decommission: true, Batch: 1})
	c.run(40)
	require.Empty(t, c.ready(database))
}
