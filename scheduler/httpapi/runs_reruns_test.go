package httpapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

// finishRun starts a run without retries, lets it exit with a status, and returns its ID.
func (w *world) finishRun(job string, run api.NewRun, status int) string {
	w.Helper()
	run.Retries = new(0)
	started, err := w.StartRuns(ctx, job, []api.NewRun{run}, client.WriteOptions{})
	require.NoError(w, err)
	w.awaitRunning(job, 1)
	w.end(w.taskOf(job, started.Runs[0]), status)
	w.awaitHistory()
	return started.Runs[0]
}

func TestRunGroup_SecondRerunReplacesTheFirst(t *testing.T) {
	bubble.Run(t, testRunGroup_SecondRerunReplacesTheFirst)
}
func testRunGroup_SecondRerunReplacesTheFirst(t *testing.T) {
	const job = "ci/prod/test"
	w := beginWithConfig(t, new(memory.Storage), core.Config{FinishedKeep: 3, History: true}, withHistory)
	w.put(job, batch)
	original := w.finishRun(job, api.NewRun{Group: "live"}, 1)
	for _, status := range []int{1, 1, 0} {
		w.finishRun(job, api.NewRun{RerunOf: original}, status)
	}
	w.requireRunCounts(job, "live", api.RunCounts{Total: 1, Succeeded: 1})

	original = w.finishRun(job, api.NewRun{Group: "expired"}, 1)
	first := w.finishRun(job, api.NewRun{RerunOf: original}, 1)
	for range 3 {
		w.finishRun(job, api.NewRun{}, 0)
	}
	require.Nil(t, w.engine.View().Run(job, first))
	w.finishRun(job, api.NewRun{RerunOf: original}, 0)
	w.requireRunCounts(job, "expired", api.RunCounts{Total: 1, Succeeded: 1})

}

func TestRerun_OtherInputsMakeANewRun(t *testing.T) { bubble.Run(t, testRerun_OtherInputsMakeANewRun) }
func testRerun_OtherInputsMakeANewRun(t *testing.T) {
	const job = "ci/prod/test"
	w := begin(t, withHistory)
	w.put(job, batch)
	original := w.finishRun(job, api.NewRun{Group: "b", Env: map[string]string{"A": "1"}}, 1)
	for _, other := range []api.NewRun{
		{Parameters: map[string]string{"n": "7"}},
		{Env: map[string]string{"A": "2"}},
		{Env: map[string]string{"B": ""}},
	} {
		other.RerunOf = original
		id := w.finishRun(job, other, 0)
		run := w.engine.View().Run(job, id)
		require.Empty(t, run.RerunOf+run.Group)
		require.Contains(t, run.Env, "A")
		w.requireRunCounts(job, "b", api.RunCounts{Total: 1, Failed: 1})
		require.Len(t, w.attention(job), 1)
	}
	same := api.NewRun{RerunOf: original, Parameters: map[string]string{"n": "01"}, Env: map[string]string{"A": "1"}}
	w.finishRun(job, same, 0)
	w.requireRunCounts(job, "b", api.RunCounts{Total: 1, Succeeded: 1})
}

func TestRerun_KeepsChangedDefaults(t *testing.T) { bubble.Run(t, testRerun_KeepsChangedDefaults) }
func testRerun_KeepsChangedDefaults(t *testing.T) {
	const job = "ci/prod/test"
	w := begin(t, withHistory)
	w.put(job, batch)
	original := w.finishRun(job, api.NewRun{Group: "b"}, 1)
	w.put(job, strings.Replace(batch, `"default":"1"}`, `"default":"2"},"only":{"default":"all"}`, 1))

	w.finishRun(job, api.NewRun{RerunOf: original, Parameters: map[string]string{"only": "one"}}, 0)
	w.requireRunCounts(job, "b", api.RunCounts{Total: 1, Failed: 1})
	rerun := w.finishRun(job, api.NewRun{RerunOf: original}, 0)
	require.Equal(t, map[string]string{"n": "1", "only": "all"}, w.engine.View().Run(job, rerun).Parameters)
	w.requireRunCounts(job, "b", api.RunCounts{Total: 1, Succeeded: 1})
}

func TestRunGroup_RerunRepeatsNoSuccessOfAnotherGroup(t *testing.T) {
	bubble.Run(t, testRunGroup_RerunRepeatsNoSuccessOfAnotherGroup)
}
func testRunGroup_RerunRepeatsNoSuccessOfAnotherGroup(t *testing.T) {
	const job = "ci/prod/test"
	w := begin(t, withHistory)
	w.put(job, batch)
	originals := []string{w.finishRun(job, api.NewRun{Group: "b"}, 1), w.finishRun(job, api.NewRun{Group: "b"}, 1)}
	for status, id := range originals {
		w.finishRun(job, api.NewRun{RerunOf: id, Group: "other"}, status)
	}
	started, err := w.repeatFailures(job, api.RerunGroup{Group: "b"})
	require.NoError(t, err)
	require.Len(t, started, 1)
	require.Equal(t, originals[1], w.engine.View().Run(job, started[0]).RerunOf)
}

