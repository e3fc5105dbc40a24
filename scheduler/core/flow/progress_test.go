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

func TestOutput_JoinsTheValuesOfItems(t *testing.T) {
	t.Parallel()
	g := fanOut()
	given := func(texts ...string) (*Output, map[string]string, error) {
		o := NewMappedOutput(g.Node("load"), len(texts))
		for i := len(texts) - 1; i >= 0; i-- { // they end in any order
			o.AddItem(i, []byte(texts[i]))
		}
		sources := Sources{Task: func(string) (*Output, State) { return o, Succeeded }}
		common, _, err := sources.TaskParameters(g.Node("sum").Task)
		return o, common, err
	}
	o, common, err := given(`{"rows":"1"}`, `{"skip":"[\"sum\"]"}`, `{"rows":"a&b"}`)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"rows": `["1","","a&b"]`}, common)
	require.True(t, o.skips[g.Node("sum")])

	large := `{"rows":"` + strings.Repeat("x", 30<<10) + `"}`
	_, _, err = given(large, large, large)
	require.ErrorContains(t, err, "load.rows is a list of 90 KiB, and a parameter has at most 64 KiB")
}

func TestProgress_ShowsWhatWasRecorded(t *testing.T) {
	t.Parallel()
	w := &record.Run{State: record.RunState_RUN_STATE_FAILED, StartedAt: 1,
		Progress: &record.Progress{Final: true, Tasks: []*record.Outcome{
			{Task: 0, State: record.OutcomeState_OUTCOME_STATE_FAILED},
			{Task: 1, State: record.OutcomeState_OUTCOME_STATE_SKIPPED}}}}
	tasks := fanOut().Progress(time.UTC, w, nil)
	require.Equal(t, []State{Failed, Skipped}, []State{tasks[0].State, tasks[1].State},
		"the rules are not applied again")
}

func TestItemName(t *testing.T) {
	t.Parallel()
	require.Equal(t, "a b [2J", ItemName("a\nb\x1b[2J"))
	require.NotContains(t, ItemName("postgres://etl:hunter2@db/sales"), "hunter2")
	long := ItemName("s3://bucket/" + strings.Repeat("ü", 100) + "/part-7.csv")
	require.Regexp(t, `^s3://bucket/ü+…ü+/part-7.csv$`, long)
	require.LessOrEqual(t, len(long), maxItemName)
	require.Len(t, ItemName(strings.Repeat("x", 4000)), maxItemName)
}

func TestItems_RejectsAMalformedList(t *testing.T) {
	t.Parallel()
	for value, ok := range map[string]bool{
		`['a', 'b']`: false, `["a","b",]`: false, `["a"]`: true, `[draft] a.csv`: true,
	} {
		sources := Sources{Parameters: map[string]string{"files": value}}
		_, err := sources.Items(&api.Each{From: "parameters.files"})
		require.Equal(t, ok, err == nil, value)
	}
}

func TestMark_ChecksItsValues(t *testing.T) {
	t.Parallel()
	load := fanOut().Node("load")
	_, err := NewMark(load, nil, "ann")
	require.EqualError(t, err, "load cannot be marked without its value rows, which sum takes: add rows=VALUE")
	require.Equal(t, []string{"no task takes the value skpi of load"},
		MarkWarnings(load, Values{"rows": "[1]", "skpi": "sum"}))
	require.Contains(t, MarkWarnings(load, Values{"rows": "5"})[0], "is not a JSON list")
}
