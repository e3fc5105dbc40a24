package core

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const frozenForItsDisk = "frozen by ann: bad disk"

var rackOne = []string{"rack=r1"}

// holdOn returns the state that the durable records give a machine.
func (w *world) holdOn(host string) hold.State {
	m, _ := w.records[record.HeldMachineKey(host)].(*record.HeldMachine)
	return hold.Effective(m, func(key string) *record.HoldRequest {
		r, _ := w.records[key].(*record.HoldRequest)
		return r
	})
}

func (w *world) waitsForTurn(host string) bool { return w.holdOn(host).Phase == hold.Waiting }

func (w *world) countHoldRecords() (n int) {
	for key := range w.records {
		if kind := record.KindOf(key); kind == record.PrefixHoldRequest || kind == record.PrefixHeldMachine {
			n++
		}
	}
	return n
}

func TestHolds_OfAMachineOutlastThoseOfItsRack(t *testing.T) {
	own := map[string]HoldAgents{"frozen": {}, "drained": {Drain: true}, "decommissioned": {Decommission: true}}
	ofRack := map[string]HoldAgents{
		"timed freeze": {Until: minute},
		"timed drain":  {Drain: true, Until: minute},
		"timed batch":  {Drain: true, Until: minute, Batch: 1},
		"freeze":       {},
		"drain":        {Drain: true},
		"decommission": {Decommission: true},
	}
	for state, first := range own {
		for name, second := range ofRack {
			t.Run(state+"/"+name, func(t *testing.T) {
				c := parallelCluster(t, 1)
				first, second := first, second
				first.Hosts, first.Reason = []string{"a0"}, "bad disk"
				c.must(first)
				c.failOver()
				c.run(1)
				second.Areas = rackOne
				if second.Until != 0 {
					second.Until += c.now
				}
				c.must(second)
				c.failOver()
				require.NotEmpty(t, c.holdOn("a1").Holds)
				if second.Until == 0 {
					c.must(ReleaseAgents{Areas: rackOne})
				}
				c.run(2 * 60)
				c.failOver()
				c.must(c.service(frontend, 1, `"instances":2`))
				require.Equal(t, state+" by ann: bad disk", c.core.placer.HoldReason("a0"))
				require.Empty(t, c.agent("a0").tasks)
				require.Len(t, c.agent("a1").tasks, 2)

				c.must(ReleaseAgents{Hosts: first.Hosts, Areas: rackOne})
				require.Zero(t, c.countHoldRecords())
			})
		}
	}
}

func TestHolds_ReplaceOthersOnlyByNameAndForAtLeastAsLong(t *testing.T) {
	freeze, drain, decommission := HoldAgents{}, HoldAgents{Drain: true}, HoldAgents{Decommission: true}
	for name, test := range map[string]struct {
		first, second HoldAgents
		want          int // holds
	}{
		"a freeze stops a drain":          {drain, freeze, 1},
		"a drain follows a freeze":        {freeze, drain, 1},
		"a drain keeps a decommission":    {decommission, drain, 2},
		"a freeze keeps a decommission":   {decommission, freeze, 2},
		"a timed freeze keeps a freeze":   {freeze, HoldAgents{Until: minute}, 2},
		"a timed freeze keeps a drain":    {drain, HoldAgents{Until: minute}, 2},
		"a timed drain keeps a freeze":    {freeze, HoldAgents{Drain: true, Until: minute}, 2},
		"a freeze by condition":           {drain, HoldAgents{Selection: SelectedByCondition}, 2},
		"a drain by condition":            {freeze, HoldAgents{Drain: true, Selection: SelectedByCondition}, 2},
		"a drain that also names an area": {freeze, HoldAgents{Drain: true, Areas: []string{"rack=r9"}}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 1)
			for _, op := range []HoldAgents{test.first, test.second} {
				op.Hosts = []string{"a0"}
				if op.Until != 0 {
					op.Until += c.now
				}
				c.must(op)
			}
			require.Len(t, c.holdOn("a0").Holds, test.want)
			c.run(60)
			require.NotEmpty(t, c.core.placer.HoldReason("a0"))
		})
	}
}

func TestFreeze_InheritsNoEnd(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(HoldAgents{Hosts: []string{"a0"}, Until: c.now + minute})
	c.must(HoldAgents{Hosts: []string{"a0"}, Reason: "bad disk"})
	require.Zero(t, c.holdOn("a0").Until)
	c.run(60)
	require.Equal(t, frozenForItsDisk, c.core.placer.HoldReason("a0"))
	require.Len(t, c.holdOn("a0").Holds, 1)
}

func TestActivate_EndsADrainBeforeADecommission(t *testing.T) {
	c := parallelCluster(t, 1)
	host := []string{"a0"}
	c.must(HoldAgents{Hosts: host, Decommission: true})
	c.must(HoldAgents{Areas: rackOne, Drain: true})
	c.must(ReleaseAgents{Hosts: host})
	require.Equal(t, "decommissioned by ann", c.core.placer.HoldReason("a0"))
	c.must(ReleaseAgents{Hosts: host})
	c.failOver()
	c.run(1)
	require.Empty(t, c.core.placer.HoldReason("a0"))
	require.Equal(t, "drained by ann", c.core.placer.HoldReason("a1"))
}

func TestActivate_EndsAFreezeBeforeADecommission(t *testing.T) {
	c := parallelCluster(t, 1)
	host := []string{"a0"}
	c.must(HoldAgents{Hosts: host, Decommission: true})
	c.must(HoldAgents{Hosts: host})
	c.must(ReleaseAgents{Hosts: host})
	require.Equal(t, "decommissioned by ann", c.core.placer.HoldReason("a0"))
	c.must(ReleaseAgents{Hosts: host})
	require.Empty(t, c.core.placer.HoldReason("a0"))
}

