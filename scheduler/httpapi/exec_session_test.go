package httpapi

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestExecution_AJobCountsOnItsCommandIfItsPauseEnds(t *testing.T) {
	t.Parallel()
	timed := []*record.Timed{{Action: record.TimedAction_TIMED_ACTION_PAUSE, Until: 1}}
	paused, running := execution{wasPaused: true}, execution{}
	require.False(t, paused.isCountedOnBy(&record.Job{Paused: true}))
	require.True(t, paused.isCountedOnBy(&record.Job{}), "it was resumed")
	require.True(t, paused.isCountedOnBy(&record.Job{Paused: true, Timed: timed}), "it will resume itself")
	require.False(t, running.isCountedOnBy(&record.Job{}), "it was crash-looping")
	require.False(t, running.isCountedOnBy(nil), "it was removed")
}
