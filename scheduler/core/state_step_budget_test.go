package core

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// object is a JSON object in a spec.
type object = map[string]any

// budgetWorld is a world that checks the cost of every step and the size of every record.
type budgetWorld struct {
	*world
	reply Reply // the last one
	steps int
}

func newBudgetWorld(t *testing.T, maxPending int) *budgetWorld {
	t.Parallel()
	w := &budgetWorld{world: newWorld(t)}
	w.cfg.MaxPending = maxPending
	w.load()
	w.seen = func(r Ready) {
		w.steps++
		w.out.Reset()
		limit := MaxStepCost
		for _, w.reply = range r.Replies {
			limit = limit.plus(MaxRequestCost)
		}
		require.True(t, w.core.StepCost().below(limit), "a step costs %+v", w.core.StepCost())
		for _, wr := range r.Writes {
			if size := proto.Size(wr.Record); size > 498<<10 {
				t.Fatalf("%s has %d bytes", wr.Key, size)
			}
		}
	}
	w.do("lead")
	return w
}

// deploy deploys a job that must be accepted.
func (w *budgetWorld) deploy(job, kind string, spec object) {
	spec["job"], spec["kind"] = job, kind
	text, err := json.Marshal(spec)
	require.NoError(w.t, err)
	w.put(string(text))
	require.Nil(w.t, w.reply.Err)
}

// must makes a request that must be accepted.
func (w *budgetWorld) must(op Op) Result {
	w.request(op)
	require.Nil(w.t, w.reply.Err)
	return w.reply.Result
}

// start starts runs, and waits until they exist, as the engine does.
func (w *budgetWorld) start(job string, n int) []string {
	result := w.must(StartRuns{Job: job, Runs: make([]NewRun, n)})
	for w.records[result.Awaited] != nil {
		w.wait(minPause)
	}
	return result.Runs
}

func (w *budgetWorld) run(job, id string) *record.Run {
	r, _ := w.records[record.RunKey(job, id)].(*record.Run)
	return r
}

// states counts the durable runs of a job by their states.
func (w *budgetWorld) states(job string) map[record.RunState]int {
	n := map[record.RunState]int{}
	for _, m := range w.records {
		if r, ok := m.(*record.Run); ok && r.Job == job {
			n[r.State]++
		}
	}
	return n
}

// mark marks the task first of a workflow's run.
func (w *budgetWorld) mark(job, id string, values map[string]string) {
	w.must(MarkTask{Job: job, Run: id, Task: "first", Values: values})
}

// fan returns a workflow with a task named first, and n copies of the task one.
func fan(n int, one object) object {
	tasks := object{"first": object{"command": "first"}}
	for i := range n {
		tasks[fmt.Sprint("t", i)] = one
	}
	return object{"tasks": tasks}
}

// numbers returns a JSON list of the numbers below n.
func numbers(n int) string {
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprint(i)
	}
	return "[" + strings.Join(all, ",") + "]"
}

// startFanOut starts a workflow of a team whose tasks each run its job work for a number of items.
func (w *budgetWorld) startFanOut(team string, tasks, items int) string {
	w.deploy(team+"/prod/work", "batch", object{"isolation": "fresh", "parameters": object{"n": object{}}})
	w.deploy(team+"/prod/flow", "workflow", fan(tasks, object{"run": team + "/prod/work",
		"each": object{"from": "first.n"}, "parameters": object{"n": object{"from": "item"}}}))
	id := w.start(team+"/prod/flow", 1)[0]
	w.mark(team+"/prod/flow", id, map[string]string{"n": numbers(items)})
	return id
}

func TestFanOut_ContinuesOverStepsAndLeaders(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	id := w.startFanOut("a", 2, 1500)
	require.InDelta(t, 125, w.states("a/prod/work")[runActive], 70)
	w.do("fail over")
	w.drain()
	items := map[string]bool{}
	for _, m := range w.records {
		if r, ok := m.(*record.Run); ok && r.Job == "a/prod/work" {
			require.Equal(t, fmt.Sprint(r.Parent.Item-1), r.Parameters["n"])
			items[fmt.Sprint(r.Parent.Task, " ", r.Parent.Item)] = true
		}
	}
	require.Len(t, items, 3000)
	require.Equal(t, 3000, w.states("a/prod/work")[runActive])

	w.must(CancelRun{Job: "a/prod/flow", Run: id})
	require.Positive(t, w.states("a/prod/work")[runActive])
	w.do("offer a1 cpus=8 mem=8192")
	require.Zero(t, w.core.running, "items that are about to be cancelled are not launched")
	w.do("fail over")
	w.drain()
	require.Equal(t, map[record.RunState]int{runCancelled: 3000}, w.states("a/prod/work"))
	require.Equal(t, runCancelled, w.run("a/prod/flow", id).State)
}

func TestBacklog_TeamsTakeTurns(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.startFanOut("a", 1, 3000)
	w.startFanOut("b", 1, 3000)
	w.startFanOut("c", 1, 20)
	require.Equal(t, 20, w.states("c/prod/work")[runActive], "a small workflow does not wait for large ones")
	a, b := w.states("a/prod/work")[runActive], w.states("b/prod/work")[runActive]
	w.wait(100)
	a, b = w.states("a/prod/work")[runActive]-a, w.states("b/prod/work")[runActive]-b
	require.Greater(t, a, 200)
	require.InDelta(t, a, b, 130)
}

func TestMark_ContinuesToCancelItems(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	id := w.startFanOut("a", 1, 1500)
	w.drain()
	w.must(MarkTask{Job: "a/prod/flow", Run: id, Task: "t0"})
	require.Equal(t, runActive, w.run("a/prod/flow", id).State)
	w.do("fail over")
	w.drain()
	require.Equal(t, map[record.RunState]int{runCancelled: 1500}, w.states("a/prod/work"))
	require.Equal(t, runSucceeded, w.run("a/prod/flow", id).State)
}

