package reconcile

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The notation is in notation_test.go. Unless an example says otherwise, all limits are 1, and the cluster has capacity.
var examples = []example{
	{name: "a steady instance needs nothing",
		given: []string{"v1: a v1 ready"}},
	{name: "an empty instance starts",
		given: []string{"v1:"},
		want:  []string{"start 0 v1"}},
	{name: "it waits for the end of its last task",
		given: []string{"v1: a v1 starting stopping"}},
	{name: "an instance without a goal stops",
		given: []string{": a v1 ready, b v2 pending"},
		want:  []string{"stop a: surplus", "stop b: surplus"}},
	{name: "but not the last endpoint during an update",
		given: []string{": a v1 ready", ": b v1 ready", "now=v2: c v2 starting"},
		want:  []string{"stop a: surplus", "wait b: endpoint"}},
	{name: "not even if that is unready, or drained",
		given: []string{": a v1 unready drain", "now=v2: b v2 starting"},
		want:  []string{"wait a: endpoint"}},
	{name: "unless a wanted instance needs its capacity", cluster: full,
		given: []string{": a v1 ready", "now=v2: b v2 pending"},
		want:  []string{"stop a: surplus"}},

	{name: "an update starts first, within the surge",
		given: []string{"v1 now=v2: a v1 ready", "v1 now=v2: b v1 ready", "v1 later=v2: c v1 ready"},
		want:  []string{"wait a: replacement", "start 0 v2", "wait b: surge"}},
	{name: "a ready task takes over, even in a paused deploy",
		given: []string{"v1 paused=v2: a v1 ready, b v2 ready"},
		want:  []string{"stop a: replaced"}},
	{name: "a crashed task restarts while its successor is unready",
		given: []string{"v1 now=v2: b v2 starting"},
		want:  []string{"start 0 v1"}},
	{name: "the leftover of a replaced deploy stops, and frees the surge",
		given: []string{"v2 now=v3: a v2 ready", "v1 later=v3: b v1 ready, c v2 starting"},
		want:  []string{"stop c: obsolete", "wait a: replacement", "start 0 v3"}},
	{name: "a crash-looping task needs no surge",
		given: []string{"v1 now=v2: a v1 pending broken"}, limits: &Limits{},
		want: []string{"stop a: update", "start 0 v2"}},

	{name: "a full cluster makes an update stop first", cluster: full,
		given: []string{"v1 now=v2: a v1 ready, b v2 pending"},
		want:  []string{"stop a: update needs capacity"}},
	{name: "unless another instance is about to free capacity", cluster: full,
		given: []string{"v1 now=v2: a v1 ready, b v2 pending", "v1 now=v2: c v1 ready, d v2 starting"},
		want:  []string{"wait a: replacement", "wait c: replacement"}},
	{name: "no task stops for a version that fits nowhere", cluster: tooSmall, stopFirst: true,
		given: []string{"v1 now=v2: a v1 unready"},
		want:  []string{"wait a: placement"}},
	{name: "not even a broken one", cluster: tooSmall, stopFirst: true,
		given: []string{"v1 now=v2: a v1 starting broken"},
		want:  []string{"wait a: placement"}},
	{name: "unready tasks stop no faster than ready ones", stopFirst: true,
		given: []string{"v1 now=v2: a v1 unready", "v1 now=v2: b v1 unready"},
		want:  []string{"stop a: update", "wait b: availability"}},
	{name: "a limit of 0 protects a task that is unready or restarting", cluster: full, limits: &Limits{},
		given: []string{"v1 now=v2: a v1 unready broken, b v2 pending", "v1 now=v2: c v2 pending, d v1 starting"},
		want:  []string{"wait a: availability", "wait d: availability"}},
	{name: "two versions that must not overlap are not both pending", stopFirst: true,
		given: []string{"v1 paused=v2: a v2 pending, b v1 pending"},
		want:  []string{"stop a: postponed"}},
	{name: "a broken instance that uses up the budget goes first", stopFirst: true,
		given: []string{"v1 now=v2: a v1 ready", "v1 later=v2: b v1 starting broken"},
		want:  []string{"wait a: availability", "stop b: update"}},
	{name: "one that may recover does not", stopFirst: true,
		given: []string{"v1 now=v2: a v1 ready", "v1 later=v2: b v1 starting"},
		want:  []string{"wait a: availability"}},

	{name: "a drain adds a third task to an instance in an update",
		given: []string{"v1 now=v2: a v1 ready drain, b v2 starting"},
		want:  []string{"wait a: replacement", "wait a: replacement", "start 0 v1"}},
	{name: "a drain and an update share the budget, and the drain goes first", stopFirst: true,
		given: []string{"v1 now=v2: a v1 ready", "v1 later=v2: b v1 ready drain"},
		want:  []string{"stop b: marked", "wait a: availability"}},
	{name: "one unready instance does not block a drain",
		given: []string{"v1: a v1 unready drain, b v1 starting", "v1: c v1 ready"},
		want:  []string{"stop a: marked"}},
	{name: "an outage of all instances does",
		given: []string{"v1: a v1 unready drain, b v1 starting", "v1: c v1 unready"},
		want:  []string{"wait a: replacement"}},
	{name: "an unready instance does not keep two tasks while another has none", cluster: full,
		given: []string{"v1: a v1 unready broken drain, b v1 starting", "v1: c v1 pending"},
		want:  []string{"wait a: replacement", "stop b: yields"}},
	{name: "a rebalance gives up without capacity", cluster: full,
		given: []string{"v1: a v1 ready rebalance, b v1 pending"},
		want:  []string{"stop b: move cancelled"}},
	{name: "a cancelled drain needs no replacement",
		given: []string{"v1: a v1 ready, b v1 pending"},
		want:  []string{"stop b: redundant"}},

	{name: "both sets of a blue-green deploy stay complete",
		given: []string{"v1 standby=v2: a v2 ready", "v1 standby=v2:"},
		want:  []string{"start 0 v1", "start 1 v1", "start 1 v2"}},
	{name: "the kept set frees capacity for the one that serves, one task at a time", cluster: full,
		given: []string{"v2 kept=v1: a v1 ready, b v2 ready", "v2 kept=v1: c v1 ready, d v2 pending"},
		want:  []string{"stop c: yields"}},
	{name: "a standby task does not make its instance available", cluster: full,
		given: []string{"v1 standby=v2: a v1 ready restart, b v2 ready, c v1 pending",
			"v1 standby=v2: d v2 ready, e v1 starting"},
		want: []string{"wait a: availability"}},
}

func TestExamples(t *testing.T) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			service := e.service(t)
			var got []string
			for action := range Reconcile(service, e.cluster) {
				got = append(got, format(action))
			}
			require.Equal(t, e.want, got)
			require.Equal(t, e.service(t), service, "the input stays as it was")
		})
	}
}
