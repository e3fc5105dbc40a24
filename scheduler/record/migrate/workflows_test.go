package migrate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// fanOut has a task load with three items, and a task sum that takes their values.
func fanOut() *flow.Graph {
	return flow.NewGraph(&api.Spec{Kind: api.KindWorkflow, Tasks: map[string]*api.WorkflowTask{
		"load": {Each: &api.Each{Items: []string{"a", "b", "c"}}},
		"sum":  {Parameters: map[string]api.Input{"rows": {From: "load.rows"}}},
	}})
}

func TestWorkflowRun_HalfOfAFanOutHasNotSucceeded(t *testing.T) {
	t.Parallel()
	w := &record.Run{State: record.RunState_RUN_STATE_CANCELLED, Stop: flow.StopCancelled, StartedAt: 1}
	first := &record.Run{State: record.RunState_RUN_STATE_SUCCEEDED, Parent: &record.Parent{Task: "load", Item: 1}}
	tasks := progressOf(w, map[string][]*record.Run{"load": {first}})
	require.Equal(t, flow.Cancelled, tasks[0].State)
}

func TestWorkflowRun_ReconstructsOutcomes(t *testing.T) {
	t.Parallel()
	begun := &record.Progress{Tasks: []*record.Outcome{{State: record.OutcomeState_OUTCOME_STATE_RUNNING}}}
	for name, progress := range map[string]*record.Progress{"began the run": nil, "took it over": begun} {
		var runs []*record.Run
		for item := range uint32(3) {
			runs = append(runs, &record.Run{
				State: record.RunState_RUN_STATE_SUCCEEDED, Parent: &record.Parent{Task: "load", Item: item + 1},
			})
		}
		runs[1].State = record.RunState_RUN_STATE_FAILED
		w := &record.Run{State: record.RunState_RUN_STATE_FAILED, StartedAt: 1, Progress: progress}
		tasks := progressOf(w, map[string][]*record.Run{"load": runs})
		require.Equal(t, []flow.State{flow.Failed, flow.UpstreamFailed},
			[]flow.State{tasks[0].State, tasks[1].State}, name)
		require.Equal(t, flow.Item{Text: "b", Run: runs[1]}, tasks[0].Items()[1], name)
	}
}

func progressOf(w *record.Run, children map[string][]*record.Run) []*flow.Task {
	return fanOut().Progress(time.UTC, WorkflowRun(fanOut(), w, children), children)
}
