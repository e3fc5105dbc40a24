package httpapi_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

// runWithUsage runs a batch job for a second, and reports the given usage for the run.
func (w *world) runWithUsage(job string, used api.Consumption) api.Task {
	w.Helper()
	return w.runWithReport(job, api.Report{Phase: api.PhaseEnd, Exited: true, Used: &used, PeakMemory: used.Memory})
}

func (w *world) runWithReport(job string, last api.Report) api.Task {
	w.Helper()
	_, err := w.StartRuns(context.Background(), job, []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(w, err)
	id := w.awaitRunning(job, 1)[0].ID
	bubble.Advance(time.Second)
	w.deliver(w.mesos.update(id, core.MesosFinished, &last))
	var task *api.Task
	task, err = w.Task(context.Background(), id)
	require.NoError(w, err)
	require.NotNil(w, task.EndedAt)
	return *task
}

func TestWaste_OfRuns(t *testing.T) { bubble.Run(t, testWaste_OfRuns) }
func testWaste_OfRuns(t *testing.T) {
	w := begin(t, withPastUsage)
	ctx := context.Background()
	w.put("ci/devel/greedy", `{"kind":"batch","command":"x","resources":{"cpus":2,"memory":"4GiB"}}`)
	w.put("ci/devel/fair", `{"kind":"batch","command":"x","resources":{"cpus":0.1,"memory":"256MiB"}}`)
	w.put("ci/devel/auto", `{"kind":"batch","command":"x","resources":{"cpus":0.1,"memory":"auto"}}`)
	for range 2 {
		w.runWithUsage("ci/devel/greedy", api.Consumption{CPUSeconds: 0.1, Memory: 300 * api.MiB})
	}
	bubble.Advance(time.Minute)
	waste, err := w.Waste(ctx, client.UsageFilter{})
	require.NoError(t, err)
	require.Empty(t, waste.Items, "two runs say little")
	require.Equal(t, 1, waste.Unmeasured)

	task := w.runWithUsage("ci/devel/greedy", api.Consumption{CPUSeconds: 0.2, Memory: 400 * api.MiB})
	require.Equal(t, &api.Resources{CPUs: 2, Memory: 4 * api.GiB}, task.Asked)
	require.Equal(t, &api.Consumption{CPUSeconds: 0.2, Memory: 400 * api.MiB}, task.Used)
	for range 3 {
		w.runWithUsage("ci/devel/fair", api.Consumption{CPUSeconds: 0.1, Memory: 200 * api.MiB})
		w.runWithUsage("ci/devel/auto", api.Consumption{CPUSeconds: 0.1, Memory: 100 * api.MiB})
	}
	require.Equal(t, 128*api.MiB,
		w.runWithUsage("ci/devel/auto", api.Consumption{CPUSeconds: 0.1, Memory: api.MiB}).Asked.Memory)

	bubble.Advance(time.Minute)
	waste, err = w.Waste(ctx, client.UsageFilter{})
	require.NoError(t, err)
	require.Len(t, waste.Items, 1)
	got := waste.Items[0]
	require.Equal(t, "ci/devel/greedy", got.Job)
	require.Equal(t, 3, got.Tasks)
	require.Equal(t, 400*api.MiB, got.Used.Memory)
	require.Equal(t, api.Resources{CPUs: 0.25, Memory: 512 * api.MiB}, got.Write)
	require.Equal(t, api.Resources{CPUs: 2, Memory: 4 * api.GiB}, got.Asked)
	require.Positive(t, got.Wasted.Memory)
	require.Equal(t, "resources: {cpus: 0.25, memory: 512MiB}", got.Line)
	require.True(t, got.Provisional)

	waste, err = w.Waste(ctx, client.UsageFilter{Team: "web"})
	require.NoError(t, err)
	require.Empty(t, waste.Items)
}

func TestWaste_IsProvisionalAfterADeploy(t *testing.T) {
	bubble.Run(t, testWaste_IsProvisionalAfterADeploy)
}
func testWaste_IsProvisionalAfterADeploy(t *testing.T) {
	const job = "ci/devel/greedy"
	w := begin(t, withPastUsage)
	adviceAfter := func(runs int) api.Waste {
		for range runs {
			w.runWithUsage(job, api.Consumption{CPUSeconds: 0.1, Memory: 300 * api.MiB})
		}
		bubble.Advance(time.Minute)
		waste, err := w.Waste(ctx, client.UsageFilter{})
		require.NoError(t, err)
		require.Len(t, waste.Items, 1)
		return waste.Items[0]
	}
	w.put(job, `{"kind":"batch","command":"old","resources":{"cpus":2,"memory":"4GiB"}}`)
	require.False(t, adviceAfter(20).Provisional)
	w.put(job, `{"kind":"batch","command":"new","resources":{"cpus":2,"memory":"4GiB"}}`)
	require.Contains(t, adviceAfter(0).Note, "since its last deploy")
	require.True(t, adviceAfter(19).Provisional)
	require.False(t, adviceAfter(1).Provisional)
}

func TestWaste_OfRunsBeforeUsageWasRecorded(t *testing.T) {
	bubble.Run(t, testWaste_OfRunsBeforeUsageWasRecorded)
}
func testWaste_OfRunsBeforeUsageWasRecorded(t *testing.T) {
	const job = "ci/devel/greedy"
	w := begin(t, func(w *world) {
		w.options.PastUsage = &rollup.Archive{Store: new(rollup.Memory),
			Now: func() int64 { return time.Now().UnixMilli() }}
	})
	w.put(job, `{"kind":"batch","command":"x","resources":{"cpus":2,"memory":"4GiB"}}`)
	for range 3 {
		w.runWithUsage(job, api.Consumption{CPUSeconds: 0.2, Memory: 400 * api.MiB})
	}
	waste, err := w.Waste(ctx, client.UsageFilter{})
	require.NoError(t, err)
	require.Len(t, waste.Items, 1)
	require.Equal(t, 3, waste.Items[0].Tasks)
	require.Equal(t, "resources: {cpus: 0.25, memory: 512MiB}", waste.Items[0].Line)
}

func TestWaste_KeepsTheMemoryOfRunsWithoutAPeak(t *testing.T) {
	bubble.Run(t, testWaste_KeepsTheMemoryOfRunsWithoutAPeak)
}
func testWaste_KeepsTheMemoryOfRunsWithoutAPeak(t *testing.T) {
	const job = "ci/devel/greedy"
	w := begin(t, withPastUsage)
	w.put(job, `{"kind":"batch","command":"x","resources":{"cpus":2,"memory":"4GiB"}}`)
	for range 3 {
		w.runWithReport(job,
			api.Report{Phase: api.PhaseEnd, Exited: true, Used: &api.Consumption{CPUSeconds: 0.2, Memory: api.MiB}})
	}
	bubble.Advance(time.Minute)
	waste, err := w.Waste(ctx, client.UsageFilter{})
	require.NoError(t, err)
	require.Len(t, waste.Items, 1)
	require.Equal(t, "resources: {cpus: 0.25, memory: 4GiB}", waste.Items[0].Line)
	require.Contains(t, waste.Items[0].Note, "its memory is unchanged, because its peak is known for fewer than 3 runs")
}
