package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const rack = "rack=r1"

// heldAs is the comparable part of a machine's state.
type heldAs struct {
	phase           hold.Phase
	bar, area       string
	until, deadline int64
	batch           string
	holds, turns    int
}

func (all records) heldAs(host string) heldAs {
	m, _ := all[record.HeldMachineKey(host)].(*record.HeldMachine)
	s := hold.Effective(m, func(key string) *record.HoldRequest {
		r, _ := all[key].(*record.HoldRequest)
		return r
	})
	batch := s.Batch() + s.Queue.GetBatchId()
	return heldAs{s.Phase, s.BarReason(), s.Lead.GetArea(), s.Until, s.Deadline, batch, len(s.Holds), len(m.GetTurns())}
}

func TestState_SplitsHolds(t *testing.T) {
	const frozen, drained = "frozen by bob: bad disk", "drained by ann"
	freeze := &record.Hold{By: "bob", Reason: "bad disk", At: 1}
	rackDrain := &record.Hold{Drain: true, By: "ann", At: 2, Area: rack, Patience: 50}
	rackBatch := &record.Hold{Drain: true, By: "ann", At: 2, Area: rack, List: "7", Batch: 1, Waits: true, Lasts: 60}
	with := func(base *record.Hold, change func(*record.Hold)) *record.Hold {
		h := proto.CloneOf(base)
		change(h)
		return h
	}
	for name, test := range map[string]struct {
		machine, area *record.Hold
		except        []string
		want          heldAs
	}{
		"a timed freeze": {
			machine: with(freeze, func(h *record.Hold) { h.Until = 9 }),
			want:    heldAs{phase: hold.Frozen, bar: frozen, until: 9, holds: 1, turns: 1},
		},
		"an empty, decommissioned machine": {
			machine: &record.Hold{Drain: true, Decommission: true, By: "ann", DrainedAt: 5},
			want:    heldAs{phase: hold.Drained, bar: "decommissioned by ann", holds: 1, turns: 1},
		},
		"a rack's drain over a freeze": {
			area:    rackDrain,
			machine: with(rackDrain, func(h *record.Hold) { h.Deadline, h.Suspended = 52, freeze }),
			want:    heldAs{phase: hold.Draining, bar: drained, area: rack, deadline: 52, holds: 2, turns: 2},
		},
		"a rack's drain, repeated by name": {
			area:    rackDrain,
			machine: with(rackDrain, func(h *record.Hold) { h.At, h.Until, h.Deadline = 3, 90, 53 }),
			want:    heldAs{phase: hold.Draining, bar: drained, until: 90, deadline: 53, holds: 1, turns: 2},
		},
		"frozen while it waits": {
			area:    rackBatch,
			machine: with(rackBatch, func(h *record.Hold) { h.Suspended = freeze }),
			want:    heldAs{phase: hold.Waiting, bar: frozen, area: rack, batch: "7", holds: 2, turns: 2},
		},
		"its turn in a batch": {
			area:    rackBatch,
			machine: with(rackBatch, func(h *record.Hold) { h.Waits, h.Until = false, 70 }),
			want:    heldAs{phase: hold.Draining, bar: drained, area: rack, until: 70, batch: "7", holds: 1, turns: 1},
		},
		"frozen in its turn": {
			area: rackBatch, except: []string{"h"},
			machine: with(freeze, func(h *record.Hold) { h.List, h.Batch = "7", 1 }),
			want:    heldAs{phase: hold.Frozen, bar: frozen, batch: "7", holds: 1, turns: 2},
		},
		"activated again": {area: rackDrain, except: []string{"h", "h"}, want: heldAs{turns: 1}},
		"frozen in a drained rack": {
			area: rackDrain, machine: freeze,
			want: heldAs{phase: hold.Frozen, bar: frozen, holds: 1, turns: 2},
		},
		"decommissioned in a drained rack": {
			area:    rackDrain,
			machine: &record.Hold{Drain: true, Decommission: true, By: "ann"},
			want:    heldAs{phase: hold.Draining, bar: "decommissioned by ann", holds: 2, turns: 2},
		},
		"a maintenance over a batch over a freeze": {
			area: rackBatch,
			machine: &record.Hold{Drain: true, Planned: true, By: "Mesos", Until: 80, Deadline: 40,
				Suspended: with(rackBatch, func(h *record.Hold) { h.Suspended = freeze })},
			want: heldAs{phase: hold.Draining, bar: "drained by Mesos", deadline: 40, holds: 3, turns: 3},
		},
		"a drain with the deadline of a maintenance": {
			machine: &record.Hold{Drain: true, By: "ann", Deadline: 40},
			want:    heldAs{phase: hold.Draining, bar: drained, deadline: 40, holds: 2, turns: 2},
		},
	} {
		t.Run(name, func(t *testing.T) {
			before := records{
				record.KeyCluster:    &record.Cluster{},
				record.AgentKey("a"): &record.Agent{Id: "a", Host: "h", Attributes: []string{"rack", "r1"}},
			}
			if test.machine != nil {
				before[record.HoldKey("h")] = with(test.machine, func(h *record.Hold) { h.Host, h.Agent = "h", "a" })
			}
			if test.area != nil {
				before[record.AreaHoldKey(rack)] = &record.AreaHold{Area: rack, Hold: test.area, Except: test.except}
			}
			after := before.migrated(t)
			require.Equal(t, test.want, after.heldAs("h"))
			require.NotContains(t, after, record.HoldKey("h"))
			require.NotContains(t, after, record.AreaHoldKey(rack))
			require.Equal(t, test.area != nil, after[record.HoldRequestKey("", rack, 1)] != nil)
		})
	}
}

func TestState_KeepsTheHoldOfAGoneMachine(t *testing.T) {
	gone := &record.Hold{Host: "h", Agent: "a", Drain: true, Decommission: true, DrainedAt: 3, GoneAt: 5}
	after := records{record.KeyCluster: &record.Cluster{}, record.HoldKey("h"): gone}.migrated(t)
	m := after[record.HeldMachineKey("h")].(*record.HeldMachine)
	require.Equal(t, []int64{3, 5}, []int64{m.DrainedAt, m.GoneAt})
	require.Equal(t, "a", m.Turns[0].Agent)
}
