package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func (w *budgetWorld) countRecords(prefix string) (n int) {
	for key := range w.records {
		if strings.HasPrefix(key, prefix) {
			n++
		}
	}
	return n
}

func TestRunGroups_ExpireWithTheirUnrepairedRuns(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.acceptRuns("build", 1000)
	w.must(CancelRuns{Job: "a/prod/work", Group: "build"})
	w.acceptRuns("unfinished", 1)
	w.drain()
	w.do("fail over")
	g := w.records[record.RunGroupKey("a/prod/work", "build")].(*record.RunGroup)
	require.Equal(t, []uint32{1000, 1000}, []uint32{g.Total, g.Cancelled})

	w.wait(runGroupTTL - 60_000)
	require.Equal(t, 1000, w.countRecords(record.PrefixUnrepaired))
	w.wait(120_000)
	for range 10 {
		w.acceptRuns("", 1)
	}
	require.Zero(t, w.countRecords(record.PrefixUnrepaired))
	require.Equal(t, 1, w.countRecords(record.PrefixRunGroup), "a group with an unfinished run stays")
}

func TestRunGroups_AreBounded(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ groups, failures, want int }{
		"groups":          {maxEndedRunGroups + 3, 0, maxEndedRunGroups},
		"unrepaired runs": {3, maxUnrepairedRuns / 2, 2},
	} {
		rt := &retention{state: &state{}}
		for i := range c.groups {
			n := uint32(c.failures)
			g := rt.runGroups.add(&record.RunGroup{Name: fmt.Sprint(i), Total: n, Failed: n})
			for id := range c.failures {
				rt.runGroups.list(g, &record.UnrepairedRun{Id: fmt.Sprint(id)})
			}
		}
		prune := func(now int64) {
			for more := true; more; rt.flush() {
				rt.begin(now)
				rt.pruneRunGroups()
				more = len(rt.edits) > 0
			}
		}
		prune(minRunGroupTTL)
		require.Len(t, rt.runGroups.byID, c.groups, name)
		prune(minRunGroupTTL + 1)
		require.Equal(t, c.want, len(rt.runGroups.byID), name)
		require.Nil(t, rt.runGroups.find("", "0"), name)
	}
}

func TestRunGroups_ACronsRetriesApplyToManualRuns(t *testing.T) {
	w := newBudgetWorld(t, 100)
	w.deploy("a/prod/tick", "cron", object{"command": "x", "retries": 2, "schedule": object{"cron": "0 0 1 1 *"}})
	id := w.must(StartRuns{Job: "a/prod/tick", Runs: []NewRun{{}}}).Runs[0]
	require.EqualValues(t, 2, w.run("a/prod/tick", id).Retries)
}
