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

func TestState_IsOver(t *testing.T) {
	s := State{Agents: 10, Return: Return{}.Extended(hour)}
	require.False(t, s.IsOver(9, hour+89*second), "the last one is awaited")
	require.True(t, s.IsOver(6, hour+90*second))
	require.False(t, s.IsOver(5, 12*hour-1))
	require.True(t, s.IsOver(0, 12*hour))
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
