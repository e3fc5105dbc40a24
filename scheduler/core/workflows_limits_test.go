package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The reasons of many tasks that cannot start must fit into the run, even beside the largest parameters.
func TestResolvedTasks_FitIntoTheRecord(t *testing.T) {
	for name, parameters := range map[string]int{"small": 0, "with large parameters": 6} {
		t.Run(name, func(t *testing.T) {
			w := newBudgetWorld(t, 100_000)
			var allowed []string
			for i := range 200 {
				allowed = append(allowed, fmt.Sprintf("warehouse_table_number_%04d", i))
			}
			w.deploy("a/prod/load", "batch", object{"parameters": object{"table": object{"values": allowed}}})
			spec := fan(999, object{"run": "a/prod/load", "parameters": object{"table": object{"from": "first.table"}}})
			declared, given := object{}, map[string]string{}
			for i := range parameters {
				declared[fmt.Sprint("p", i)], given[fmt.Sprint("p", i)] = object{}, strings.Repeat("x", api.MaxValues)
			}
			spec["parameters"] = declared
			w.deploy("a/prod/flow", "workflow", spec)
			id := w.must(StartRuns{Job: "a/prod/flow", Runs: []NewRun{{Parameters: given}}}).Runs[0]
			w.end("a/prod/flow--first", []string{"FINISHED", `values={"table":"typo"}`})
			w.do("fail over")
			w.drain()
			r := w.run("a/prod/flow", id)
			require.Equal(t, runFailed, r.State)
			require.Contains(t, r.Reason, `t0 could not start: a/prod/load cannot run with these parameters: `+
				`parameters.table "typo" is not allowed: it must be warehouse_table_number_0000, `)
			require.Contains(t, r.Reason, "or one of 183 more")
			require.Len(t, r.Resolved, 999)
			require.Contains(t, flow.ReasonOf(r.Resolved[998]), "the reason is not kept")
			last := r.Progress.Tasks[999]
			require.Equal(t, record.OutcomeState_OUTCOME_STATE_FAILED, last.State)
			require.Equal(t, parameters > 0, last.Detail == nil, "details fill only what is left")
		})
	}
}

// An earlier version may have left a run that is just below the size of an entry.
func TestResolvedTasks_OfAnEarlierVersionAreTrimmed(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/flow", "workflow", fan(90, object{"needs": []string{"first"}}))
	id := w.start("a/prod/flow", 1)[0]
	r := w.run("a/prod/flow", id)
	for i := range 83 {
		r.Resolved = append(r.Resolved, &record.ResolvedTask{Task: fmt.Sprint("t", i), State: runFailed,
			Reason: strings.Repeat("x", 6100)})
	}
	require.Greater(t, proto.Size(r), 495<<10)
	w.migrate()
	w.do("fail over")
	w.end("a/prod/flow--first", []string{"FAILED", strings.Repeat("x", maxMessage)})
	require.Equal(t, runFailed, w.run("a/prod/flow", id).State)
}

func TestStartRuns_LimitsTheBytesOfARequest(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/flow", "workflow", fan(1, object{"needs": []string{"first"}}))
	values := flow.Values{"n": strings.Repeat("x", 250<<10)}.Text()
	kept := []*record.ResolvedTask{{Task: "first", State: runSucceeded, Values: values}}
	op := StartRuns{Job: "a/prod/flow", Runs: make([]NewRun, api.MaxRunsPerCall)}
	for i := range op.Runs {
		op.Runs[i].Settled = kept
	}
	w.request(op)
	require.ErrorContains(t, w.reply.Err, "these 5000 runs of a/prod/flow have more than 8 MiB of parameters, "+
		"variables and kept values together: start at most 32 in one request")
	require.Empty(t, w.states("a/prod/flow"))
	op.Runs = op.Runs[:32]
	w.must(op)

	w.core.tenants.byName["a"].bulk += maxTeamBulk - 12<<20
	w.request(op)
	require.ErrorContains(t, w.reply.Err, "the unfinished runs of team a would have more than 512 MiB")
	w.start("a/prod/flow", 1)
}

func TestSchedule_FailsRunsWithoutDefaults(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/flow", "workflow", object{"schedule": object{"cron": "@hourly"},
		"parameters": object{"region": object{"default": "eu"}}, "tasks": object{"t": object{}}})
	d := w.records[record.DeployKey("a/prod/flow", 1)].(*record.Deploy)
	d.Spec = []byte(strings.Replace(string(d.Spec), `"default":"eu"`, "", 1)) // as earlier versions accepted it
	spec, err := api.ParseSpec(d.Spec)
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(spec.Validate()), "the parameters of a job with a schedule need a default")

	w.do("fail over")
	const reason = "parameters.region is missing, and has no default: deploy a/prod/flow with a default"
	w.do("backfill a/prod/flow 2020-01-01 2020-01-03")
	require.ErrorContains(t, w.reply.Err, reason)
	w.do("wait 31m")
	require.Equal(t, map[record.RunState]int{runFailed: 1}, w.states("a/prod/flow"))
	require.Contains(t, w.run("a/prod/flow", "20261121T020000Z").Reason, reason)
}

