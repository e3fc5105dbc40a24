package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const frozenForItsDisk = "frozen by ann: bad disk"

func TestDrain_OnlySuspendsAFreeze(t *testing.T) {
	both, rack := []string{"a0", "a1"}, []string{"rack=r1"}
	for name, test := range map[string]struct {
		drain HoldAgents
		end   *ReleaseAgents // nil if the drain expires
	}{
		"by name":   {HoldAgents{Hosts: both}, &ReleaseAgents{Hosts: both}},
		"as a rack": {HoldAgents{Areas: rack}, &ReleaseAgents{Hosts: both, Areas: rack}},
		"on expiry": {HoldAgents{Hosts: both}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(HoldAgents{Hosts: []string{"a1"}, Reason: "bad disk"})
			test.drain.Drain, test.drain.Until = true, c.now+minute
			c.must(test.drain)
			c.must(HoldAgents{Hosts: []string{"a1"}, Drain: true, DrainTimeout: minute})
			c.failOver()
			require.True(t, c.core.placer.IsDraining("a1"))
			if test.end != nil {
				c.must(*test.end)
			} else {
				c.run(61)
			}
			require.Empty(t, c.core.placer.HoldReason("a0"))
			require.Equal(t, frozenForItsDisk, c.core.placer.HoldReason("a1"))

			c.must(ReleaseAgents{Hosts: []string{"a1"}})
			require.Empty(t, c.core.holds.byHost)
		})
	}
}

func TestDrain_AFrozenMachineGetsNoTasksBeforeItsTurn(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(HoldAgents{Hosts: []string{"a1"}, Reason: "bad disk", Until: c.now + 2*minute})
	c.must(HoldAgents{Hosts: []string{"a0", "a1"}, Drain: true, Batch: 1})
	c.must(c.service(frontend, 1))
	c.run(10)
	require.Empty(t, c.agent("a1").tasks)
	c.run(90)
	require.Len(t, c.agent("a1").tasks, 1, "the freeze has expired")
}

func TestDrain_KeepsAFreezeThroughAMaintenance(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(HoldAgents{Hosts: []string{"a1"}, Reason: "bad disk"})
	c.must(HoldAgents{Hosts: []string{"a0", "a1"}, Drain: true, Batch: 1})
	c.scheduleMaintenance("a1", 30*minute)
	c.must(ReleaseAgents{Hosts: []string{"a1"}})
	clear(c.maintenance)
	c.run(1)
	require.Equal(t, frozenForItsDisk, c.core.placer.HoldReason("a1"))
}

func TestDrain_ASuspendedFreezeEndsWithThatOfItsRack(t *testing.T) {
	c := parallelCluster(t, 2)
	c.must(HoldAgents{Areas: []string{"rack=r1"}, Reason: "bad switch"})
	c.must(HoldAgents{Hosts: []string{"a0", "a1", "a2"}, Drain: true})
	c.must(ReleaseAgents{Hosts: []string{"a0"}})
	require.Equal(t, "frozen by ann: bad switch", c.core.placer.HoldReason("a0"))

	c.must(ReleaseAgents{Areas: []string{"rack=r1"}})
	require.True(t, c.core.placer.IsDraining("a2"))
	c.must(ReleaseAgents{Hosts: []string{"a1", "a2"}})
	require.Empty(t, c.core.holds.byHost)
}

func TestDrain_KeepsADecommission(t *testing.T) {
	c := parallelCluster(t, 1)
	rack := []string{"rack=r1"}
	c.must(HoldAgents{Hosts: []string{"a0"}, Decommission: true, Reason: "bad disk"})
	c.must(HoldAgents{Areas: rack, Drain: true, Batch: 1, Until: c.now + minute, Reason: "new kernel"})
	require.True(t, c.core.placer.IsDraining("a1"), "the empty machine takes no place in the batch")
	c.run(61)
	c.must(ReleaseAgents{Areas: rack})
	require.Equal(t, "decommissioned by ann: bad disk", c.core.placer.HoldReason("a0"))
}

// Freezing all machines first keeps tasks from moving to one that is drained next.
func TestDrain_ReplacesTheFreezeOfAllItsMachines(t *testing.T) {
	c := parallelCluster(t, 1)
	both := []string{"a0", "a1"}
	c.must(HoldAgents{Hosts: both})
	c.must(HoldAgents{Hosts: both, Drain: true})
	c.must(ReleaseAgents{Hosts: both})
	require.Empty(t, c.core.holds.byHost)
}