func TestRerun_OfARepeatedRunNeedsAgain(t *testing.T) {
	bubble.Run(t, testRerun_OfARepeatedRunNeedsAgain)
}
func testRerun_OfARepeatedRunNeedsAgain(t *testing.T) {
	const job = "ci/prod/test"
	w := beginWithConfig(t, new(memory.Storage), core.Config{FinishedKeep: 3, History: true}, withHistory)
	w.put(job, batch)
	for _, group := range []string{"", "b"} {
		original := w.finishRun(job, api.NewRun{Group: group}, 1)
		request := api.StartRuns{Runs: []api.NewRun{{RerunOf: original}}}
		submit := func(r api.StartRuns) ([]string, error) {
			written, err := w.SubmitRuns(ctx, job, r, client.WriteOptions{})
			if err != nil {
				return nil, err
			}
			return written.Runs, nil
		}
		_, err := submit(api.StartRuns{Runs: slices.Repeat(request.Runs, 2)})
		require.ErrorContains(t, err, "two of these runs repeat run "+original)
		first, err := submit(request)
		require.NoError(t, err)
		_, err = submit(request)
		require.ErrorContains(t, err, "is already being repeated by run "+first[0])

		w.awaitRunning(job, 1)
		w.end(w.taskOf(job, first[0]), 0)
		for range 4 { // until it is only in history
			_, err = submit(request)
			require.ErrorContains(t, err, "was already repeated by run "+first[0]+", which has succeeded")
			w.finishRun(job, api.NewRun{}, 0)
		}
		require.Nil(t, w.engine.View().Run(job, first[0]))
		none, err := submit(api.StartRuns{Runs: request.Runs, SkipRepeated: true})
		require.NoError(t, err)
		require.Empty(t, none)

		request.Again = true
		second, err := submit(request)
		require.NoError(t, err)
		w.cancelRun(job, second[0])
	}
	w.requireRunCounts(job, "b", api.RunCounts{Total: 1, Cancelled: 1})
}

func TestRunGroup_RerunSkipsLostOutputs(t *testing.T) {
	bubble.Run(t, testRunGroup_RerunSkipsLostOutputs)
}
func testRunGroup_RerunSkipsLostOutputs(t *testing.T) {
	const job = "ci/prod/test"
	w := beginWithConfig(t, new(memory.Storage), core.Config{Upload: &api.Upload{}})
	w.put(job, strings.Replace(batch, "{", `{"outputs":["report.xml"],`, 1))
	started, err := w.StartRuns(ctx, job, []api.NewRun{{Group: "b"}}, client.WriteOptions{})
	require.NoError(t, err)
	end := &api.Report{Phase: api.PhaseEnd, Exited: true, NoOutputs: 1}
	w.deliver(w.mesos.update(w.awaitRunning(job, 1)[0].ID, core.MesosFinished, end))
	require.True(t, read[api.Run](w, "/v1/jobs/"+job+"/runs/"+started.Runs[0]).OutputsLost)
	cancelled := w.cancelledRun(job, "b")
	skipping := api.StartRuns{Runs: []api.NewRun{{RerunOf: started.Runs[0]}}, SkipRepeated: true}
	written, err := w.SubmitRuns(ctx, job, skipping, client.WriteOptions{})
	require.NoError(t, err)
	require.Empty(t, written.Runs)

	for _, want := range []struct {
		lostOutputs bool
		repeats     string
		leftOut     int
	}{{false, cancelled, 1}, {true, started.Runs[0], 0}} {
		request := api.RerunGroup{Group: "b", LostOutputs: want.lostOutputs}
		result, err := w.RerunGroup(ctx, job, request, client.WriteOptions{})
		require.NoError(t, err)
		require.Len(t, result.Runs, 1)
		require.Equal(t, want.repeats, w.engine.View().Run(job, result.Runs[0]).RerunOf)
		require.Equal(t, want.leftOut, result.OutputsLost)
	}
}

func TestRunGroup_OneRequestRepeatsMoreRunsThanACall(t *testing.T) {
	bubble.Run(t, testRunGroup_OneRequestRepeatsMoreRunsThanACall)
}
func testRunGroup_OneRequestRepeatsMoreRunsThanACall(t *testing.T) {
	const job, runs = "ci/prod/test", api.MaxRunsPerCall + 1
	w := begin(t)
	w.put(job, strings.Replace(batch, "{", `{"max_running":1,`, 1))
	_, err := w.StartManyRuns(ctx, job, slices.Repeat([]api.NewRun{{Group: "b"}}, runs), client.WriteOptions{})
	require.NoError(t, err)
	_, err = w.CancelRuns(ctx, job, api.CancelRuns{Group: "b"}, client.WriteOptions{})
	require.NoError(t, err)
	w.eventually("all are cancelled", func() bool { return w.engine.View().RunGroup(job, "b").Cancelled == runs })

	once := client.WriteOptions{IdempotencyKey: "once"}
	result, err := w.RerunGroup(ctx, job, api.RerunGroup{Group: "b"}, once)
	require.NoError(t, err)
	require.Equal(t, runs, len(result.Runs))
	_, err = w.RerunGroup(ctx, job, api.RerunGroup{Group: "b"}, once)
	require.NoError(t, err)
	w.requireRunCounts(job, "b", api.RunCounts{Total: runs, Running: 1, Waiting: runs - 1})
}

// cancelledRun adds a cancelled run to a group, and returns its ID.
func (w *world) cancelledRun(job, group string) string {
	w.Helper()
	started, err := w.StartRuns(ctx, job, []api.NewRun{{Group: group}}, client.WriteOptions{})
	require.NoError(w, err)
	w.cancelRun(job, started.Runs[0])
	return started.Runs[0]
}
