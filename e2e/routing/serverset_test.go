package routing

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/scheduler/discovery/serverset/reader"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// serverSetWorld is a world whose scheduler announces instances in its own ZooKeeper, behind a proxy.
type serverSetWorld struct {
	*e2e.World
	scheduler *e2e.Scheduler
	zookeeper *zktest.Server
	proxy     *zktest.Proxy
	reader    *reader.Reader
}

func startServerSetWorld(t *testing.T) *serverSetWorld {
	t.Helper()
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	server, err := zktest.Start(t.TempDir(), zktest.Options{})
	testenv.Require(t, err)
	t.Cleanup(server.Close)
	proxy, err := zktest.NewProxy(server.Address)
	require.NoError(t, err)
	t.Cleanup(proxy.Close)
	r, err := reader.Connect(server.Address)
	require.NoError(t, err)
	t.Cleanup(r.Close)
	s := e2e.Shared.OwnScheduler(t, "announcing", "--announce-zookeeper", "zk://"+proxy.Address+"/services",
		"--announce-path", "/{team}/{stage}/{name}")
	w := e2e.NewWorld(t, s.URL)
	return &serverSetWorld{w, s, server, proxy, r}
}

// awaitSet waits until a job's ServerSet matches its endpoints.
func (a *serverSetWorld) awaitSet(job string) {
	a.Helper()
	require.NoError(a, a.reader.Await("/services/"+job, e2e.Timeout, func(members []reader.Member) bool {
		e, err := a.Endpoints(a.Ctx, job)
		require.NoError(a, err)
		var want, have []string
		for _, e := range e.Endpoints {
			want = append(want, fmt.Sprintf("%d %s %s:%d", e.Instance, e.Task, e.Host, e.Ports["http"]))
		}
		for _, m := range members {
			have = append(have, fmt.Sprintf("%d %s %s", *m.Shard, m.Metadata["task"], m.Service))
		}
		return fmt.Sprint(want) == fmt.Sprint(have)
	}))
}

// startZKPrometheus starts a Prometheus that finds its targets in ZooKeeper, and returns its URL.
func (a *serverSetWorld) startZKPrometheus() string {
	a.Helper()
	prometheus := testenv.Program(a, "prometheus")
	dir := a.TempDir()
	address := testport.Address(a)
	config := filepath.Join(dir, "prometheus.yml")
	require.NoError(a, os.WriteFile(config, fmt.Appendf(nil, `
scrape_configs:
  - job_name: services
    scrape_interval: 500ms
    scrape_timeout: 500ms
    serverset_sd_configs: [{servers: ["%s"], paths: [/services]}]
    relabel_configs:
      - {source_labels: [__meta_serverset_path], regex: "/services/(.*)/member_.*", target_label: service}
      - {source_labels: [__meta_serverset_shard], target_label: shard}
`, a.zookeeper.Address), 0o644))
	p, err := program.Start(dir, "prometheus", prometheus, "--config.file", config,
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", address)
	require.NoError(a, err)
	a.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), e2e.Timeout)
		defer cancel()
		require.NoError(a, p.End(ctx, syscall.SIGTERM))
		if a.Failed() {
			a.Logf("Prometheus wrote:\n%s", p.Stderr)
		}
	})
	return "http://" + address
}

// awaitScraped waits until exactly these instances of a job are scraped successfully.
func (a *serverSetWorld) awaitScraped(prometheus, job string, endpoints []api.Endpoint) {
	a.Helper()
	want := map[string]bool{}
	for _, e := range endpoints {
		want[fmt.Sprintf("%d %s:%d 1", e.Instance, e.Host, e.Ports["http"])] = true
	}
	var have map[string]bool
	require.Eventually(a, func() bool {
		r, err := http.Get(prometheus + "/api/v1/query?query=" + url.QueryEscape(`up{service="`+job+`"}`))
		if err != nil {
			return false // still starting
		}
		defer r.Body.Close()
		var response struct {
			Data struct {
				Result []struct {
					Metric struct{ Shard, Instance string }
					Value  []any
				}
			}
		}
		have = map[string]bool{}
		if json.NewDecoder(r.Body).Decode(&response) != nil {
			return false
		}
		for _, s := range response.Data.Result {
			have[fmt.Sprintf("%s %s %v", s.Metric.Shard, s.Metric.Instance, s.Value[1])] = true
		}
		return fmt.Sprint(want) == fmt.Sprint(have)
	}, e2e.Timeout, 200*time.Millisecond, "scraped is not what serves: %v", want)
}

