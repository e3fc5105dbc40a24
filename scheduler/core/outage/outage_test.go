package outage

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const second, minute, hour = 1000, 60_000, 3600_000

func TestBegins(t *testing.T) {
	require.False(t, Begins(1, 0), "a single machine")
	require.False(t, Begins(100, 200), "one zone of three")
	require.False(t, Begins(100, 100), "one zone of two")
	require.True(t, Begins(2, 1))
}

func TestState_EndsAt(t *testing.T) {
	quiet := State{Agents: 10, LastLossAt: minute}
	returning := State{Agents: 10, LastLossAt: minute, Return: Return{}.Extended(hour)}
	for name, e := range map[string]struct {
		state   State
		cluster Cluster
		want    int64
	}{
		"nothing is unreachable":  {returning, Cluster{}, hour},
		"most are back":           {quiet, Cluster{Present: 6, Unreachable: 1}, hour},
		"the last one is awaited": {returning, Cluster{Present: 9, Unreachable: 1}, hour + 90*second},
		"half are back":           {quiet, Cluster{Present: 5, Unreachable: 2, Spared: 1}, 12 * hour},
		"only spared tasks":       {quiet, Cluster{Present: 4, Unreachable: 2, Spared: 2}, 31 * minute},
		"and a recent return":     {returning, Cluster{Present: 4, Unreachable: 2, Spared: 2}, 91*minute + 30*second},
		"no agent at all":         {quiet, Cluster{Unreachable: 2, Spared: 2}, 12 * hour},
	} {
		require.Equal(t, e.want, e.state.EndsAt(e.cluster, hour), name)
	}
}

func TestReturn_EndsDespiteAFlappingAgent(t *testing.T) {
	var r Return
	var gaps []int64
	for now := int64(hour); now < hour+6*minute; now += 10 * second {
		if r = r.Extended(now); !r.IsOngoing(now) {
			gaps = append(gaps, (now-hour)/second)
		}
	}
	require.Equal(t, []int64{300, 310, 320}, gaps)
}

func TestStaysRouted(t *testing.T) {
	losses := Losses{First: hour, Last: hour + minute}
	dropped, kept := Endpoint{UnreachableAt: hour}, Endpoint{UnreachableAt: hour, IsKept: true}
	short := Service{Confirmed: 1, Needed: 2}
	for _, e := range []struct {
		name     string
		endpoint Endpoint
		service  Service
		losses   Losses
		now      int64
		want     bool
	}{
		{"no outage", dropped, short, Losses{}, hour, false},
		{"one of the first few", dropped, short, losses, losses.Last, true},
		{"lost before the outage", Endpoint{UnreachableAt: minute}, short, losses, losses.Last, false},
		{"dropped long ago", dropped, short, losses, 2 * hour, false},
		{"most agents are back", kept, short, Losses{}, 2 * hour, true},
		{"enough instances", kept, Service{Confirmed: 2, Needed: 2}, losses, hour, false},
		{"none is never enough", kept, Service{}, losses, hour, true},
		{"replaced", Endpoint{UnreachableAt: hour, IsKept: true, IsReplaced: true}, short, losses, hour, false},
		{"just within the limit", kept, short, losses, 13*hour - 1, true},
		{"at the limit", kept, short, losses, 13 * hour, false},
	} {
		require.Equal(t, e.want, StaysRouted(e.endpoint, e.service, e.losses, e.now), e.name)
	}
}