func TestDecommission_EndsWithTheHoldsThatLedToIt(t *testing.T) {
	w := newLeaderWorld(t)
	w.do("agents a1 cpus=4 mem=4096")
	w.do("freeze host-a1 bad disk")
	w.do("decommission host-a1 bad disk")
	w.step(ListingAgents{}, Agents{Agents: []placement.Agent{{ID: "a2", Host: "host-a1", Active: true}}})
	require.Zero(t, w.countHoldRecords())
}

func TestHolds_OfAnAreaApplyFromTheFirstOffer(t *testing.T) {
	w := newLeaderWorld(t)
	w.do("agents a1 cpus=4 mem=4096 rack=r1")
	w.do("freeze rack=r1 new switch")
	w.do(`put {"job":"web/prod/shop","kind":"service"}`)
	w.do("offer a2 cpus=4 mem=4096 rack=r1")
	require.Equal(t, hold.Frozen, w.holdOn("host-a2").Phase)
	require.Empty(t, w.core.placer.TasksOn("host-a2"))
}

func TestHolds_AreBounded(t *testing.T) {
	for name, op := range map[string]HoldAgents{"host": {Hosts: []string{"a0"}}, "area": {Areas: rackOne}} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 1)
			op.Until = c.now + 60*minute
			c.must(op)
			records := c.countHoldRecords()
			for range 2 * hold.MaxRequests {
				op.Until = c.now + 60*minute
				c.must(op)
			}
			require.Equal(t, records, c.countHoldRecords(), "a repetition replaces the original")
			require.Equal(t, op.Until, c.holdOn("a0").Until)

			for i := range hold.MaxRequests - 1 {
				op.Reason = fmt.Sprint("ticket ", i)
				c.must(op)
			}
			c.must(op)
			op.Reason = "one more"
			require.Contains(t, c.try(op), "has 16 different holds of this kind")
			require.Len(t, c.holdOn("a0").Holds, hold.MaxRequests)
			op.Drain = true
			c.must(op)
		})
	}
}

func TestActivate_CostsNoMoreInALargeBatch(t *testing.T) {
	const machines = 10_000
	var agents []placement.Agent
	var hosts []string
	for i := range machines {
		host := fmt.Sprintf("h%05d", i)
		hosts = append(hosts, host)
		agents = append(agents, placement.Agent{ID: host, Host: host, Active: true,
			Attributes: placement.Attributes{{Name: "rack", Value: "r1"}}})
	}
	for name, op := range map[string]HoldAgents{"hosts": {Hosts: hosts}, "area": {Areas: rackOne}} {
		t.Run(name, func(t *testing.T) {
			c, err := Load(Config{}, func(func(string, Record) bool) {})
			require.NoError(t, err)
			c.Step(1, []Input{Elected{Scheduler: "s1", Incarnation: "abcd"}, Agents{Agents: agents}})
			op.Drain, op.Batch = true, 2
			c.Step(2, []Input{Request{ID: 1, Actor: "ann", Op: op}})
			require.Less(t, c.StepCost().Bytes, 200*machines)
			for i, host := range hosts[:200] {
				activate := Request{ID: uint64(i + 2), Actor: "ann", Op: ReleaseAgents{Hosts: []string{host}}}
				allocations := allocationsOf(func() { c.Step(3, []Input{activate}) })
				require.Less(t, c.StepCost().Bytes, 600)
				require.Less(t, allocations, uint64(machines/10))
				require.True(t, c.placer.IsDraining(hosts[i+2]))
			}
		})
	}
}

// allocationsOf counts the objects that a function allocates. No other test may run meanwhile.
func allocationsOf(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.Mallocs - before.Mallocs
}

func TestDrain_KeepsAFreeze(t *testing.T) {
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
			c.must(HoldAgents{Hosts: []string{"a1"}, Drain: true, DrainTimeout: minute, Until: test.drain.Until})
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

func TestDrain_OutlastsTheFreezeOfItsRack(t *testing.T) {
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

func TestHolds_OfTheLastReleaseMoveNoTask(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, onFirst))
	task := c.ready(frontend)[0]
	drain := &record.Hold{Drain: true, By: "ann", At: c.now, Area: "rack=r1", Patience: 1000}
	c.records[record.AreaHoldKey("rack=r1")] = &record.AreaHold{Area: "rack=r1", Hold: drain}
	c.records[record.HoldKey("a0")] = &record.Hold{Host: "a0", Agent: "a0", By: "ann", At: c.now, Reason: "bad disk"}
	c.migrate()
	c.failOver()
	c.run(30)
	require.Equal(t, frozenForItsDisk, c.core.placer.HoldReason("a0"))
	require.Equal(t, "drained by ann", c.core.placer.HoldReason("a1"))
	require.Equal(t, task.Id, c.ready(frontend)[0].Id)
	require.False(t, c.ready(frontend)[0].Replace)
}

func TestHolds_DrainEndsOnlyItsAuthorsFreeze(t *testing.T) {
	for author, want := range map[string]hold.Phase{"ann": hold.Active, "bob": hold.Frozen} {
		t.Run(author, func(t *testing.T) {
			c, host := parallelCluster(t, 1), []string{"a0"}
			c.must(HoldAgents{Hosts: host, Reason: "bad disk"})
			c.play(Request{ID: 1 << 20, Actor: author, Op: HoldAgents{Hosts: host, Drain: true}})
			require.True(t, c.holdOn("a0").MovesTasks())
			c.must(ReleaseAgents{Hosts: host})
			require.Equal(t, want, c.holdOn("a0").Phase)
		})
	}
}
