package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// acceptRuns sends a request with n runs of a/prod/work in a group, each with its number as a parameter.
func (w *budgetWorld) acceptRuns(group string, n int) []string {
	if w.core.jobByKey["a/prod/work"] == nil {
		w.deployWork("v1")
	}
	op := StartRuns{Job: "a/prod/work"}
	for i := range n {
		op.Runs = append(op.Runs, NewRun{Group: group, Parameters: map[string]string{"n": fmt.Sprintf("%03d", i)}})
	}
	return w.must(op).Runs
}

func (w *budgetWorld) deployWork(command string) {
	w.deploy("a/prod/work", "batch", object{"command": command, "isolation": "fresh",
		"parameters": object{"n": object{"type": "int"}, "mode": object{"default": command}}})
}

func (w *budgetWorld) requireNoneAccepted() {
	for key := range w.records {
		require.False(w.t, strings.HasPrefix(key, record.PrefixAccepted), key)
	}
}

func TestAccepted_RunsAreCreatedOnceAcrossLeaders(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	ids := w.acceptRuns("build", 1000)
	require.Empty(t, w.states("a/prod/work"))
	require.Less(t, w.core.StepCost().Units, backlogBudget.Units)
	w.wait(2 * minPause)
	require.InDelta(t, 300, w.states("a/prod/work")[runActive], 200)
	w.do("fail over")
	w.drain()
	require.Equal(t, map[record.RunState]int{runActive: 1000}, w.states("a/prod/work"))
	require.Len(t, w.core.taskByID, 1000)
	for i, id := range ids {
		require.Equal(t, map[string]string{"n": fmt.Sprint(i), "mode": "v1"}, w.run("a/prod/work", id).Parameters)
	}
	w.requireNoneAccepted()
}

func TestAccepted_RunsCountAgainstTheShare(t *testing.T) {
	w := newBudgetWorld(t, 1000)
	w.acceptRuns("build", 900)
	w.request(StartRuns{Job: "a/prod/work", Runs: []NewRun{{Parameters: map[string]string{"n": "1"}}}})
	require.Nil(t, w.reply.Err)
	w.do("fail over")
	w.request(StartRuns{
		Job: "a/prod/work", Runs: slices.Repeat([]NewRun{{Parameters: map[string]string{"n": "1"}}}, 100),
	})
	require.ErrorContains(t, w.reply.Err, "team a has 901 pending tasks and waiting runs")
}

func TestAccepted_RunsAreCancelledWithTheirGroup(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	ids := w.acceptRuns("build", 600)
	w.acceptRuns("other", 600)
	w.wait(minPause)
	require.ElementsMatch(t, ids, w.must(CancelRuns{Job: "a/prod/work", Group: "build"}).Runs)
	require.False(t, w.must(CancelRuns{Job: "a/prod/work", Group: "build"}).Changed)
	w.acceptRuns("build", 600)
	w.do("fail over")
	w.drain()
	require.Equal(t, map[record.RunState]int{runCancelled: 600, runActive: 1200}, w.states("a/prod/work"))
	for _, id := range ids {
		require.Equal(t, "cancelled by ann", w.run("a/prod/work", id).Reason)
	}
}

func TestAccepted_RunsMoveToTheNewestDeploy(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	ids := w.acceptRuns("build", 600)
	for i := range specsKept + 2 {
		w.deployWork(fmt.Sprint("new", i))
	}
	w.do("fail over")
	w.drain()
	for _, id := range ids {
		require.Equal(t, "new11", w.run("a/prod/work", id).Parameters["mode"])
	}
}

func TestAccepted_RunsEndWithTheirJob(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.acceptRuns("build", 600)
	cancelled, seen := 0, w.seen
	w.seen = func(r Ready) {
		seen(r)
		for _, e := range r.Events {
			if e.Type == "run.cancelled" {
				cancelled++
			}
		}
	}
	w.must(RemoveJob{Job: "a/prod/work"})
	w.drain()
	require.Equal(t, 600, cancelled)
	require.Empty(t, w.core.jobByKey)
	w.requireNoneAccepted()
}

