package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFeatures_MayBeUsedWhileAllKnowThem(t *testing.T) {
	t.Parallel()
	c, err := Load(Config{}, func(func(string, Record) bool) {})
	require.NoError(t, err)
	now := int64(1)
	step := func(events ...Input) {
		now++
		c.Step(now, events)
	}
	step(Elected{Scheduler: "test", Incarnation: "i1"})
	require.False(t, c.hasFeature("a"), "nothing is known of the others yet")
	step(Features{Names: []string{"a", "b"}})
	require.True(t, c.hasFeature("a"))
	require.False(t, c.hasFeature("c"))
	require.Equal(t, []string{"a", "b"}, c.Observe().Features)
	step(Features{Names: []string{"b"}})
	require.False(t, c.hasFeature("a"), "an older scheduler has come")
	require.True(t, c.hasFeature("b"))
}
