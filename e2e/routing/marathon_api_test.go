package routing

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// startMarathonAPI starts a scheduler that serves Marathon's API.
func startMarathonAPI(t *testing.T) *e2e.World {
	t.Helper()
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	s := e2e.Shared.OwnScheduler(t, "marathon-api", "--marathon-enabled")
	return e2e.NewWorld(t, s.URL)
}

// The deploy moves the port to which Traefik routes, and puts one on which nothing listens in its place.
func TestMarathonAPI_TraefikLosesNoRequest(t *testing.T) {
	traefik := testenv.Program(t, "traefik2")
	w := startMarathonAPI(t)
	const labels = "labels:\n  marathon.id: /shop/web\n  traefik.http.routers.shop.rule: PathPrefix(`/`)\n" +
		"  traefik.http.services.shop.loadbalancer.server.port: index:"
	// Traefik throttles its reloads, and on a slow machine it can lag behind any fixed drain. So the old tasks
	// keep draining, and must stop getting requests meanwhile.
	keepDraining := strings.NewReplacer(e2e.ShopDrain, "drain: 5m", "deadline: 60s", "deadline: 10m").Replace
	w.Must("deploy", w.JobFile("shop", keepDraining(e2e.Shop)+labels+"0\n"))
	at := testport.Address(w)
	startRouter(w, t.TempDir(), traefik, "--global.checkNewVersion=false", "--entryPoints.web.address="+at,
		"--providers.marathon.endpoint="+w.URL+"/marathon", "--providers.marathon.respectReadinessChecks")
	require.Eventually(t, func() bool {
		resp, err := http.Get("http://" + at + "/healthz")
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	}, e2e.Timeout, 20*time.Millisecond, "Traefik finds the service")
	users := w.StartLoad("http://" + at)
	users.AwaitOnly("v1")
	moved := strings.Replace(e2e.ShopVersion("{VERSION: v2}"), "ports: [http]", "ports: [admin, http]", 1)
	moved += "env_templates: {PORT: $(PORT_HTTP)}\n"
	w.Must("deploy", "--detach", w.JobFile("shop", keepDraining(moved)+labels+"1\n"))
	users.AwaitOnly("v2")
	users.RequireNoErrors()
}

func TestMarathonAPI_PrometheusFindsInstances(t *testing.T) {
	prometheusProgram := testenv.Program(t, "prometheus")
	w := startMarathonAPI(t)
	w.Must("deploy", w.JobFile("measured",
		e2e.MetricsService+"labels: {marathon.id: /shop/web, marathon.port.0.label.scrape: me}\n"))
	dir, at := t.TempDir(), testport.Address(w)
	config := filepath.Join(dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `
scrape_configs:
  - job_name: marathon
    scrape_interval: 1s
    marathon_sd_configs: [{servers: ["%s/marathon"], refresh_interval: 1s}]
    relabel_configs:
      - source_labels: [__meta_marathon_app, __meta_marathon_port_definition_label_scrape]
        regex: /shop/web;me
        action: keep
`, w.URL), 0o644))
	startRouter(w, dir, prometheusProgram, "--config.file="+config, "--web.listen-address="+at,
		"--storage.tsdb.path="+filepath.Join(dir, "data"))
	require.Eventually(t, func() bool {
		resp, err := http.Get("http://" + at + "/api/v1/query?query=up%3D%3D1")
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		var up struct{ Data struct{ Result []any } }
		return json.NewDecoder(resp.Body).Decode(&up) == nil && len(up.Data.Result) == 2
	}, e2e.Timeout, 200*time.Millisecond, "Prometheus scrapes both instances")
}
