package core

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestService_ScalesOverStepsAndLeaders(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	live := func() int { return w.core.jobByKey["a/prod/web"].live }
	w.deploy("a/prod/web", "service", object{"instances": 7000})
	require.InDelta(t, 400, live(), 100)
	w.do("fail over")
	w.wait(1000)
	require.Equal(t, 7000, live())
	w.must(ScaleJob{Job: "a/prod/web", Instances: 1})
	require.InDelta(t, 6600, live(), 100)
	w.wait(1000)
	require.Equal(t, 1, live())
}

func TestService_LaunchesLargeTasksOverSteps(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/web", "service", object{"instances": 100, "command": strings.Repeat("x", 64<<10),
		"resources": object{"cpus": 0.1, "memory": "16MiB"}})
	w.do("offer a1 cpus=100 mem=100000")
	require.InDelta(t, maxLaunched>>16, w.core.running, 1)
	for range 3 {
		w.wait(launchInterval)
		w.do("offer a2 cpus=100 mem=100000")
	}
	require.Equal(t, 100, w.core.running)
}

// workflowOfCommands returns a workflow with n more tasks than one, each with a job of its own.
func (w *budgetWorld) workflowOfCommands(job string, n int) *admit.Job {
	task := object{"command": "x", "resources": object{"cpus": 1, "memory": "64MiB"}}
	spec := fan(n, task)
	spec["job"], spec["kind"], spec["tasks"].(object)["first"] = job, "workflow", task
	text, err := json.Marshal(spec)
	require.NoError(w.t, err)
	return w.job(text)
}

func TestGroup_DeploysLargeMembersOverSteps(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	var op PutGroup
	for i := range 3 {
		op.Jobs = append(op.Jobs, w.workflowOfCommands(fmt.Sprint("a/prod/flow", i), 599))
	}
	state := func(id string) record.DeployState { return w.records[record.GroupKey(id)].(*record.Group).State }

	id := w.must(op).Group
	require.Empty(t, w.core.jobByKey)
	w.wait(w.core.nextStep - w.now)
	require.Len(t, w.core.jobByKey, 601)
	w.must(CancelGroup{ID: id})
	w.drain()
	require.Equal(t, deployRolledBack, state(id))
	require.Empty(t, w.core.jobByKey)

	id = w.must(op).Group
	w.do("fail over")
	w.drain()
	require.Equal(t, deploySucceeded, state(id))
	require.Len(t, w.core.jobByKey, 3*601)
}

func TestWorkflow_TasksCopyOnlyShortNotes(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	deploy := func(job string) *record.Deploy { return w.records[record.DeployKey(job, 1)].(*record.Deploy) }
	notes := Notes{Author: "ann", Message: "Fix", Links: map[string]string{"commit": "https://example.com/1"}}
	w.must(PutJob{Job: w.workflowOfCommands("a/prod/short", 1), Notes: notes})
	require.Equal(t, notes.Links, deploy("a/prod/short--t0").Links)

	notes.Links = map[string]string{"commit": "https://example.com/" + strings.Repeat("1", 2000)}
	w.must(PutJob{Job: w.workflowOfCommands("a/prod/long", 1), Notes: notes})
	require.Equal(t, notes.Links, deploy("a/prod/long").Links)
	require.Empty(t, deploy("a/prod/long--t0").Links)
	require.Equal(t, "Fix", deploy("a/prod/long--t0").Message)
}

func TestCrons_CatchUpOverSteps(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	schedule := object{"cron": "* * * * *", "overlap": "allow", "max_runs": 1000, "missed": "all", "max_missed": 900}
	for i := range 5 {
		w.deploy(fmt.Sprint("a/prod/cron", i), "cron", object{"schedule": schedule})
	}
	w.now += 24 * 60 * minute
	w.step()
	w.wait(minPause)
	for i := range 5 {
		require.GreaterOrEqual(t, w.states(fmt.Sprint("a/prod/cron", i))[runActive], 900)
	}
}

func TestCongested_HoldsBackOnlyLargeWork(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.startFanOut("a", 1, 3000)
	w.deploy("b/prod/flow", "workflow", fan(0, nil))
	before := w.states("a/prod/work")[runActive]
	w.now += maxPause / 2
	w.step(Congested{}, Request{ID: 1000, Actor: "ann", Op: StartRuns{Job: "b/prod/flow", Runs: make([]NewRun, 1)}})
	require.Equal(t, before, w.states("a/prod/work")[runActive])
	require.Equal(t, 1, w.states("b/prod/flow--first")[runActive])
	w.drain()
	require.Equal(t, 3000, w.states("a/prod/work")[runActive])
}

func TestCongested_NeverStopsLargeWork(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.startFanOut("a", 1, 500)
	w.deploy("a/prod/web", "service", object{"instances": 1000})
	for range 10 * maxPause / minPause {
		w.now += minPause
		w.step(Congested{})
	}
	require.Equal(t, 500, w.states("a/prod/work")[runActive])
	require.Equal(t, 1000, w.core.jobByKey["a/prod/web"].live)
}

func TestLargeWork_SlowsDownWhileOtherTeamsWrite(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("b/prod/work", "batch", object{})
	w.wait(activityWindow)
	w.startFanOut("a", 1, 10_000)
	startedIn := func(ms int64) int {
		before := w.core.jobByKey["a/prod/work"].runs.n
		w.wait(ms)
		return w.core.jobByKey["a/prod/work"].runs.n - before
	}
	require.InEpsilon(t, 2500, startedIn(100), 0.2)
	w.start("b/prod/work", 1)
	require.InEpsilon(t, 500, startedIn(100), 0.3)
}

func TestService_IsRemovedOverSteps(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/web", "service", object{"instances": 3000})
	w.wait(1000)
	seen := w.seen
	w.seen = func(r Ready) {
		seen(r)
		require.Less(t, len(r.Writes), 800)
	}
	w.must(RemoveJob{Job: "a/prod/web"})
	w.wait(1000)
	require.Empty(t, w.core.jobByKey)
	require.Empty(t, w.core.taskByID)
}
