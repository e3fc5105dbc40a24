package operations

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

// prometheus queries a Prometheus server.
type prometheus struct {
	*e2e.World
	url string
}

func (p *prometheus) get(path string, query url.Values, into any) {
	p.Helper()
	resp, err := http.Get(p.url + path + "?" + query.Encode())
	require.NoError(p, err)
	defer resp.Body.Close()
	var response struct {
		Status, Error string
		Data          json.RawMessage
	}
	require.NoError(p, json.NewDecoder(resp.Body).Decode(&response))
	require.Equal(p, "success", response.Status, "%s: %s", query, response.Error)
	require.NoError(p, json.Unmarshal(response.Data, into))
}

// startPrometheus runs Prometheus with the configuration in examples/monitoring, except for addresses
// and intervals.
func startPrometheus(w *e2e.World) *prometheus {
	w.Helper()
	dir := w.TempDir()
	for _, name := range []string{"prometheus.yml", "perigee.rules.yml"} {
		text, err := os.ReadFile(filepath.Join(e2e.Built.Examples, "monitoring", name))
		require.NoError(w, err)
		changed := strings.ReplaceAll(string(text), "127.0.0.1:7300", strings.TrimPrefix(w.URL, "http://"))
		changed = regexp.MustCompile(`(_interval): \w+`).ReplaceAllString(changed, "$1: 1s")
		require.NoError(w, os.WriteFile(filepath.Join(dir, name), []byte(changed), 0o644))
	}
	return &prometheus{w, program.Prometheus(w, dir)}
}

// With the example configuration, Prometheus finds a service automatically, and can evaluate every alert
// and every query of the dashboard.
func TestMonitoring_Example(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("measured")
	w.Must("deploy", w.JobFile("measured", e2e.MetricsService+"metrics: {port: http}\n"))
	p := startPrometheus(w)
	w.Await(job, "its instances are scraped", func() bool {
		var found struct {
			Result []struct{ Metric map[string]string }
		}
		p.get("/api/v1/query",
			url.Values{"query": {fmt.Sprintf("hello{job=%q, team=%q, stage=\"test\"}", job, w.Team)}}, &found)
		return len(found.Result) == 2
	})
	var wanted struct{ Result []any }
	w.Await(job, "Perigee tells of the job", func() bool {
		p.get("/api/v1/query", url.Values{"query": {fmt.Sprintf("perigee_job_instances_ready{job=%q} == 2", job)}},
			&wanted)
		return len(wanted.Result) == 1
	})
	var rules struct {
		Groups []struct {
			Rules []struct{ Name, Health, LastError string }
		}
	}
	w.Await(job, "all alerts are evaluated", func() bool {
		p.get("/api/v1/rules", nil, &rules)
		for _, g := range rules.Groups {
			for _, r := range g.Rules {
				require.Empty(t, r.LastError, r.Name)
				if r.Health != "ok" {
					return false
				}
			}
		}
		return len(rules.Groups) == 2
	})
	text, err := os.ReadFile(filepath.Join(e2e.Built.Examples, "monitoring/dashboard.json"))
	require.NoError(t, err)
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	require.NoError(t, json.Unmarshal(text, &dashboard))
	requests := 0
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			requests++
			query := strings.NewReplacer("$__rate_interval", "1m", "$team", ".*", "$stage", ".*").Replace(target.Expr)
			var any struct{ ResultType string }
			p.get("/api/v1/query", url.Values{"query": {query}}, &any)
			require.NotEmpty(t, any.ResultType, panel.Title)
		}
	}
	require.Greater(t, requests, 10)
}
