package daemon_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

// benchCluster is a complete cluster in one process: users' HTTP requests, the API, the scheduler with its
// journal, the Mesos driver, and, again over HTTP, a master with 20 simulated agents, whose tasks take 10
// ms.
type benchCluster struct {
	testing.TB
	engine *engine.Engine
	url    string
	client http.Client
}

// begin starts a cluster with its journal in a local directory.
func begin(b *testing.B) *benchCluster {
	b.Helper()
	j, err := file.Open(b.TempDir(), file.Options{})
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, j.Close()) })
	return beginOn(b, j, nil)
}

func beginOn(b *testing.B, j journal.Journal, l lease.Lease) *benchCluster {
	b.Helper()
	return beginWith(b, j, l, devcluster.Simulation{Duration: 10 * time.Millisecond})
}

// beginWith starts a cluster with the given journal, lease and task behaviour.
func beginWith(b *testing.B, j journal.Journal, l lease.Lease, tasks devcluster.Simulation) *benchCluster {
	b.Helper()
	return beginWithResources(b, j, l, tasks, "cpus:1000;mem:1000000;disk:1000000")
}

// beginWithResources is like beginWith, with the given resources for each agent.
func beginWithResources(
	b *testing.B, j journal.Journal, l lease.Lease, tasks devcluster.Simulation, resources string,
) *benchCluster {
	b.Helper()
	w := &benchCluster{TB: b}
	w.client.Transport = &http.Transport{MaxIdleConnsPerHost: 256}
	quiet := slog.New(slog.DiscardHandler)
	options := devcluster.Options{
		Dir: b.TempDir(), Listen: "127.0.0.1:0", Ephemeral: true, AllocationInterval: 50 * time.Millisecond,
	}
	for range 20 {
		options.Agents = append(options.Agents, devcluster.AgentOptions{Resources: resources, Simulated: &tasks})
	}
	cluster, err := devcluster.Open(options)
	require.NoError(b, err)
	executors := mesos.ExecutorOptions{URL: "http://127.0.0.1:1/executor", SHA256: strings.Repeat("0", 64)}
	w.engine = engine.New(engine.Options{Journal: j, Lease: l, Logger: quiet,
		Connect: func(deliver engine.Deliver) engine.Driver {
			return mesos.New(mesos.Options{
				Master: cluster.MasterAddr(), Executor: executors, Deliver: deliver, Logger: quiet,
			})
		},
		Core:    core.Config{Overhead: executors.Overhead(), Policy: admit.Policy{DefaultUser: "nobody"}},
		Elected: core.Elected{Scheduler: "bench", Incarnation: "b1x7", Secret: []byte("a secret of this benchmark")}})
	s, err := httpapi.New(httpapi.Options{
		Scheduler: w.engine, Cluster: "bench", Log: quiet, Metrics: prometheus.NewRegistry(),
	})
	require.NoError(b, err)
	front := httptest.NewServer(s.Handler())
	w.url = front.URL
	ctx, cancel := context.WithCancel(context.Background())
	var parts sync.WaitGroup
	for name, run := range map[string]func(context.Context) error{"cluster": cluster.Run, "engine": w.engine.Run} {
		parts.Go(func() {
			if err := run(ctx); err != nil && !errors.Is(err, context.Canceled) && ctx.Err() == nil {
				b.Errorf("%s: %v", name, err)
			}
		})
	}
	b.Cleanup(func() {
		front.Close()
		cancel()
		parts.Wait()
	})
	require.Eventually(b, func() bool { return w.engine.View().Observed.Subscribed }, 20*time.Second, time.Millisecond)
	w.send("PUT", "/v1/jobs/etl/prod/load",
		`{"kind":"batch","command":"./work","resources":{"cpus":0.1,"memory":"64MiB"}}`)
	return w
}

func (w *benchCluster) send(method, path, body string) []byte {
	req, err := http.NewRequest(method, w.url+path, strings.NewReader(body))
	if err == nil {
		var resp *http.Response
		if resp, err = w.client.Do(req); err == nil {
			defer resp.Body.Close()
			var text []byte
			if text, err = io.ReadAll(resp.Body); err == nil && resp.StatusCode < 300 {
				return text
			}
			err = fmt.Errorf("%s: %s: %w", resp.Status, text, err)
		}
	}
	w.Error(err)
	return nil
}

