package rerun

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

func TestPlan_KeepsOnlyUsedValuesIfAllAreTooLarge(t *testing.T) {
	t.Parallel()
	var items []string
	var runs []*record.Run
	for i := range uint32(10) {
		items = append(items, fmt.Sprint(i))
		runs = append(runs,
			&record.Run{State: record.RunState_RUN_STATE_SUCCEEDED, Parent: &record.Parent{Task: "load", Item: i + 1},
				Values: flow.Values{"rows": "7", "trace": strings.Repeat("x", 40<<10)}.Text()})
	}
	runs[3].State = record.RunState_RUN_STATE_FAILED
	taking := func(value string) *flow.Graph {
		return flow.NewGraph(&api.Spec{Tasks: map[string]*api.WorkflowTask{
			"load": {Each: &api.Each{Items: items}}, "next": {Each: &api.Each{From: "load." + value}}}})
	}
	earlier, graph := &record.Run{State: record.RunState_RUN_STATE_FAILED, StartedAt: 1}, taking("rows")
	earlier = migrate.WorkflowRun(graph, earlier, map[string][]*record.Run{"load": runs})
	run, preview, err := Workflow{
		Earlier: earlier,
		Graph:   graph,
		Tasks:   graph.Progress(time.UTC, earlier, map[string][]*record.Run{"load": runs}),
	}.Plan()
	require.NoError(t, err)
	require.Equal(t, map[string]int{"load": 9}, preview.KeptItems)
	require.Empty(t, preview.Warnings)
	changed := taking("rows")
	changed.Node("load").Task.Parameters = map[string]api.Input{"currency": {Value: "eur"}}
	_, preview, err = Workflow{
		Earlier: earlier,
		Graph:   changed,
		Tasks:   graph.Progress(time.UTC, earlier, map[string][]*record.Run{"load": runs}),
	}.Plan()
	require.NoError(t, err)
	require.Empty(t, preview.KeptItems, "all items run with the new parameter")
	require.JSONEq(t, `{"rows":"7"}`, string(run.Settled[0].Kept.Values[0]))
	require.Zero(t, flow.CountKept(taking("trace").Node("load"), run.Settled[0].Kept),
		"a definition that takes a dropped value repeats the items")
}

// A result without an author is no mark, so its changed inputs ask for a repetition that the request rules out.
func TestPlan_EndsIfARepetitionIsImpossible(t *testing.T) {
	t.Parallel()
	graphWith := func(parameters map[string]api.Input) *flow.Graph {
		return flow.NewGraph(&api.Spec{Tasks: map[string]*api.WorkflowTask{
			"load": {Each: &api.Each{Items: []string{"a", "b"}}, Parameters: parameters}}})
	}
	runs := map[string][]*record.Run{"load": {
		{State: record.RunState_RUN_STATE_SUCCEEDED, Parent: &record.Parent{Task: "load", Item: 1}},
		{State: record.RunState_RUN_STATE_FAILED, Parent: &record.Parent{Task: "load", Item: 2}},
	}}
	graph := graphWith(nil)
	earlier := migrate.WorkflowRun(graph, &record.Run{State: record.RunState_RUN_STATE_FAILED, StartedAt: 1}, runs)
	request := Workflow{
		Earlier: earlier,
		Graph:   graphWith(map[string]api.Input{"currency": {Value: "eur"}}),
		Tasks:   graph.Progress(time.UTC, earlier, runs),
		Mark:    &record.ResolvedTask{Task: "load", State: record.RunState_RUN_STATE_SUCCEEDED},
	}
	_, _, err := request.Plan()
	require.EqualError(t, err, "needs new results of load, but cannot repeat that: start a new run")

	request.Mark.By = "ann"
	_, _, err = request.Plan()
	require.NoError(t, err)
}
