package daemon

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// scrape returns the series of the metrics, by name and labels.
func scrape(t *testing.T, m *jobMetrics) map[string]string {
	t.Helper()
	r := prometheus.NewRegistry()
	require.NoError(t, r.Register(m))
	families, err := r.Gather()
	require.NoError(t, err)
	var text bytes.Buffer
	for _, f := range families {
		_, err := expfmt.MetricFamilyToText(&text, f)
		require.NoError(t, err)
	}
	series := map[string]string{}
	for line := range strings.Lines(text.String()) {
		if name, value, _ := strings.Cut(strings.TrimSpace(line), " "); name != "#" {
			series[name] = value
		}
	}
	return series
}

func asPublished(events ...*record.Event) []engine.Published {
	var all []engine.Published
	for _, e := range events {
		all = append(all, engine.Published{Event: e})
	}
	return all
}

func TestJobMetrics(t *testing.T) {
	t.Parallel()
	jobs := []httpapi.JobStats{
		{Job: "web/prod/shop", Kind: api.KindService, Wanted: 3, Tasks: api.Counts{Ready: 2, Pending: 1}},
		{Job: "web/prod/nightly", Kind: api.KindCron, Schedule: schedule(t, "@daily"), CreatedAt: 500},
		{Job: "web/prod/etl", Kind: api.KindWorkflow, Schedule: schedule(t, "@daily"), SucceededAt: 7000,
			Attention: []api.Attention{{Reason: api.AttentionRunFailed}}},
	}
	m := newJobMetrics(func(yield func(httpapi.JobStats) bool) {
		for _, j := range jobs {
			if !yield(j) {
				return
			}
		}
	})
	const shop, nightly = `{job="web/prod/shop",stage="prod",team="web"}`,
		`{job="web/prod/nightly",stage="prod",team="web"}`
	got := scrape(t, m)
	require.Equal(t, "3", got["perigee_job_instances_wanted"+shop])
	require.Equal(t, "2", got["perigee_job_instances_ready"+shop])
	require.Equal(t, "1", got["perigee_job_pending_tasks"+shop])
	require.Equal(t, "0", got["perigee_job_restarts_total"+shop], "so that the first one is an increase")
	require.Equal(t, "0", got["perigee_job_metrics_summed"])
	require.NotContains(t, got, "perigee_job_instances_wanted"+nightly)
	require.NotContains(t, got, "perigee_job_last_success_timestamp_seconds"+nightly, "it is not known yet")
	require.Equal(t, "7", got[`perigee_job_last_success_timestamp_seconds{job="web/prod/etl",stage="prod",team="web"}`])
	require.Equal(t, "1",
		got[`perigee_job_needs_attention{job="web/prod/etl",reason="run_failed",stage="prod",team="web"}`])
	m.successesLoaded = true
	require.Equal(t, "0.5", scrape(t, m)["perigee_job_last_success_timestamp_seconds"+nightly], "it never did")

	m.count(asPublished(
		&record.Event{Type: "task.failed", Job: "web/prod/shop"},
		&record.Event{Type: "task.lost", Job: "web/prod/shop"},
		&record.Event{Type: "task.killed", Job: "web/prod/shop"},
		&record.Event{Type: "task.failed", Job: "web/prod/nightly", Run: "r"},
		&record.Event{Type: "deploy.rolled_back", Job: "web/prod/shop"},
		&record.Event{Type: "deploy.started", Job: "web/prod/shop"},
		&record.Event{Type: "run.succeeded", Job: "web/prod/nightly", Run: "r", At: 1_500},
		&record.Event{Type: "agent.lost"},
	))
	got = scrape(t, m)
	require.Equal(t, "2", got["perigee_job_restarts_total"+shop], "what was killed on purpose is none")
	require.Equal(t, "1",
		got[`perigee_job_deploys_total{job="web/prod/shop",outcome="rolled_back",stage="prod",team="web"}`])
	require.Equal(t, "0",
		got[`perigee_job_deploys_total{job="web/prod/shop",outcome="succeeded",stage="prod",team="web"}`])
	require.Equal(t, "1.5", got["perigee_job_last_success_timestamp_seconds"+nightly])

	m.leads = func() bool { return false }
	require.Empty(t, scrape(t, m), "a sum over all schedulers counts each job once")
}

// The number of series is bounded, however many jobs there are. Counts survive the removal of a job.
func TestJobMetrics_AreBounded(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		teams, jobs int
		series      string
		summed      string
		wanted      string
	}{
		{10, 100, `{job="team3/prod/job7",stage="prod",team="team3"}`, "0", "2"},
		{10, 101, `{job="",stage="prod",team="team3"}`, "1", "202"},
		{1001, 1, `{job="",stage="",team=""}`, "2", "2002"},
	} {
		m := newJobMetrics(func(yield func(httpapi.JobStats) bool) {
			for n := range c.teams * c.jobs {
				if !yield(httpapi.JobStats{
					Job: fmt.Sprintf("team%d/prod/job%d", n%c.teams, n/c.teams), Kind: api.KindService, Wanted: 2,
				}) {
					return
				}
			}
		})
		m.count(asPublished(&record.Event{Type: "task.failed", Job: "team3/prod/old"},
			&record.Event{Type: "task.failed", Job: "team3/prod/job7"},
			&record.Event{Type: "job.removed", Job: "team3/prod/old"}))
		got := scrape(t, m)
		require.LessOrEqual(t, len(got), 10*maxJobSeries+1+2*(maxTroubleSeries+1))
		require.Equal(t, c.summed, got["perigee_job_metrics_summed"])
		require.Equal(t, c.wanted, got["perigee_job_instances_wanted"+c.series])
		restarts := "2"
		if c.summed == "0" {
			restarts = "1"
		}
		require.Equal(t, restarts, got["perigee_job_restarts_total"+c.series])
	}
}
