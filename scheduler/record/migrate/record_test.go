package migrate

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestUnmarshal_UpgradesRecords(t *testing.T) {
	const running = record.TaskState_TASK_STATE_RUNNING
	for _, c := range []struct{ stored, want record.Message }{
		{&record.Task{ExitCode: 3}, &record.Task{ExitCode: 3, Exited: true}},
		{&record.Event{ExitCode: 3}, &record.Event{ExitCode: 3, Exited: true}},
		{&record.Task{CheckFailures: 2}, &record.Task{}},
		{&record.Task{State: running, Waits: &record.TaskWaits{PresumedLost: true}},
			&record.Task{State: running, Waits: &record.TaskWaits{}}},
		{&record.Run{Reason: "stays on deploy 1: no"}, &record.Run{Reason: "stays on deploy 1: no", Stayed: true}},
		{&record.Rollout{Pause: record.RolloutPause_ROLLOUT_PAUSE_BY_PERSON, PauseReason: "it failed: slow"},
			&record.Rollout{Pause: record.RolloutPause_ROLLOUT_PAUSE_BY_FAILURE, PauseReason: "it failed: slow"}},
		{&record.Job{WaitText: "a", DependencyText: "b"}, &record.Job{WaitText: "a", DependencyText: "b",
			Wait: &record.Wait{Detail: "a"}, Dependency: &record.Wait{Detail: "b"}}},
		{&record.Volume{Abandoned: true, CreatedAt: 5}, &record.Volume{Abandoned: true, CreatedAt: 5, AbandonedAt: 5}},
	} {
		value, err := proto.Marshal(c.stored)
		require.NoError(t, err)
		got := c.stored.ProtoReflect().New().Interface()
		require.NoError(t, Unmarshal(value, got))
		require.True(t, proto.Equal(c.want, got), "%v became %v", c.stored, got)
	}
}

func TestHide_TasksOfOtherTeams(t *testing.T) {
	sees := func(task string) bool { return strings.HasPrefix(task, "alpha/") }
	require.Equal(t, "makes room for another job", HidePreemptor("makes room for beta/prod/pay/0", sees))
	require.Equal(t, "preempted by alpha/prod/site/1", HidePreemptor("preempted by alpha/prod/site/1", sees))
	require.Equal(t, "a1: alpha/devel/x/0, another job",
		HideVictims("a1: alpha/devel/x/0, beta/devel/y/20261121T020000Z", sees))
}
