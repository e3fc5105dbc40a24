package singularity

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/migrate"
)

// requests are the requests of a small installation, by ID, as Singularity's API returns them.
var requests = map[string]string{
	"ShopApi": `{"request": {"id": "ShopApi", "requestType": "SERVICE", "instances": 3, "owners": ["shop@example.com"], "rackSensitive": true, "loadBalanced": true, "slavePlacement": "SEPARATE"},
		"state": "ACTIVE", "requestDeployState": {"requestId": "ShopApi"}, "activeDeploy": {"requestId": "ShopApi", "id": "9f86d08", "timestamp": 1668750061000,
		"uris": [{"uri": "https://builds.example.com/shop-9f86d08.pex", "executable": true}], "command": "./shop-9f86d08.pex --port $PORT0 --admin ${PORT1:-80}x --instance $INSTANCE_NO",
		"env": {"LOG_LEVEL": "info", "REGION": "eu"}, "resources": {"cpus": 0.2, "memoryMb": 64, "numPorts": 2, "diskMb": 0}, "healthcheck": {"uri": "/healthz", "portIndex": 1},
		"loadBalancerGroups": ["main"], "serviceBasePath": "/shop"}}`,
	"Shop_Api": `{"request": {"id": "Shop_Api", "requestType": "WORKER"}, "state": "PAUSED", "activeDeploy": {"id": "2", "requestId": "Shop_Api", "command": "./worker",
		"env": {"LOG_LEVEL": "info", "REGION": "eu"}, "resources": {"cpus": 0.2, "memoryMb": 64}, "taskEnv": {"1": {"A": "b"}}, "runImmediately": {"runId": "x"}}}`,
	"nightly": `{"request": {"id": "nightly", "requestType": "SCHEDULED", "quartzSchedule": "0 30 2 * * ?", "owners": ["etl@example.com"]}, "state": "ACTIVE",
		"activeDeploy": {"id": "1", "requestId": "nightly", "containerInfo": {"type": "DOCKER", "docker": {"image": "registry.example.com/etl:1", "network": "HOST"}},
		"env": {"LOG_LEVEL": "debug"}, "resources": {"cpus": 0.2, "memoryMb": 64}}}`,
	"unused": `{"request": {"id": "unused", "requestType": "ON_DEMAND"}, "state": "ACTIVE"}`,
}

// newFlakyServer returns a Singularity whose first responses fail.
func newFlakyServer(t *testing.T) *migrate.Server {
	t.Helper()
	var requested sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || r.Header.Get("Authorization") != "Token abc" {
			http.Error(w, "no", http.StatusForbidden)
			return
		}
		response := requests[strings.TrimPrefix(r.URL.Path, "/singularity/api/requests/request/")]
		if r.URL.Path == "/singularity/api/requests" {
			var all []string
			for id := range requests {
				all = append(all, fmt.Sprintf(`{"request": {"id": %q}}`, id))
			}
			response = "[" + strings.Join(all, ",") + "]"
		}
		if _, before := requested.LoadOrStore(r.URL.Path, true); !before {
			_, _ = w.Write([]byte(response[:len(response)/2]))
			return
		}
		_, _ = w.Write([]byte(response))
	}))
	t.Cleanup(server.Close)
	return &migrate.Server{
		Name:       "Singularity",
		URL:        server.URL + "/singularity/",
		Header:     http.Header{"Authorization": {"Token abc"}},
		Client:     server.Client(),
		RetryDelay: time.Millisecond,
	}
}

func TestImport_WritesJobFilesWithATemplateAndAReport(t *testing.T) {
	t.Parallel()
	jobs, err := FetchJobs(t.Context(), newFlakyServer(t), "web/prod")
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "jobs")
	open, err := migrate.Write(dir, "Singularity", jobs)
	require.NoError(t, err)
	require.Equal(t, 4, open)
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		return string(text)
	}
	require.Contains(t, read("templates/common.yaml"), "env:\n  LOG_LEVEL: info\n  REGION: eu\n")
	loaded, err := config.Load(filepath.Join(dir, "web-prod-shop-api.yaml"), config.Options{})
	require.NoError(t, err)
	s := loaded[0].Spec
	require.Equal(t, "./shop-9f86d08.pex --port $PORT0 --admin ${PORT1:-80}x --instance $INSTANCE_NO", s.Command)
	require.Equal(t, "$(PORT_ADMIN)", s.EnvTemplates["PORT1"])
	require.Equal(t, []string{"http", "admin"}, s.Ports)
	require.Equal(t, "admin", s.Health.HTTP.Port)
	require.Equal(t, map[string]string{"LOG_LEVEL": "info", "REGION": "eu"}, s.Env)
	require.Equal(t, "ShopApi", s.Labels[RequestLabel], "scripts still find it")
	require.Equal(t, "https://builds.example.com/shop-9f86d08.pex.sha256", loaded[0].Checksums[0].URL)

	report := read("REPORT.md")
	for _, fragment := range []string{
		"4 jobs. 4 need attention",
		"| taskEnv.1.A | choose the values by `$INSTANCE_NO` in the command | web/prod/shop-api-2 |",
		"| runImmediately | deploying a job file starts no run",
		"| name | Shop_Api would be web/prod/shop-api, too, like ShopApi: " +
			"choose names for both | web/prod/shop-api-2 |",
		"| state PAUSED |",
		"| deploy | the request has none",
		"| nightly | [web/prod/nightly](web-prod-nightly.yaml) | active schedule | variables, interrupted runs |",
	} {
		require.Contains(t, report, fragment)
	}
	_, err = migrate.Write(dir, "Singularity", jobs)
	require.ErrorContains(t, err, "is not empty")
}

func TestImport_ReportsBadResponses(t *testing.T) {
	t.Parallel()
	for response, want := range map[string]string{
		"<html>":      "responded with a web page",
		"[{":          "is incomplete, or not Singularity's",
		`[{"id": 1}]`: "something other than requests",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write([]byte(response))
		}))
		t.Cleanup(server.Close)
		_, err := FetchJobs(t.Context(), &migrate.Server{Name: "Singularity", URL: server.URL, Client: server.Client(),
			RetryDelay: time.Millisecond}, "web/prod")
		require.ErrorContains(t, err, want)
	}
}