func TestSchedule_EndsWhenADeployDropsIt(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/flow", "workflow", object{"schedule": object{"cron": "@hourly"}, "tasks": object{"t": object{}}})
	w.deploy("a/prod/flow", "workflow", object{"tasks": object{"t": object{}}})
	w.do("wait 2h")
	require.Empty(t, w.states("a/prod/flow"))
	w.start("a/prod/flow", 2)
}

func TestTask_FailsIfItsJobIsNoBatchJobAnyMore(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/work", "batch", object{})
	w.deploy("a/prod/flow", "workflow", object{"tasks": object{"t": object{"run": "a/prod/work"}}})
	w.must(RemoveJob{Job: "a/prod/work"})
	w.deploy("a/prod/work", "service", object{"instances": 1})
	r := w.run("a/prod/flow", w.start("a/prod/flow", 1)[0])
	require.Equal(t, runFailed, r.State)
	require.Equal(t, "t could not start: a/prod/work is a service job now, and a task runs only batch jobs", r.Reason)
	require.Empty(t, w.states("a/prod/work"))
}

func TestRemoveJob_KeepsTheTasksThatAnotherWorkflowRuns(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/owner", "workflow", fan(0, nil))
	w.deploy("a/prod/user", "workflow", object{"tasks": object{"one": object{"run": "a/prod/owner--first"},
		"two": object{"needs": []string{"one"}}}})
	id := w.start("a/prod/user", 1)[0]
	w.end("a/prod/owner--first", []string{"FINISHED"})
	w.request(RemoveJob{Job: "a/prod/owner"})
	require.ErrorContains(t, w.reply.Err, "run "+id+" of a/prod/user needs a/prod/owner")

	// Deploys without the task remove its job too, once none with it is kept.
	for i := range specsKept + 1 {
		w.deploy("a/prod/owner", "workflow", object{"tasks": object{"other": object{"command": fmt.Sprint("v", i)}}})
	}
	require.True(t, w.core.jobByKey["a/prod/owner--first"].rec.Removing)
	w.do("fail over")
	require.Contains(t, w.core.DescribeWorkflows()["run "+id+" of a/prod/user"], "one is succeeded")
	w.end("a/prod/user--two", []string{"FINISHED"})
	require.Equal(t, runSucceeded, w.run("a/prod/user", id).State)
	w.do("wait 1s")
	require.NotContains(t, w.core.jobByKey, "a/prod/owner--first")
}

func TestShare_OneTeamCannotTakeAll(t *testing.T) {
	w := newBudgetWorld(t, 200)
	w.deploy("b/prod/build", "batch", object{})
	id := w.startFanOut("a", 1, 300)
	w.drain()
	require.Equal(t, 180, w.states("a/prod/work")[runActive])
	const full = "team a has 180 pending tasks and waiting runs, and its share is 180 of the 200"
	require.Contains(t, w.run("a/prod/flow", id).Reason, "waits to start more tasks, since "+full)
	require.Contains(t, w.core.Observe().Pending["a/prod/work"][0].Summary, full)
	w.do("fail over")
	w.request(StartRuns{Job: "a/prod/flow", Runs: make([]NewRun, 1)})
	require.ErrorContains(t, w.reply.Err, full)

	w.deploy("a/prod/site", "service", object{"instances": 100}) // instances are never rejected
	w.start("b/prod/build", 20)
	w.request(StartRuns{Job: "b/prod/build", Runs: make([]NewRun, 1)})
	require.ErrorContains(t, w.reply.Err,
		"team b has 20 pending tasks and waiting runs, and its share is 20 of the 200")

	w.do("offer a1 cpus=4000 mem=4000000")
	w.do("wait 2s")
	require.Equal(t, 300, w.states("a/prod/work")[runActive])
	require.Empty(t, w.run("a/prod/flow", id).Reason)
}

func TestShare_ASingleTeamHasAll(t *testing.T) {
	w := newBudgetWorld(t, 200)
	w.deploy("a/prod/build", "batch", object{})
	w.start("a/prod/build", 200)
	w.request(StartRuns{Job: "a/prod/build", Runs: make([]NewRun, 1)})
	require.ErrorContains(t, w.reply.Err, "its share is 200 of the 200")
}

// Waiting runs that fill the share wait for the active one, so they must not keep it from starting its tasks.
func TestShare_WaitingRunsDoNotBlockActiveOnes(t *testing.T) {
	w := newBudgetWorld(t, 72)
	spec := fan(5, object{})
	spec["schedule"] = object{"cron": "@hourly"}
	w.deploy("a/prod/flow", "workflow", spec)
	w.do("backfill a/prod/flow 2020-01-01 2020-01-04")
	require.Equal(t, map[record.RunState]int{runActive: 1, runWaiting: 71}, w.states("a/prod/flow"))
	require.Equal(t, 6, w.core.placer.Queued())
}

