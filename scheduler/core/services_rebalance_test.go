package core

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A user can rebalance a service immediately, without waiting half a minute for each instance.
func TestRebalance_ByHand(t *testing.T) {
	c := newCluster(t, 3)
	c.rack("r3", false)
	c.deploy(`{"job":"web/prod/shop","kind":"service","instances":12,"ready":{"after":"1ms"},"spread":"rack"}`)
	c.pass(5 * minute)
	c.rack("r3", true)
	require.Equal(t, "6/6/0", c.racks("web/prod/shop"))

	query := func(op Rebalance) (moves []api.Move, audit *record.Audit) {
		c.requests++
		ready := c.step(Request{ID: c.requests, Actor: "ann", By: By{Operation: "rebalance"}, Op: op})
		require.Nil(t, ready.Replies[0].Err)
		for _, call := range ready.Calls {
			c.react(call)
		}
		c.play()
		for _, e := range ready.Events {
			if e.Type == "audit.write" {
				require.Equal(t, strings.Join(op.Jobs, " "), e.Object)
				audit = e.Audit
			}
		}
		return ready.Replies[0].Result.Moves, audit
	}
	op := Rebalance{Jobs: []string{"web/prod/shop"}, Plan: true}
	moves, audit := query(op)
	require.Len(t, moves, 1)
	require.Contains(t, moves[0].Reason, "has 6 instances")
	require.Nil(t, audit)
	op.Plan = false
	_, audit = query(op)
	require.NotNil(t, audit)
	c.pass(10_000)
	require.Equal(t, "4/4/4", c.racks("web/prod/shop"))
	moves, _ = query(op)
	require.Empty(t, moves)
}
