package rerun

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// exportGraph returns create, export, drop and publish, in that order.
func exportGraph(drop *api.WorkflowTask) *flow.Graph {
	return flow.NewGraph(&api.Spec{Tasks: map[string]*api.WorkflowTask{
		"create": {}, "export": {Needs: []string{"create"}}, "drop": drop, "publish": {Needs: []string{"drop"}},
	}})
}

// failedRun returns a request to continue a run whose tasks ended in the given states, in the order of the graph.
func failedRun(g *flow.Graph, states []flow.State) Workflow {
	w := &record.Run{Job: "a/prod/x", Id: "r1", State: record.RunState_RUN_STATE_FAILED, StartedAt: 1,
		Progress: &record.Progress{Final: true}}
	runs := map[string][]*record.Run{}
	for i, n := range g.Nodes {
		w.Progress.Tasks = append(w.Progress.Tasks, &record.Outcome{Task: n.Rank, State: record.OutcomeState(states[i])})
		if states[i] == flow.Succeeded || states[i] == flow.Failed {
			runs[n.Name] = []*record.Run{{Parent: &record.Parent{}, Values: flow.Values{"id": "db1"}.Text()}}
		}
	}
	return Workflow{Earlier: w, Graph: g, Tasks: g.Progress(time.UTC, w, runs)}
}

func TestPlan_Teardowns(t *testing.T) {
	t.Parallel()
	const ok, failed, blocked, cancelled = flow.Succeeded, flow.Failed, flow.UpstreamFailed, flow.Cancelled
	teardown := exportGraph(&api.WorkflowTask{Undoes: []string{"create"}})
	byID := exportGraph(&api.WorkflowTask{Undoes: []string{"create"},
		Parameters: map[string]api.Input{"id": {From: "create.id"}}})
	handler := exportGraph(&api.WorkflowTask{Needs: []string{"export"}, When: api.WhenEnded})
	for name, c := range map[string]struct {
		graph, deployed       *flow.Graph
		states                []flow.State
		from                  []string
		runs, warning, reject string
	}{
		"a user repeats its setup": {graph: teardown, states: []flow.State{ok, failed, ok, blocked},
			runs: "create export drop publish"},
		"a task after the teardown does not": {graph: teardown, states: []flow.State{ok, ok, ok, failed},
			runs: "publish"},
		"a failed teardown is retried": {graph: byID, states: []flow.State{ok, ok, failed, blocked},
			runs: "drop publish"},
		"a skipped teardown leaves its setup usable": {graph: byID,
			states: []flow.State{ok, cancelled, cancelled, cancelled}, runs: "export drop publish"},
		"values of a failed teardown are not lost": {graph: byID, states: []flow.State{ok, failed, failed, blocked},
			reject: "perigee workflow rerun a/prod/x/r1 --task drop"},
		"only the teardown": {graph: byID, states: []flow.State{ok, cancelled, failed, cancelled},
			from: []string{"drop"}, runs: "drop"},
		"a handler may have deleted results": {graph: handler, states: []flow.State{ok, failed, ok, ok},
			reject: "needs the results of create, but drop ran afterwards"},
		"a task after the handler needs none": {graph: handler, states: []flow.State{ok, ok, ok, failed},
			runs: "publish"},
		"neither does a retry of the handler": {graph: handler, states: []flow.State{ok, ok, failed, blocked},
			runs: "drop publish"},
		"a handler has become a teardown": {graph: handler, deployed: teardown,
			states: []flow.State{ok, failed, ok, ok}, runs: "create export drop publish"},
		"a deploy has removed the teardown": {graph: teardown, deployed: handler,
			states: []flow.State{ok, failed, failed, blocked}, runs: "create export drop publish",
			warning: "no longer has it"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			request := failedRun(c.graph, c.states)
			request.From = c.from
			if c.deployed != nil {
				request.Graph = c.deployed
			}
			run, preview, err := request.Plan()
			if c.reject != "" {
				require.ErrorContains(t, err, c.reject)
				return
			}
			require.NoError(t, err)
			require.Equal(t, "r1", run.FirstRun)
			require.Equal(t, strings.Fields(c.runs), preview.Tasks)
			require.Equal(t, c.warning != "", len(preview.Warnings) > 0, "%q", preview.Warnings)
			require.Contains(t, strings.Join(preview.Warnings, "\n"), c.warning)
		})
	}
}
