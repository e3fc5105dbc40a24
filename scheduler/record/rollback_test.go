package record_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestRollbackTarget(t *testing.T) {
	t.Parallel()
	const succeeded, failed = record.DeployState_DEPLOY_STATE_SUCCEEDED, record.DeployState_DEPLOY_STATE_FAILED
	deploys := slices.Values([]*record.Deploy{
		{Number: 1, Digest: "a", State: succeeded},
		{Number: 2, Digest: "b", State: succeeded},
		{Number: 3, Digest: "c", State: failed},
		{Number: 4, Digest: "d", State: succeeded},
		{Number: 5, Digest: "d", State: succeeded}, // a bounce
		{Number: 6, Digest: "e", State: succeeded},
	})
	for name, tt := range map[string]struct {
		current, requested, want uint32
		rollout                  *record.Rollout
		undo                     bool
	}{
		"the last one":                  {current: 6, want: 5},
		"not the same or a failed spec": {current: 5, want: 2},
		"no earlier one":                {current: 1},
		"the requested one":             {current: 6, requested: 3, want: 3},
		"a rollout":                     {current: 6, rollout: &record.Rollout{Back: 4}, want: 4, undo: true},
		"a rollout, by number": {
			current: 6, requested: 4, rollout: &record.Rollout{Back: 4}, want: 4, undo: true,
		},
		"past a rollout":                 {current: 6, requested: 1, rollout: &record.Rollout{Back: 4}, want: 1},
		"a rollout with nothing to undo": {current: 1, rollout: &record.Rollout{}, undo: true},
	} {
		job := &record.Job{Deploy: tt.current}
		to, undo := job.RollbackTarget(tt.requested, tt.rollout, deploys, noTasks, noInstances)
		require.Equal(t, tt.want, to, name)
		require.Equal(t, tt.undo, undo, name)
	}
}

func noTasks(func(*record.Task) bool) {}

func TestRollbackTarget_FinishesAFailedRollback(t *testing.T) {
	deploys := slices.Values([]*record.Deploy{
		{Number: 1, Digest: "old", State: record.DeployState_DEPLOY_STATE_SUCCEEDED},
		{Number: 2, Digest: "good", State: record.DeployState_DEPLOY_STATE_SUCCEEDED},
		{Number: 3, Digest: "bad", State: record.DeployState_DEPLOY_STATE_FAILED},
	})
	canary := &record.Task{Deploy: 3, State: record.TaskState_TASK_STATE_RUNNING}
	to, _ := (&record.Job{Deploy: 2}).RollbackTarget(0, nil, deploys, slices.Values([]*record.Task{canary}), noInstances)
	require.EqualValues(t, 2, to)

	paused := slices.Values([]*record.Instance{{Generation: 3, Volumes: 3}})
	to, _ = (&record.Job{Deploy: 2}).RollbackTarget(0, nil, deploys, slices.Values([]*record.Task{}), paused)
	require.EqualValues(t, 2, to, "an instance without a task is on the version that has opened its volumes")
}

func noInstances(func(*record.Instance) bool) {}
