package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestState_RecordsRunGroups(t *testing.T) {
	run := func(id string, state record.RunState, rerunOf string) *record.Run {
		return &record.Run{Job: site, Id: id, Deploy: 1, Group: "g", State: state, RerunOf: rerunOf, CreatedAt: 5}
	}
	before := stateWith(`"kind":"batch"`, records{
		record.RunKey(site, "a"): run("a", record.RunState_RUN_STATE_SUCCEEDED, ""),
		record.RunKey(site, "b"): run("b", record.RunState_RUN_STATE_FAILED, ""),
		record.RunKey(site, "c"): run("c", record.RunState_RUN_STATE_ACTIVE, "b"),
		record.RunKey(site, "d"): run("d", record.RunState_RUN_STATE_CANCELLED, ""),
		record.AcceptedKey(site, 1): &record.AcceptedRuns{Job: site, Sequence: 1,
			Runs: []*record.Run{run("e", record.RunState_RUN_STATE_ACTIVE, "")}},
	})
	before[record.JobKey(site)].(*record.Job).Results = &record.Results{Failures: []*record.FailureSet{
		{Group: "g", Runs: []*record.FailedRun{{Id: "b"}, {Id: "expired"}}},
		{Group: "old", Runs: []*record.FailedRun{{Id: "x"}}, Overflow: 4, CreatedAt: 1, FailedAt: 2},
	}}
	after := before.migrated(t)
	counts := func(name string) []uint32 {
		g := after[record.RunGroupKey(site, name)].(*record.RunGroup)
		return []uint32{g.Total, g.Succeeded, g.Failed, g.Cancelled}
	}
	require.Equal(t, []uint32{5, 1, 1, 1}, counts("g"))
	require.Equal(t, []uint32{5, 0, 5, 0}, counts("old"))
	require.Contains(t, after, record.UnrepairedKey(site, "g", "expired"))
	require.Contains(t, after, record.UnrepairedKey(site, "g", "d"))
	require.NotContains(t, after, record.UnrepairedKey(site, "g", "b"))
}
