package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/interval"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestOutcomes_AreRecordedForARunOfAnEarlierVersion(t *testing.T) {
	w := newBudgetWorld(t, 100)
	w.deploy("a/prod/flow", "workflow",
		object{"tasks": object{"verify": object{},
			"index": object{"each": object{"items": []string{"x", "y"}}, "limit": 1},
			"load":  object{"needs": []string{"verify"}}, "publish": object{"needs": []string{"load", "index"}}}})
	id := w.start("a/prod/flow", 1)[0]
	w.end("a/prod/flow--verify", []string{"FAILED"})
	w.run("a/prod/flow", id).Progress = nil
	w.migrate()
	w.do("fail over")
	w.end("a/prod/flow--index", []string{"FINISHED"})
	w.end("a/prod/flow--index", []string{"FINISHED"})
	var states []string
	for _, o := range w.run("a/prod/flow", id).Progress.Tasks {
		states = append(states, flow.State(o.State).String())
	}
	require.Equal(t, []string{"succeeded", "failed", "upstream_failed", "upstream_failed"}, states)
}

func TestRerun_KeepsAllButOneOfMaxItems(t *testing.T) {
	w := newBudgetWorld(t, 100)
	w.deploy("a/prod/flow", "workflow", fan(1, object{"each": object{"from": "first.n"}}))
	kept := &record.KeptItems{}
	for i := range api.MaxItems {
		if i != 7777 {
			kept.Digests, kept.Values = append(kept.Digests, flow.Digest(fmt.Sprint(i))),
				append(kept.Values, []byte(`{"rows":"123456"}`))
		}
	}
	op := StartRuns{Job: "a/prod/flow", Runs: []NewRun{{RerunOf: "earlier", Flow: Flow{Settled: []*record.ResolvedTask{
		{Task: "first", State: runSucceeded, Values: flow.Values{"n": numbers(api.MaxItems)}.Text()},
		{Task: "t0", Kept: kept}}}}}}
	id := w.must(op).Runs[0]
	w.drain()
	w.request(op)
	require.ErrorContains(t, w.reply.Err, "is already continued by run "+id)
	w.do("fail over")
	w.drain()
	w.end("a/prod/flow--t0", []string{"FAILED"})
	require.Equal(t, map[record.RunState]int{runFailed: 1}, w.states("a/prod/flow--t0"))
	require.Equal(t, "t0[7777] failed", w.run("a/prod/flow", id).Reason)
	w.do("fail over")
	require.Equal(t, id, w.core.jobByKey["a/prod/flow"].rec.Results.FailuresOf("").Newest().Id,
		"it still needs attention")
}

func TestPastSchedules_AreLimited(t *testing.T) {
	w := newBudgetWorld(t, 100)
	for i := range interval.MaxPastSchedules + 2 {
		w.deploy("a/prod/flow", "workflow", object{
			"schedule": object{"cron": fmt.Sprintf("%d %d 1 1 *", i%60, i/60)}, "tasks": object{"t": object{}},
		})
		if i == 0 {
			w.start("a/prod/flow", 1)
		}
	}
	past := w.core.jobByKey["a/prod/flow"].rec.PastSchedules
	require.Len(t, past, interval.MaxPastSchedules)
	require.Equal(t, "1 0 1 1 *", past[0].Cron)
}