// awaitSucceeded waits until n runs have durably succeeded. It fails the benchmark if a task is lost or run
// twice.
func (w *benchCluster) awaitSucceeded(ctx context.Context, f *engine.Follower, n int) {
	for n > 0 {
		events, err := f.Next(ctx)
		if err != nil {
			w.Error(err)
			return
		}
		for _, e := range events {
			switch e.Event.Type {
			case "run.succeeded":
				n--
			case "task.lost", "task.failed", "run.failed":
				w.Errorf("%s: %s", e.Event.Type, e.Event.Message)
			}
		}
	}
}

// BenchmarkRuns submits runs over HTTP and waits until they are placed, launched, run and finished, across two HTTP
// connections and a disk. Everything but the executors is real. "100-a-call" has 4 users and "1-a-call" 64; each user
// waits for a response before the next call. With "-in-groups", each call is a run group of its own.
func BenchmarkRuns(b *testing.B) { measureRuns(b, begin) }

func measureRuns(b *testing.B, begin func(*testing.B) *benchCluster) {
	for _, how := range []struct {
		each, users int
		suffix      string
	}{{100, 4, ""}, {1, 64, ""}, {100, 4, "-in-groups"}, {1, 64, "-in-groups"}} {
		b.Run(fmt.Sprintf("%d-a-call%s", how.each, how.suffix), func(b *testing.B) {
			w := begin(b)
			tasks := (b.N + how.each - 1) / how.each * how.each
			f, err := w.engine.Follow("")
			require.NoError(b, err)
			var left, groups atomic.Int64
			body := func() string {
				run := "{}"
				if how.suffix != "" {
					run = fmt.Sprintf(`{"group":"build-%d"}`, groups.Add(1))
				}
				return `{"runs":[` + run + strings.Repeat(","+run, how.each-1) + `]}`
			}
			left.Store(int64(tasks))
			used := cpuTime(b)
			b.ResetTimer()
			var over sync.WaitGroup
			over.Go(func() { w.awaitSucceeded(b.Context(), f, tasks) })
			var users sync.WaitGroup
			for range how.users {
				users.Go(func() {
					for left.Add(int64(-how.each)) >= 0 && !b.Failed() {
						w.send("POST", "/v1/jobs/etl/prod/load/runs", body())
					}
				})
			}
			users.Wait()
			acknowledged := b.Elapsed()
			over.Wait()
			b.StopTimer()
			b.ReportMetric(float64(tasks)/b.Elapsed().Seconds(), "tasks/s")
			b.ReportMetric(float64(tasks)/acknowledged.Seconds(), "submitted/s")
			used.report(b)
		})
	}
}

// recordArrivals records when each run's events arrived, until n runs have succeeded.
func (w *benchCluster) recordArrivals(
	ctx context.Context, f *engine.Follower, seen map[string]map[string]time.Time, n int,
) {
	for len(seen["run.succeeded"]) < n {
		events, err := f.Next(ctx)
		if err != nil {
			w.Error(err)
			return
		}
		now := time.Now()
		for _, e := range events {
			if at, ok := seen[e.Event.Type]; ok {
				at[e.Event.Run] = now
			}
		}
	}
}

// BenchmarkPaced submits 500 runs a second, one per call. It reports the delay from the submission of
// each run until it was durably placed, and until it was known to be running.
func BenchmarkPaced(b *testing.B) {
	w := begin(b)
	f, err := w.engine.Follow("")
	require.NoError(b, err)
	submitted, names := make([]time.Time, b.N), make([]string, b.N)
	seen := map[string]map[string]time.Time{"task.launching": {}, "task.running": {}, "run.succeeded": {}}
	b.ResetTimer()
	var over sync.WaitGroup
	over.Go(func() { w.recordArrivals(b.Context(), f, seen, b.N) })
	first := time.Now()
	var users sync.WaitGroup
	for i := range b.N {
		submitted[i] = first.Add(time.Duration(i) * 2 * time.Millisecond)
		time.Sleep(time.Until(submitted[i]))
		users.Go(func() {
			response := w.send("POST", "/v1/jobs/etl/prod/load/runs", `{"runs":[{}]}`)
			_, name, _ := bytes.Cut(response, []byte(`"runs":["`))
			name, _, _ = bytes.Cut(name, []byte(`"`))
			names[i] = string(name)
		})
	}
	users.Wait()
	over.Wait()
	b.StopTimer()
	for typ, name := range map[string]string{"task.launching": "placed", "task.running": "running"} {
		var took []time.Duration
		for i, run := range names {
			require.Contains(b, seen[typ], run)
			took = append(took, seen[typ][run].Sub(submitted[i]))
		}
		slices.Sort(took)
		b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, name+"-p50-ms")
		b.ReportMetric(float64(took[(len(took)-1)*99/100].Microseconds())/1000, name+"-p99-ms")
	}
	b.ReportMetric(0, "ns/op")
}
