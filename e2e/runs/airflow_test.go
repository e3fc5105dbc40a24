package runs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

// These workflows have the shapes of Airflow's example DAGs. The expected states follow from its trigger_rule_dep.py.

const airflowHeader = "kind: workflow\ndefaults: {command: 'true', resources: {cpus: 0.05, memory: 32MiB}}\n"

// The shape of example_nested_branch_dag, whose joins are none_failed_min_one_success.
func TestAirflow_NestedBranches(t *testing.T) {
	w := e2e.Begin(t)
	w.DeployText(airflowHeader + `
job: data/prod/nested
parameters: {skip: {}, status: {default: "0"}}
tasks:
  outer: {parameters: {skip: {from: parameters.skip}}, command: 'echo skip=$PARAM_SKIP > "$PERIGEE_VALUES"'}
  short: {needs: [outer]}
  long: {needs: [outer]}
  inner: {needs: [long], command: 'echo skip=right > "$PERIGEE_VALUES"'}
  left: {needs: [inner], parameters: {status: {from: parameters.status}}, command: exit $PARAM_STATUS}
  right: {needs: [inner]}
  inner-join: {needs: [left, right]}
  tail: {needs: [inner-join]}
  outer-join: {needs: [short, tail]}
`)
	run := func(skip, status string) map[string]string {
		w.Must("run", w.JobName("nested"), "-p", "skip="+skip, "-p", "status="+status)
		return tasksByState(w.FinishedRun(w.JobName("nested")))
	}
	require.Equal(t, map[string]string{"succeeded": "outer short outer-join",
		"skipped": "long inner left right inner-join tail"}, run("long", "0"))
	require.Equal(t, map[string]string{"succeeded": "outer long inner", "skipped": "short right", "failed": "left",
		"upstream_failed": "inner-join tail outer-join"}, run("short", "1"))
}

// The shapes of example_dynamic_task_mapping: a map over a map, and a reduce.
func TestAirflow_MappedTasks(t *testing.T) {
	w := e2e.Begin(t)
	w.DeployText(airflowHeader + `
job: data/prod/mapped
tasks:
  numbers: {command: 'echo "n=[1,2,3]" > "$PERIGEE_VALUES"'}
  double: {each: {from: numbers.n}, command: 'echo n=$((PARAM_ITEM * 2)) > "$PERIGEE_VALUES"'}
  add: {each: {from: double.n}, command: 'echo n=$((PARAM_ITEM + 10)) > "$PERIGEE_VALUES"'}
  sum: {parameters: {n: {from: add.n}}, command: 'echo n=$(($(echo "$PARAM_N" | tr -dc 0-9, | tr , +))) > "$PERIGEE_VALUES"'}
`)
	w.Must("run", w.JobName("mapped"))
	r := w.FinishedRun(w.JobName("mapped"))
	require.Equal(t, map[string]string{"succeeded": "numbers double add sum"}, tasksByState(r))
	require.Equal(t, `["12","14","16"]`, r.Tasks[2].Values["n"])
	require.Equal(t, "42", r.Tasks[3].Values["n"])
}

// The shape of example_external_task_marker_dag: the child waits for the parent's run of the same interval, and no
// other.
func TestAirflow_CrossDAGDependency(t *testing.T) {
	w := e2e.Begin(t)
	const yearly = airflowHeader + "schedule: {cron: '@yearly'}\ntasks: {work: {command: 'true'}}\n"
	w.DeployText(yearly + "job: data/prod/parent\n")
	w.DeployText(yearly + "job: data/prod/child\nafter: [{job: data/prod/parent}]\n")
	parent, child := w.JobName("parent"), w.JobName("child")
	backfill := func(job, year string) {
		w.Must("workflow", "backfill", job, "--from", year+"-01-01", "--to", year+"-01-02")
	}
	backfill(parent, "2020")
	require.Equal(t, "succeeded", w.FinishedRun(parent).State)
	backfill(child, "2021")
	waiting := w.AwaitRequested(child, "the child waits", func(r api.Run) bool {
		return strings.Contains(r.Reason, "due at 2022-01-01")
	})
	require.Equal(t, map[string]string{"waiting": "work"}, tasksByState(waiting))
	require.Equal(t, api.AttentionRunBlocked, w.GetJob(child).Attention[0].Reason)
	backfill(parent, "2021")
	r := w.FinishedRun(child)
	require.Equal(t, map[string]string{"succeeded": "work"}, tasksByState(r))
	require.Empty(t, w.GetJob(child).Attention)
	require.False(t, r.StartedAt.Before(*w.FinishedRun(parent).EndedAt))
}
