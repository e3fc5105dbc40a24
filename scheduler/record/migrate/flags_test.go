package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// withFlags sets boolean fields by their numbers in the record.proto of 7f30900c.
func withFlags[M record.Message](m M, numbers ...protowire.Number) M {
	var raw []byte
	for _, number := range numbers {
		raw = protowire.AppendVarint(protowire.AppendTag(raw, number, protowire.VarintType), 1)
	}
	m.ProtoReflect().SetUnknown(raw)
	return m
}

func stored[M record.Message](t *testing.T, m M) M {
	t.Helper()
	value, err := proto.Marshal(m)
	require.NoError(t, err)
	decoded := m.ProtoReflect().New().Interface().(M)
	require.NoError(t, Unmarshal(value, decoded))
	return decoded
}

func TestUnmarshal_TurnsFlagsOfRunsIntoStates(t *testing.T) {
	for want, numbers := range map[record.RunStop]flags{
		flow.NotStopping: {198}, flow.StopCancelled: {19}, flow.StopReplaced: {19, 197}, flow.StopRestored: {19, 202},
		flow.StopTeardownsToo: {19, 196, 197},
	} {
		r := stored(t, withFlags(&record.Run{}, numbers...))
		require.Equal(t, want, r.Stop)
		require.Equal(t, numbers, flagsOf(stored(t, r)), "the last release still reads a standby's backup")
	}
	require.Equal(t, flow.Launched, stored(t, withFlags(&record.Run{}, 198)).Reach)
	require.Equal(t, flow.Abandoned, stored(t, withFlags(&record.Run{}, 198, 203)).Reach)

	raised := stored(t, withFlags(&record.Run{}, 19, 197)).Copy()
	raised.Stop = flow.StopCancelled
	require.Equal(t, flow.StopCancelled, stored(t, raised).Stop)
}

func TestUnmarshal_TurnsFlagsOfTasksIntoStates(t *testing.T) {
	for _, c := range []struct {
		state flow.State
		flags flags
		want  record.Overrun
	}{
		{flow.Succeeded, flags{3, 5}, flow.StoppedAsLate},
		{flow.Succeeded, flags{3}, flow.InTime},
		{flow.Cancelled, flags{3}, flow.StoppedAsLate},
		{flow.Running, flags{5}, flow.Late},
	} {
		o := withFlags(&record.Outcome{State: record.OutcomeState(c.state)}, c.flags...)
		r := stored(t, &record.Run{Progress: &record.Progress{Tasks: []*record.Outcome{o}}})
		require.Equal(t, c.want, r.Progress.Tasks[0].Overrun, "%+v", c)
	}
	for want, numbers := range map[record.Cleanup]flags{
		flow.Intact: nil, flow.Undone: {9}, flow.UndoneSetup: {9, 11}, flow.Outstanding: {10},
	} {
		r := &record.Run{Resolved: []*record.ResolvedTask{withFlags(&record.ResolvedTask{}, numbers...)}}
		require.Equal(t, want, stored(t, r).Resolved[0].Cleanup)
		require.Equal(t, want, stored(t, &record.AcceptedRuns{Runs: []*record.Run{r}}).Runs[0].Resolved[0].Cleanup)
	}
	r := &record.Run{Resolved: []*record.ResolvedTask{withFlags(&record.ResolvedTask{}, 12)}}
	require.Equal(t, flow.UnnamedHandler, stored(t, r).Resolved[0].FollowedBy)
}

func TestCompleteWorkflowRun_MakesTheTeardownsOfARestoredRunOutstanding(t *testing.T) {
	spec := &api.Spec{Tasks: map[string]*api.WorkflowTask{"create": {}, "drop": {Undoes: []string{"create"}}}}
	r := stored(t, withFlags(
		&record.Run{State: record.RunState_RUN_STATE_ACTIVE, StartedAt: 1, Progress: &record.Progress{}}, 19, 202))
	new(snapshot).completeWorkflowRun(r, &deploy{spec: spec})
	require.Len(t, r.Resolved, 1)
	require.True(t, proto.Equal(&record.ResolvedTask{Task: "drop", Cleanup: flow.Outstanding}, r.Resolved[0]))
}
