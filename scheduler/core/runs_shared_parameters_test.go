package core

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// launchAll launches the pending tasks, and returns the parameters that their executors get.
func (w *budgetWorld) launchAll() (all []map[string]string) {
	for _, call := range w.step(Offers{[]placement.Offer{w.offer([]string{"a1", "cpus=4000", "mem=4000000"})}}).Calls {
		accept, _ := call.(Accept)
		for _, l := range accept.Launches {
			var d api.Definition
			require.NoError(w.t, json.Unmarshal(l.Definition, &d))
			all = append(all, d.Parameters)
		}
	}
	return all
}

func (w *budgetWorld) sharedRecords() (n int) {
	for key := range w.records {
		if strings.HasPrefix(key, record.PrefixParameters) {
			n++
		}
	}
	return n
}

func TestShared_RunsReferToDefaults(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/work", "batch", object{"parameters": largeDefaults(30)})
	w.start("a/prod/work", 1000)
	require.Less(t, w.core.StepCost().Bytes, 1<<20)
	require.Equal(t, 1, w.sharedRecords())
	w.must(RemoveJob{Job: "a/prod/work"})
	w.do("fail over")
	w.drain()
	require.Zero(t, w.sharedRecords())
}

func TestShared_FollowsTheDeployOfARun(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/work", "batch", object{"isolation": "fresh", "parameters": largeDefaults(2)})
	w.must(StartRuns{Job: "a/prod/work", Runs: []NewRun{{Parameters: map[string]string{"p0": "own"}}}})
	w.do("fail over")
	parameters := largeDefaults(1)
	parameters["p1"] = object{"default": "new"}
	w.deploy("a/prod/work", "batch", object{"isolation": "fresh", "parameters": parameters})
	require.Equal(t, 1, w.sharedRecords(), "nothing refers to the old defaults")
	w.do("fail over")
	require.Equal(t, []map[string]string{{"p0": "own", "p1": "new"}}, w.launchAll())
}

func TestShared_ItemsReferToTheirCommonValues(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/flow", "workflow", fan(1, object{"isolation": "fresh", "each": object{"from": "first.n"},
		"parameters": object{"schema": object{"from": "first.schema"}}}))
	schema := strings.Repeat("x", 50_000)
	w.mark("a/prod/flow", w.start("a/prod/flow", 1)[0], map[string]string{"n": numbers(20), "schema": schema})
	require.Less(t, w.core.StepCost().Bytes, 3*len(schema))
	w.do("fail over")
	launched := w.launchAll()
	require.Len(t, launched, 20)
	require.Equal(t, map[string]string{"item": "19", "schema": schema}, launched[19])
}

func TestCancelRuns_ContinuesAndSparesLaterRuns(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/work", "batch", object{"isolation": "fresh"})
	op := StartRuns{Job: "a/prod/work", Runs: make([]NewRun, 1500)}
	for i := range op.Runs {
		op.Runs[i].Group = "build"
	}
	ids := w.must(op).Runs
	w.drain()
	other := w.start("a/prod/work", 1)[0]
	require.Equal(t, ids, w.must(CancelRuns{Job: "a/prod/work", Group: "build", Reason: "obsolete"}).Runs)
	require.Equal(t, runActive, w.run("a/prod/work", ids[1499]).State)
	require.Empty(t, w.must(CancelRuns{Job: "a/prod/work", Group: "build"}).Runs)
	op.Runs = op.Runs[:1]
	later := w.must(op).Runs[0]
	require.Len(t, w.launchAll(), 1, "only the run of another group")

	w.do("fail over")
	w.drain()
	require.Equal(t, map[record.RunState]int{runCancelled: 1500, runActive: 2}, w.states("a/prod/work"))
	require.Equal(t, "cancelled by ann: obsolete", w.run("a/prod/work", ids[1499]).Reason)
	require.Equal(t, runActive, w.run("a/prod/work", other).State)
	require.Equal(t, runActive, w.run("a/prod/work", later).State)
	require.Empty(t, w.core.jobByKey["a/prod/work"].rec.Cancellations)
	require.Len(t, w.launchAll(), 1)
}