// ZooKeeper always has the ready instances, through deploys and the death of the scheduler, and a
// Prometheus configured for Aurora scrapes them.
func TestServerSet_PrometheusFindsInstances(t *testing.T) {
	a := startServerSetWorld(t)
	job := a.JobName("measured")
	a.Must("deploy", a.JobFile("measured", e2e.MetricsService))
	a.awaitSet(job)
	prometheus := a.startZKPrometheus()
	endpoints := func() []api.Endpoint {
		e, err := a.Endpoints(a.Ctx, job)
		require.NoError(t, err)
		return e.Endpoints
	}
	first := endpoints()
	require.Len(t, first, 2)
	a.awaitScraped(prometheus, job, first)

	a.Must("deploy", a.JobFile("measured", strings.Replace(e2e.MetricsService, "v1", "v2", 1)))
	a.awaitSet(job)
	require.NotEqual(t, first, endpoints())
	a.awaitScraped(prometheus, job, endpoints())

	require.NoError(t, a.scheduler.End(a.Ctx, syscall.SIGKILL))
	members, _, err := a.reader.Members("/services/" + job)
	require.NoError(t, err)
	require.Len(t, members, 2, "they outlive the scheduler")
	require.NoError(t, a.scheduler.Start(a.Ctx, strings.TrimPrefix(a.scheduler.URL, "http://")))
	a.Must("scale", job, "3")
	a.AwaitReady(job, 3)
	a.awaitSet(job)
	a.awaitScraped(prometheus, job, endpoints())

	a.Must("job", "remove", job, "--yes")
	require.Eventually(t, func() bool {
		_, _, err := a.reader.Members("/services")
		return err != nil
	}, e2e.Timeout, 50*time.Millisecond, "nothing is left behind")
}

// While ZooKeeper is down, the old tasks keep serving, and deploys say what they wait for.
func TestServerSet_DeployWaitsForZooKeeper(t *testing.T) {
	a := startServerSetWorld(t)
	files := map[string]string{
		"rolling":    e2e.MetricsService,
		"blue-green": e2e.MetricsService + "update: {strategy: blue-green, keep: 0s}\n",
	}
	for name, text := range files {
		a.Must("deploy", a.JobFile(name, text))
		a.awaitSet(a.JobName(name))
	}

	a.proxy.Cut(true)
	for name, wait := range map[string]string{
		"rolling": "waiting to be announced in ZooKeeper", "blue-green": "ServerSet has yet to be written",
	} {
		job := a.JobName(name)
		old, err := a.Endpoints(a.Ctx, job)
		require.NoError(t, err)
		a.Must("deploy", "--detach", a.JobFile(name, strings.Replace(files[name], "v1", "v2", 1)))
		a.Await(job, "the deploy says what it waits for", func() bool {
			r := a.GetDeploy(job, 2).Rollout
			return r != nil && strings.Contains(r.Waits, wait)
		})
		a.Await(job, "explain says why", func() bool {
			return strings.Contains(a.Must("explain", job),
				"not announced in ZooKeeper as they should be: ZooKeeper "+a.proxy.Address+" is unavailable")
		})
		now, err := a.Endpoints(a.Ctx, job)
		require.NoError(t, err)
		require.Equal(t, old.Endpoints, now.Endpoints)
	}

	a.proxy.Restore()
	for name := range files {
		job := a.JobName(name)
		a.Await(job, "the deploy succeeds", func() bool { return a.GetDeploy(job, 2).State == api.DeploySucceeded })
		a.awaitSet(job)
	}
}
