package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// A deploy that is paused or waits does not count as moving.
func TestRolloutState(t *testing.T) {
	t.Parallel()
	const moving, gate = record.RolloutPhase_ROLLOUT_PHASE_MOVING, record.RolloutPhase_ROLLOUT_PHASE_GATE
	require.Equal(t, "moving", rolloutState(&record.Job{}, &record.Rollout{Phase: moving}))
	require.Equal(t, "waiting", rolloutState(&record.Job{}, &record.Rollout{Phase: gate}))
	require.Equal(t, "paused", rolloutState(&record.Job{}, &record.Rollout{Phase: moving, Pause: 1}))
	require.Equal(t, "paused", rolloutState(&record.Job{Paused: true}, &record.Rollout{Phase: moving}))
}