func TestFanOut_StartsItemsOnlyWhileFewArePending(t *testing.T) {
	for name, c := range map[string]struct {
		used     func(*childLoad) *int
		full     int
		wantText string
	}{
		"tasks": {func(p *childLoad) *int { return &p.pending }, maxPendingChildren,
			"20000 tasks of this workflow are pending"},
		"bytes": {func(p *childLoad) *int { return &p.bulk }, maxChildBulk,
			"tasks of this workflow have 32 MiB of parameters"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newBudgetWorld(t, 100_000)
			w.deploy("a/prod/flow", "workflow", fan(0, nil))
			used := c.used(&w.core.jobByKey["a/prod/flow"].children)
			*used += c.full
			ready := w.core.Step(w.now, []Input{Request{Op: StartRuns{Job: "a/prod/flow", Runs: make([]NewRun, 1)}}})
			*used -= c.full
			r := w.core.jobByKey["a/prod/flow"].runs.first
			require.Contains(t, r.rec.Reason, c.wantText)
			require.Zero(t, w.core.placer.Queued())
			w.now = ready.Wake
			w.wait(pollInterval)
			require.Equal(t, 1, w.core.placer.Queued())
		})
	}
}

func TestFanOut_LimitsTheItemsOfARun(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/work", "batch", object{})
	w.deploy("a/prod/flow", "workflow", fan(20, object{"run": "a/prod/work", "each": object{"from": "first.n"},
		"limit": 1}))
	id := w.start("a/prod/flow", 1)[0]
	w.mark("a/prod/flow", id, map[string]string{"n": numbers(api.MaxItems)})
	w.drain()
	require.Equal(t, 19, w.states("a/prod/work")[runActive])
	require.Contains(t, w.run("a/prod/flow", id).Resolved[1].Reason,
		"the tasks of this run would have more than 200000")
}

func TestMark_IsRejectedIfTheRecordWouldBeTooLarge(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	spec := fan(200, object{"needs": []string{"first"}})
	declared, given := object{}, map[string]string{}
	for i := range 6 {
		declared[fmt.Sprint("p", i)], given[fmt.Sprint("p", i)] = object{}, strings.Repeat("x", api.MaxValues)
	}
	spec["parameters"] = declared
	w.deploy("a/prod/flow", "workflow", spec)
	id := w.must(StartRuns{Job: "a/prod/flow", Runs: []NewRun{{Parameters: given}}}).Runs[0]
	for i := 0; i < 200 && w.reply.Err == nil; i++ {
		mark := MarkTask{Job: "a/prod/flow", Run: id, Task: fmt.Sprint("t", i)}
		w.step(Request{Actor: strings.Repeat("x", 1000), Op: mark})
	}
	require.ErrorContains(t, w.reply.Err, "its record would have 479 KiB, and at most 478 KiB are allowed")
	w.end("a/prod/flow--first", []string{"FAILED", strings.Repeat("x", maxMessage)})
	require.Equal(t, runFailed, w.run("a/prod/flow", id).State)
}

func TestCancelRuns_LimitsThoseInProgress(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/work", "batch", object{})
	var cancels []Input
	for group := range maxCancellations + 1 {
		op := StartRuns{Job: "a/prod/work", Runs: make([]NewRun, maxInlineChanges+1)}
		for i := range op.Runs {
			op.Runs[i].Group = fmt.Sprint(group)
		}
		w.core.Step(w.now, []Input{Request{Op: op}})
		cancels = append(cancels, Request{Op: CancelRuns{Job: "a/prod/work", Group: fmt.Sprint(group)}})
	}
	replies := w.core.Step(w.now, cancels).Replies
	require.Nil(t, replies[maxCancellations-1].Err)
	require.ErrorContains(t, replies[maxCancellations].Err, "32 large groups of a/prod/work are being cancelled")
}

func TestRuns_OfATeamBeginWithinItsLimit(t *testing.T) {
	w := newBudgetWorld(t, 100_000)
	w.deploy("a/prod/work", "batch", object{})
	for i := range 6 {
		job := fmt.Sprint("a/prod/flow", i)
		w.deploy(job, "workflow", fan(999, object{"run": "a/prod/work", "needs": []string{"first"}}))
		w.start(job, 100)
		w.drain()
	}
	require.Equal(t, map[record.RunState]int{runActive: 1, runWaiting: 99}, w.states("a/prod/flow5"))
	w.must(RemoveJob{Job: "a/prod/flow0"})
	w.wait(2 * pollInterval)
	require.Equal(t, map[record.RunState]int{runActive: 100}, w.states("a/prod/flow5"))
}
