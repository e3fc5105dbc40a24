package daemon

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func schedule(t *testing.T, expr string) *cron.Schedule {
	s, err := cron.Parse(expr, "UTC")
	require.NoError(t, err)
	return s
}

// manyServices returns 5,000 services of ten teams, each with some of its two instances ready.
func manyServices(ready int) (all []httpapi.JobStats) {
	for n := range 5000 {
		all = append(all, httpapi.JobStats{Job: fmt.Sprintf("team%d/prod/job%d", n%10, n), Kind: api.KindService,
			Wanted: 2, Tasks: api.Counts{Ready: ready}})
	}
	return all
}

// trouble returns the series of perigee_job_trouble by their labels.
func trouble(t *testing.T, m *jobMetrics) map[string]string {
	found := map[string]string{}
	for name, value := range scrape(t, m) {
		if labels, ok := strings.CutPrefix(name, "perigee_job_trouble"); ok {
			found[labels] = value
		}
	}
	return found
}

// Prometheus scrapes the metrics, and evaluates the shipped rules without their waiting times.
func TestAlerts_NameOneDeadServiceAmongThousands(t *testing.T) {
	t.Parallel()
	jobs := manyServices(2)
	jobs[4321].Tasks.Ready = 0
	registry := prometheus.NewRegistry()
	registry.MustRegister(newJobMetrics(slices.Values(jobs)))
	server := httptest.NewServer(promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	t.Cleanup(server.Close)

	dir := t.TempDir()
	rules, err := os.ReadFile(alertRules)
	require.NoError(t, err)
	rules = regexp.MustCompile(`(?m)^ +for: .*\n`).ReplaceAll(rules, nil)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "rules.yml"), rules, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), fmt.Appendf(nil, `
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [rules.yml]
scrape_configs: [{job_name: perigee, honor_labels: true, static_configs: [{targets: [%q]}]}]
`, server.Listener.Addr()), 0o600))
	url := program.Prometheus(t, dir)

	require.EventuallyWithT(t, func(t *assert.CollectT) {
		resp, err := http.Get(url + "/api/v1/alerts")
		require.NoError(t, err)
		defer resp.Body.Close()
		var body struct {
			Data struct {
				Alerts []struct {
					State               string
					Labels, Annotations map[string]string
				}
			}
		}
		require.NoError(t, json.NewDecoder(resp.Body).Decode(&body))
		var down []string
		for _, a := range body.Data.Alerts {
			if a.Labels["alertname"] == "ServiceDown" {
				down = append(down, a.State+" "+a.Annotations["summary"])
			}
		}
		require.Equal(t, []string{"firing team1/prod/job4321: no instance is ready"}, down)
	}, time.Minute, 100*time.Millisecond)
}

func TestTrouble_IsBoundedAndNamesProductionFirst(t *testing.T) {
	t.Parallel()
	require.Empty(t, trouble(t, newJobMetrics(slices.Values(manyServices(2)))))
	jobs := manyServices(0)
	jobs[4999].Production = true
	got := trouble(t, newJobMetrics(slices.Values(jobs)))
	require.Len(t, got, 2*(maxTroubleSeries+1))
	require.Contains(t, got, `{job="team9/prod/job4999",reason="down",stage="prod",team="team9"}`)
	require.Contains(t, got, `{job="",reason="down",stage="",team=""}`)
}

func TestTrouble_ForgetsOldFailures(t *testing.T) {
	t.Parallel()
	m := newJobMetrics(slices.Values(manyServices(2)))
	old, recent := time.Now().Add(-time.Hour).UnixMilli(), time.Now().UnixMilli()
	m.count(asPublished(
		&record.Event{Type: "task.failed", Job: "team1/prod/job1", At: old},
		&record.Event{Type: "deploy.failed", Job: "team1/prod/job1", At: old},
		&record.Event{Type: "task.failed", Job: "team1/prod/job1", At: recent},
		&record.Event{Type: "deploy.rolled_back", Job: "team2/prod/job2", At: recent},
	))
	require.Equal(t, map[string]string{
		`{job="team1/prod/job1",reason="recent_restarts",stage="prod",team="team1"}`:       "1",
		`{job="team2/prod/job2",reason="recent_deploy_failure",stage="prod",team="team2"}`: "1",
	}, trouble(t, m))
}

func TestTrouble_OverdueFollowsTheSchedule(t *testing.T) {
	t.Parallel()
	sunday := time.Date(2026, 11, 22, 0, 30, 0, 0, time.UTC)
	for expr, lastHour := range map[string]time.Duration{"@hourly": 26, "@daily": 26, "@weekly": 8*24 - 1} {
		job := httpapi.JobStats{Schedule: schedule(t, expr)}
		require.False(t, isOverdue(job, sunday, sunday.Add(lastHour*time.Hour)), expr)
		require.True(t, isOverdue(job, sunday, sunday.Add((lastHour+1)*time.Hour)), expr)
	}
}