func TestAccepted_RunsWaitOutAQuarantine(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.acceptRuns("build", 600)
	owner := Owner{api.QuarantineJob, "a/prod/work"}
	w.must(Quarantine{Owner: owner, Reason: "a test"})
	w.do("fail over")
	w.drain()
	require.Empty(t, w.states("a/prod/work"))
	w.must(ReleaseQuarantine{owner})
	w.do("fail over")
	w.drain()
	require.Equal(t, 600, w.states("a/prod/work")[runActive])

	w.acceptRuns("build", 600)
	w.must(Quarantine{Owner: owner, Reason: "a test"})
	w.do("fail over")
	w.must(RemoveJob{Job: "a/prod/work"})
	w.requireNoneAccepted()
}

func TestAccepted_IntervalsGetNoSecondRun(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/flow", "workflow", object{"schedule": object{"cron": "* * * * *"}, "tasks": object{"t": object{}}})
	op := Backfill{Job: "a/prod/flow", From: 1600000020, To: 1600000020 + 600*60}
	first := w.must(op)
	require.Len(t, first.Runs, 600)
	require.Empty(t, w.must(op).Runs)
	w.request(StartRuns{Job: op.Job, Runs: []NewRun{{Flow: Flow{Instant: op.To}}}})
	require.ErrorContains(t, w.reply.Err, "run "+first.Runs[599]+" of a/prod/flow covers the same interval")
}

// stageRuns stages the inputs of n runs with 4 KB each, as the engine does, and returns their request.
func (w *budgetWorld) stageRuns(n int) StartRuns {
	w.deploy("a/prod/work", "batch", object{"parameters": object{"text": object{}}})
	op := StartRuns{Job: "a/prod/work"}
	for i := range n {
		op.Runs = append(op.Runs, NewRun{Parameters: map[string]string{"text": fmt.Sprintf("%04000d", i)},
			Env: map[string]string{"N": fmt.Sprint(i)}})
	}
	stages := op.Stages()
	require.Greater(w.t, len(stages), 1)
	for _, stage := range stages {
		op.Staged = append(op.Staged, w.must(stage).Staged...)
		require.Less(w.t, w.core.StepCost().Bytes, maxUnstaged)
	}
	return op
}

func TestStaged_InputsReachTheirRuns(t *testing.T) {
	for _, failOver := range []string{"never", "before the request", "after the request"} {
		t.Run(failOver, func(t *testing.T) {
			w := newBudgetWorld(t, 100_000)
			op := w.stageRuns(400)
			if failOver == "before the request" {
				w.do("fail over")
				w.requireNoneAccepted()
			}
			ids := w.must(op).Runs
			if failOver != "before the request" {
				require.Less(t, w.core.StepCost().Bytes, 64<<10)
			}
			if failOver == "after the request" {
				w.do("fail over")
			}
			w.drain()
			for i, id := range ids {
				require.Equal(t, op.Runs[i].Parameters, w.run(op.Job, id).Parameters)
				require.Equal(t, op.Runs[i].Env, w.run(op.Job, id).Env)
			}
			w.requireNoneAccepted()
		})
	}
}

func TestStaged_InputsOfARejectedOrLostRequestAreDropped(t *testing.T) {
	w := newBudgetWorld(t, 100)
	w.request(w.stageRuns(200))
	require.ErrorContains(t, w.reply.Err, "start these 200 runs later")
	w.requireNoneAccepted()

	w.stageRuns(200)
	w.wait(stagedTTL + 1)
	w.request(w.stageRuns(200))
	w.requireNoneAccepted()
}

func TestStaged_NothingThatExceedsARecord(t *testing.T) {
	t.Parallel()
	huge := NewRun{Env: map[string]string{"TEXT": strings.Repeat("x", 600<<10)}}
	require.Nil(t, StartRuns{Runs: []NewRun{huge}}.Stages())
}
