package httpapi_test

import (
	"context"
	"iter"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

// withPastUsage records the usage of jobs. Agents are not polled, so only the reports of executors measure anything.
func withPastUsage(w *world) {
	w.options.PastUsage = &rollup.Archive{Store: new(rollup.Memory),
		Now: func() int64 { return time.Now().UnixMilli() }}
	r := usage.NewRecorder(usage.RecorderOptions{
		Archive: w.options.PastUsage, Shared: true, IsLeader: func() bool { return true }, Log: slog.Default(),
		Tasks: func() iter.Seq[*record.Task] {
			return func(yield func(*record.Task) bool) { w.engine.View().Tasks("", yield) }
		},
		Requested: func(t *record.Task) (uint32, uint32) { return t.Cpus, t.Memory },
	})
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = r.Run(ctx)
	}()
	w.Cleanup(func() { cancel(); <-ended })
}

func TestUsageHistory(t *testing.T) { bubble.Run(t, testUsageHistory) }
func testUsageHistory(t *testing.T) {
	w := begin(t, withPastUsage)
	began := time.Now()
	w.put("web/prod/shop", `{"kind":"service","command":"x","instances":2,"resources":{"cpus":0.5,"memory":"1GiB"}}`)
	w.put("ci/devel/test", `{"kind":"batch","command":"x","resources":{"cpus":2,"memory":"4GiB"}}`)
	task := w.runWithUsage("ci/devel/test", api.Consumption{CPUSeconds: 0.9, Memory: 3600 * api.MiB})
	bubble.Advance(5 * time.Minute)

	h, err := w.UsageHistory(ctx, "web/prod/shop", began, time.Time{})
	require.NoError(t, err)
	require.Equal(t, api.Duration(time.Minute), h.Step)
	require.Len(t, h.Deploys, 1)
	require.Equal(t, api.UsageAverage{At: h.Points[2].At, Tasks: 2, Requested: api.CPUsAndMemory{CPUs: 1,
		Memory: 2 * api.GiB}}, h.Points[2], "usage that was not measured is absent, and not zero")

	totals, err := w.UsageTotals(ctx, client.TotalsFilter{})
	require.NoError(t, err)
	require.Len(t, totals.Items, 2)
	shop, test := totals.Items[0], totals.Items[1]
	require.Nil(t, shop.Used)
	require.InDelta(t, totals.Period.To.Sub(began).Hours(), shop.Requested.CPUHours, 0.001)
	const rounding = 1e-6
	hours := task.EndedAt.Sub(*task.LaunchedAt).Hours()
	require.InDeltaSlice(t, []float64{hours, 2 * hours, 4 * hours, 0.9 / 3600, 3600.0 / 1024 * hours, 1},
		[]float64{test.TaskHours, test.Requested.CPUHours, test.Requested.GiBHours, test.Used.CPUHours,
			test.Used.GiBHours, test.Measured}, rounding)
	require.WithinDuration(t, began, *totals.Period.Since, 5*time.Second)
	require.Zero(t, totals.Period.Missing)

	teams, err := w.UsageTotals(ctx, client.TotalsFilter{By: "team", Stage: "devel"})
	require.NoError(t, err)
	test.Job = ""
	require.Equal(t, []api.UsageTotal{test}, teams.Items)

	w.do("GET", "/v1/jobs/web/prod/shpo/usage", "").problem(http.StatusNotFound)
	for _, query := range []string{"from=yesterday", "from=2026-01-02T00:00:00Z&to=2026-01-01T00:00:00Z", "job=a/b"} {
		w.do("GET", "/v1/usage/totals?"+query, "").problem(http.StatusUnprocessableEntity)
	}
	for _, query := range []string{
		"from=0001-01-01T00:00:00Z", "from=9999-01-01T00:00:00Z", "to=1960-01-01T00:00:00Z",
	} {
		require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs/web/prod/shop/usage?"+query, "").status, query)
	}
}

func TestUsageHistory_OnlyOfVisibleJobs(t *testing.T) {
	bubble.Run(t, testUsageHistory_OnlyOfVisibleJobs)
}
func testUsageHistory_OnlyOfVisibleJobs(t *testing.T) {
	w := begin(t, withPastUsage, withAccess(httpapi.ReadsTeam))
	admin, viewer := w.token("admin", "*"), w.token("viewer", "web")
	w.must("PUT", "/v1/jobs/web/prod/shop", service, admin)
	w.must("PUT", "/v1/jobs/ads/prod/bids", service, admin)
	bubble.Advance(time.Minute)
	totals, err := w.clientWith(viewer).UsageTotals(ctx, client.TotalsFilter{By: "team"})
	require.NoError(t, err)
	require.Len(t, totals.Items, 1)
	require.Equal(t, "web", totals.Items[0].Team)
	require.Equal(t, totals.Items[0].Requested, totals.Total.Requested)
	waste, err := w.clientWith(viewer).Waste(ctx, client.UsageFilter{})
	require.NoError(t, err)
	require.Equal(t, 1, waste.Unmeasured)
	w.do("GET", "/v1/jobs/ads/prod/bids/usage", "", viewer).problem(http.StatusForbidden)
	w.do("GET", "/v1/scheduler/usage", "", admin).problem(http.StatusNotFound)
}

func TestUsageHistory_OfAWorkflowAndOfTheFuture(t *testing.T) {
	bubble.Run(t, testUsageHistory_OfAWorkflowAndOfTheFuture)
}
func testUsageHistory_OfAWorkflowAndOfTheFuture(t *testing.T) {
	const job, task = "etl/prod/flow", `{"command":"x","resources":{"cpus":0.5,"memory":"64MiB"}}`
	w := begin(t, withPastUsage)
	began := time.Now()
	w.put(job, `{"kind":"workflow","tasks":{"a":`+task+`,"b":`+task+`}}`)
	w.put(job+"-other", service)
	_, err := w.StartRuns(ctx, job, []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(t, err)
	w.awaitRunning(job+"--a", 1)
	w.awaitRunning(job+"--b", 1)
	bubble.Advance(3*time.Minute + 30*time.Second)

	totals, err := w.UsageTotals(ctx, client.TotalsFilter{Job: job})
	require.NoError(t, err)
	require.Len(t, totals.Items, 2)
	require.InDelta(t, totals.Period.To.Sub(began).Hours(), totals.Total.Requested.CPUHours, 0.001)
	h, err := w.UsageHistory(ctx, job, began, time.Time{})
	require.NoError(t, err)
	require.Equal(t, []float64{2, 1}, []float64{h.Points[1].Tasks, h.Points[1].Requested.CPUs})

	for _, from := range []time.Time{time.Now().Add(time.Second), time.Now().AddDate(0, 1, 0)} {
		totals, err = w.UsageTotals(ctx, client.TotalsFilter{From: from, To: from.Add(time.Hour)})
		require.NoError(t, err)
		require.Empty(t, totals.Items)
		require.Nil(t, totals.Period.Since)
		require.WithinDuration(t, from, totals.Period.From, time.Millisecond)
		h, err = w.UsageHistory(ctx, job, from, time.Time{})
		require.NoError(t, err)
		require.Empty(t, h.Points)
	}
}
