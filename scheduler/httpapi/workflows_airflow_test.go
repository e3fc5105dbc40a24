package httpapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// These workflows have the shapes of Airflow's example DAGs. The expected states follow from its trigger_rule_dep.py.

// finish makes a task succeed with values, a JSON object.
func (w *world) finish(task, values string) {
	w.Helper()
	w.deliver(w.mesos.update(task, core.MesosFinished, &api.Report{Phase: api.PhaseEnd, Exited: true, Values: values}))
}

// tasksByState returns the names of a run's tasks in each state.
func (w *world) tasksByState(job, run string) map[string]string {
	w.Helper()
	names := map[string]string{}
	for _, t := range read[api.WorkflowRun](w, "/v1/jobs/"+job+"/workflow-runs/"+run).Tasks {
		names[string(t.State)] = strings.TrimSpace(names[string(t.State)] + " " + t.Name)
	}
	return names
}

// The shape of example_nested_branch_dag, whose joins are none_failed_min_one_success.
func TestAirflow_NestedBranches(t *testing.T) { bubble.Run(t, testAirflow_NestedBranches) }
func testAirflow_NestedBranches(t *testing.T) {
	const job = "data/prod/nested"
	w := begin(t)
	w.put(job, `{"kind": "workflow", "tasks": {
		"outer": {`+work+`},
		"short": {"needs": ["outer"], `+work+`},
		"long": {"needs": ["outer"], `+work+`},
		"inner": {"needs": ["long"], `+work+`},
		"left": {"needs": ["inner"], `+work+`},
		"right": {"needs": ["inner"], `+work+`},
		"inner-join": {"needs": ["left", "right"], `+work+`},
		"tail": {"needs": ["inner-join"], `+work+`},
		"outer-join": {"needs": ["short", "tail"], `+work+`}}}`)
	task := func(name string) string { return w.awaitRunning(job+"--"+name, 1)[0].ID }
	start := func(skip string) string {
		started, err := w.StartRuns(ctx, job, []api.NewRun{{}}, client.WriteOptions{})
		require.NoError(t, err)
		w.finish(task("outer"), `{"skip":"`+skip+`"}`)
		return started.Runs[0]
	}

	run := start("long")
	w.end(task("short"), 0)
	w.end(task("outer-join"), 0)
	require.Equal(t, map[string]string{"succeeded": "outer short outer-join",
		"skipped": "long inner left right inner-join tail"}, w.tasksByState(job, run))

	run = start("short")
	w.end(task("long"), 0)
	w.finish(task("inner"), `{"skip":"right"}`)
	w.end(task("left"), 1)
	require.Equal(t, map[string]string{"succeeded": "outer long inner", "skipped": "short right", "failed": "left",
		"upstream_failed": "inner-join tail outer-join"}, w.tasksByState(job, run))
}

// The shapes of example_dynamic_task_mapping: a map over a map, and a reduce.
func TestAirflow_MappedTasks(t *testing.T) { bubble.Run(t, testAirflow_MappedTasks) }
func testAirflow_MappedTasks(t *testing.T) {
	const job = "data/prod/mapped"
	w := begin(t)
	w.put(job, `{"kind": "workflow", "tasks": {
		"numbers": {`+work+`},
		"first": {"each": {"from": "numbers.n"}, `+work+`},
		"second": {"each": {"from": "first.n"}, `+work+`},
		"join": {"parameters": {"n": {"from": "second.n"}}, `+work+`}}}`)
	parameters := func(t api.Task) map[string]string {
		return read[api.Run](w, "/v1/jobs/"+t.Job+"/runs/"+t.Run).Parameters
	}
	started, err := w.StartRuns(ctx, job, []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(t, err)
	w.finish(w.awaitRunning(job+"--numbers", 1)[0].ID, `{"n":"[1,2,3]"}`)
	for _, name := range []string{"first", "second"} {
		for _, task := range w.awaitRunning(job+"--"+name, 3) {
			w.finish(task.ID, `{"n":"`+parameters(task)["item"]+`0"}`)
		}
	}
	join := w.awaitRunning(job+"--join", 1)[0]
	require.Equal(t, `["100","200","300"]`, parameters(join)["n"])
	w.finish(join.ID, `{"n":"600"}`)

	require.Equal(t, map[string]string{"succeeded": "numbers first second join"}, w.tasksByState(job, started.Runs[0]))
	r := read[api.WorkflowRun](w, "/v1/jobs/"+job+"/workflow-runs/"+started.Runs[0])
	require.Equal(t, `["100","200","300"]`, r.Tasks[2].Values["n"])
	require.Equal(t, "600", r.Tasks[3].Values["n"])
}

// The shape of example_external_task_marker_dag: the child waits for the parent's run of the same interval, and no
// other.
func TestAirflow_CrossDAGDependency(t *testing.T) { bubble.Run(t, testAirflow_CrossDAGDependency) }
func testAirflow_CrossDAGDependency(t *testing.T) {
	const parent, child = "data/prod/parent", "data/prod/child"
	const yearly = `"kind": "workflow", "schedule": {"cron": "@yearly"}, "tasks": {"work": {` + work + `}}`
	w := begin(t)
	w.put(parent, `{`+yearly+`}`)
	w.put(child, `{`+yearly+`, "after": [{"job": "`+parent+`"}]}`)
	backfill := func(job string, year int) string {
		from := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)
		made, err := w.Backfill(ctx, job, api.Backfill{From: from, To: from.AddDate(0, 0, 1)}, client.WriteOptions{})
		require.NoError(t, err)
		return made.Runs[0]
	}
	succeed := func(job, run string) {
		w.end(w.awaitRunning(job+"--work", 1)[0].ID, 0)
		require.Equal(t, map[string]string{"succeeded": "work"}, w.tasksByState(job, run))
	}
	succeed(parent, backfill(parent, 2020))
	run := backfill(child, 2021)
	require.Contains(t, read[api.WorkflowRun](w, "/v1/jobs/"+child+"/workflow-runs/"+run).Reason, "due at 2022-01-01")
	require.Equal(t, api.AttentionRunBlocked, read[api.Job](w, "/v1/jobs/"+child).Attention[0].Reason)

	awaited := backfill(parent, 2021)
	require.Equal(t, map[string]string{"waiting": "work"}, w.tasksByState(child, run))
	succeed(parent, awaited)
	succeed(child, run)
	require.Empty(t, read[api.Job](w, "/v1/jobs/"+child).Attention)
}
