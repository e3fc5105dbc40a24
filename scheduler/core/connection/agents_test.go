package connection

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestApply_FollowsAnAgent(t *testing.T) {
	for name, e := range map[string]struct {
		events            []Event
		want              State
		returns, timeouts int
	}{
		"joins":                {[]Event{Offered, ListedActive}, Connected, 0, 0},
		"restarts":             {[]Event{ListedActive, ListedDisconnected, Offered, ListedActive}, Connected, 1, 0},
		"is reactivated":       {[]Event{ListedDeactivated, ListedDeactivated, Offered}, Connected, 1, 0},
		"is partitioned":       {[]Event{Offered, TaskUnreachable, Removed, ListedDisconnected}, Unreachable, 0, 0},
		"returns":              {[]Event{TaskUnreachable, Removed, NotListed, ListedActive}, Connected, 1, 0},
		"returns deactivated":  {[]Event{TaskUnreachable, ListedDeactivated}, Deactivated, 1, 0},
		"never returns":        {[]Event{Offered, TaskUnreachable, NotListed, Emptied}, Unlisted, 0, 0},
		"is lost while idle":   {[]Event{ListedActive, NotListed}, Unlisted, 0, 0},
		"shuts down":           {[]Event{Offered, TaskRemoved, ListedActive, NotListed}, ShutDown, 0, 0},
		"is removed after it":  {[]Event{Offered, TaskRemoved, Removed}, Unlisted, 0, 0},
		"reregisters":          {[]Event{ListedRecovered, Offered, Offered}, Reregistered, 1, 0},
		"is listed after it":   {[]Event{ListedRecovered, Offered, ListedActive}, Connected, 1, 0},
		"times out":            {[]Event{ListedRecovered, TaskUnreachable, Removed, NotListed}, Unreachable, 0, 1},
		"leaves again":         {[]Event{ListedRecovered, Offered, Removed, NotListed}, Unreachable, 1, 1},
		"is overdue":           {[]Event{ListedRecovered, ListedOverdue, Removed, TaskUnreachable}, Overdue, 0, 0},
		"reregisters late":     {[]Event{ListedOverdue, Offered}, Connected, 1, 0},
		"has another master":   {[]Event{ListedOverdue, Unsubscribed}, Unlisted, 0, 0},
		"keeps its connection": {[]Event{ListedRecovered, Offered, Unsubscribed}, Connected, 1, 0},
	} {
		var agents Agents
		var returns, timeouts int
		for _, event := range e.events {
			transition := agents.Apply("a1", event)
			if transition.IsReturn() {
				returns++
			}
			if transition.IsTimeout() {
				timeouts++
			}
		}
		require.Equal(t, e.want, agents.State("a1"), name)
		require.Equal(t, []int{e.returns, e.timeouts}, []int{returns, timeouts}, name)
		require.Equal(t, e.want.IsGivenUp(), agents.Any(State.IsGivenUp), name)
		require.Equal(t, e.want == Unlisted, len(agents.byID) == 0, name)
	}
}

func TestLoss_OutlastsListsAndSubscriptions(t *testing.T) {
	var agents Agents
	agents.Apply("a1", TaskUnreachable)
	for _, at := range []int64{20, 10, 30} {
		agents.RecordLoss("a1", at)
	}
	agents.ApplyToAll(Unsubscribed)
	agents.Apply("a1", ListedActive)
	require.Equal(t, map[string]int64{"a1": 10}, maps.Collect(agents.Losses))
	require.True(t, agents.ForgetLoss("a1"))
	require.False(t, agents.ForgetLoss("a1"))
	require.Empty(t, maps.Collect(agents.Losses))
}
