package disruption

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAllows(t *testing.T) {
	of := func(p Purpose, l Level) Stop { return Stop{Purpose: p, Task: l, Instance: l} }
	broken := func(p Purpose, l Level) Stop { return Stop{Purpose: p, Task: l, Instance: l, IsBroken: true} }
	for _, e := range []struct {
		name   string
		stop   Stop
		others []Level
		limit  int
		want   bool
	}{
		{"the first instance stops", of(Update, Available), nil, 1, true},
		{"the second waits", of(Update, Available), []Level{Down}, 1, false},
		{"also for one that is unready", of(Restart, Available), []Level{Recovering}, 1, false},
		{"a fix may replace one of several unready tasks", of(Update, Recovering), []Level{Recovering}, 1, true},
		{"but only one", of(Update, Recovering), []Level{Down}, 1, false},
		{"a move fixes nothing", of(Move, Recovering), []Level{Recovering}, 1, false},
		{"an instance does not count against itself", of(Move, Recovering), nil, 1, true},
		{"an eviction waits even if the task is only starting", of(Eviction, Down), []Level{Recovering}, 1, false},
		{"but not if it is broken", broken(Eviction, Down), []Level{Down}, 0, true},
		{"a limit of 0 protects an unready task", of(Restart, Recovering), nil, 0, false},
		{"until it is broken", broken(Restart, Recovering), nil, 0, true},
		{"and never one that is down", of(Update, Down), []Level{Down}, 0, true},
	} {
		b := Budget{Limit: e.limit}
		if e.stop.Purpose == Update {
			b = Budget{UpdateLimit: e.limit}
		}
		for _, level := range append(e.others, e.stop.Instance) {
			b.Instances[level]++
		}
		require.Equal(t, e.want, b.Allows(e.stop), e.name)
	}
}

func TestAllows_CountsDisconnectedInstances(t *testing.T) {
	b := Budget{Limit: 1, Disconnected: 1}
	stop := Stop{Purpose: Move, Task: Available, Instance: Available}
	require.False(t, b.Allows(stop))
	stop.IsDisconnected = true
	require.True(t, b.Allows(stop), "except against themselves")
}
