package core

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func TestPullImage_WaitsForAnOfferOfItsAgent(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.pass(minute)
	offer := func(agent string) []Call {
		free := placement.Amounts{CPUs: 1000, Memory: 1e6}
		calls := c.step(Offers{[]placement.Offer{{ID: "of-" + agent, Agent: agent, Host: agent, Free: free}}}).Calls
		return slices.DeleteFunc(calls, func(call Call) bool { _, ok := call.(Accept); return !ok })
	}
	require.Contains(t, c.step(PullImage{Task: "pull-1", Agent: "a1", Image: "app:1"}).Calls, Revive{})
	require.Empty(t, offer("a0"))
	launch := offer("a1")[0].(Accept).Launches[0]
	require.True(t, launch.PullOnly)
	require.Equal(t, "app:1", launch.Spec.Image)

	c.step(PullImage{Task: "pull-2", Agent: "late", Image: "app:1"})
	c.pass(PullOfferTimeout)
	require.Empty(t, offer("late"))
}
