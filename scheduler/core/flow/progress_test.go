package flow

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// fanOut has a task load with three items, and a task sum that takes their values.
func fanOut() *Graph {
	return NewGraph(&api.Spec{Kind: api.KindWorkflow, Tasks: map[string]*api.WorkflowTask{
		"load": {Each: &api.Each{Items: []string{"a", "b", "c"}}},
		"sum":  {Parameters: map[string]api.Input{"rows": {From: "load.rows"}}},
	}})
}

func TestProgress_HalfOfAFanOutHasNotSucceeded(t *testing.T) {
	t.Parallel()
	w := &record.Run{State: record.RunState_RUN_STATE_CANCELLED, Cancel: true, StartedAt: 1}
	first := &record.Run{State: record.RunState_RUN_STATE_SUCCEEDED, Part: &record.Part{Task: "load", Item: 1}}
	tasks := fanOut().Progress(time.UTC, w, map[string][]*record.Run{"load": {first}})
	require.Equal(t, Cancelled, tasks[0].State)
}

func TestOutput_JoinsTheValuesOfItems(t *testing.T) {
	t.Parallel()
	g := fanOut()
	given := func(texts ...string) (*Output, map[string]string, error) {
		o := NewMappedOutput(g.Node("load"), len(texts))
		for i := len(texts) - 1; i >= 0; i-- { // they end in any order
			o.AddItem(i, []byte(texts[i]))
		}
		sources := Sources{Task: func(string) (*Output, State) { return o, Succeeded }}
		common, _, err := sources.Given(g.Node("sum").Task)
		return o, common, err
	}
	o, common, err := given(`{"rows":"1"}`, `{"skip":"[\"sum\"]"}`, `{"rows":"3"}`)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"rows": `["1","","3"]`}, common)
	require.True(t, o.skips[g.Node("sum")])

	large := `{"rows":"` + strings.Repeat("x", 30<<10) + `"}`
	_, _, err = given(large, large, large)
	require.ErrorContains(t, err, "load.rows is a list of 90 KiB, and a parameter has at most 64 KiB")
}