func TestMark_ParsesALongSkipListOnce(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/work", "batch", object{})
	w.deploy("a/prod/flow", "workflow", fan(400, object{"run": "a/prod/work", "needs": []string{"first"}}))
	id := w.start("a/prod/flow", 1)[0]
	w.mark("a/prod/flow", id, map[string]string{"skip": "[" + strings.Repeat(`"t7",`, 9000) + `"t7","t8"]`})
	require.Less(t, w.core.StepCost().Units, 40_000)
	w.drain()
	require.Equal(t, 398, w.states("a/prod/work")[runActive])
}

func TestBackfill_CostsTheSameEachTime(t *testing.T) {
	w := newBudgetWorld(t, 6500)
	w.deploy("a/prod/flow", "workflow", object{"schedule": object{"cron": "* * * * *"}, "tasks": object{"t": object{}}})
	backfill := func(k int64) Backfill {
		return Backfill{
			Job: "a/prod/flow", From: 1600000020 + k*120_000, To: 1600000020 + (k+1)*120_000, MaxParallel: 2,
		}
	}
	var costs []int
	var last Result
	for k := range int64(3) {
		result := w.must(backfill(2 - k))
		require.Len(t, result.Runs, 2000)
		last, costs = result, append(costs, w.core.StepCost().Units)
		w.drain()
	}
	require.InEpsilon(t, costs[0], costs[2], 0.01)
	require.Equal(t, map[record.RunState]int{runActive: 6, runWaiting: 5994}, w.states("a/prod/flow"))
	w.request(backfill(3))
	require.ErrorContains(t, w.reply.Err, "team a has 6000 pending tasks and waiting runs, and its share is 6500")

	w.do("fail over")
	w.drain()
	w.must(CancelRun{Job: "a/prod/flow", Run: last.Runs[0]})
	require.Less(t, w.core.StepCost().Units, 500, "the end of a run does not visit those that wait")
	require.Equal(t, runActive, w.run("a/prod/flow", last.Runs[2]).State)
	require.Equal(t, "waits for its turn, since earlier runs are active", w.run("a/prod/flow", last.Runs[3]).Reason)
}

func TestRuns_OfLargeWorkflowsBeginLazily(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/work", "batch", object{})
	w.deploy("a/prod/flow", "workflow", fan(999, object{"run": "a/prod/work", "needs": []string{"first"}}))
	ids := w.start("a/prod/flow", 1000)
	w.do("fail over")
	w.drain()
	require.Equal(t, map[record.RunState]int{runActive: 100, runWaiting: 900}, w.states("a/prod/flow"))
	w.must(CancelRun{Job: "a/prod/flow", Run: ids[3]})
	require.Equal(t, runActive, w.run("a/prod/flow", ids[100]).State)
	require.Equal(t, runWaiting, w.run("a/prod/flow", ids[101]).State)
}

func TestRemoveJob_ContinuesOverStepsAndLeaders(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/flow", "workflow", fan(0, nil))
	w.start("a/prod/flow", 1500)
	w.drain()
	w.must(RemoveJob{Job: "a/prod/flow"})
	require.Positive(t, w.states("a/prod/flow")[runActive])
	w.do("fail over")
	w.drain()
	require.Empty(t, w.core.jobByKey)
	require.Empty(t, w.states("a/prod/flow"))
	require.Empty(t, w.states("a/prod/flow--first"))
	for key := range w.records {
		require.NotContains(t, key, record.PrefixTask)
	}
}

func TestDeploy_LaunchesNothingOnTheOldSpecWhileRunsMove(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/work", "batch", object{"command": "old", "isolation": "fresh"})
	w.start("a/prod/work", 1200)
	w.deploy("a/prod/work", "batch", object{"command": "new", "isolation": "fresh"})
	w.do("offer a1 cpus=4000 mem=4000000")
	w.drain()
	w.do("offer a2 cpus=4000 mem=4000000")
	for _, task := range w.core.taskByID {
		require.Equal(t, uint32(2), task.rec.Deploy)
	}
	require.Equal(t, 1200, w.core.running)
}

func TestLaunch_LimitsLargeDefinitionsPerInterval(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/work", "batch", object{"isolation": "fresh", "parameters": largeDefaults(25)})
	w.start("a/prod/work", 40)
	w.do("offer a1 cpus=4000 mem=4000000")
	require.InDelta(t, maxLaunched/200_000, w.core.running, 2)
	w.do("offer a1 cpus=4000 mem=4000000")
	require.InDelta(t, maxLaunched/200_000, w.core.running, 2, "another step in the same interval launches no more")
	for range 3 {
		w.wait(launchInterval)
		w.do("offer a1 cpus=4000 mem=4000000")
	}
	require.Equal(t, 40, w.core.running)
}

func TestLaunch_WaitsForMesosToAcceptLargeDefinitions(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/work", "batch", object{"isolation": "fresh", "parameters": largeDefaults(25)})
	w.start("a/prod/work", 60)
	offer := func() {
		for range 8 {
			w.do("offer a1 cpus=4000 mem=4000000")
			w.wait(launchInterval)
		}
	}
	offer()
	require.InDelta(t, maxUnaccepted/200_000, w.core.running, 2)
	w.step(Accepted{Tasks: sortedKeys(w.core.taskByID)})
	offer()
	require.Equal(t, 60, w.core.running)
}

// largeDefaults declares n parameters with defaults of 4,000 bytes.
func largeDefaults(n int) object {
	all := object{}
	for i := range n {
		all[fmt.Sprint("p", i)] = object{"default": strings.Repeat("x", 4000)}
	}
	return all
}
