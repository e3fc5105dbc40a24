package daemon_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster/sandbox"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
	leases "github.com/perigee-sched/perigee/scheduler/store/lease/memory"
)

// The cluster that BenchmarkPages and BenchmarkTabs show.
const (
	shownTasks  = 100_000
	shownJobs   = 5_000
	shownAgents = 1_000
	uiRuns      = 1_000 // of the only batch job
)

// uiCluster is a scheduler with its web interface. Its journal already contains a large cluster, and its
// Mesos makes no offers.
type uiCluster struct {
	*testing.B
	engine *engine.Engine
	whole  *benchCluster
	agents []placement.Agent
	tasks  []core.Update // updates that set each task to running, by id
	// changes counts changes of a task's health, and updates the page parts sent to open tabs.
	changes, updates atomic.Int64
}

func uiJob(n int) string   { return fmt.Sprintf("team%02d/prod/service%04d", n%50, n) }
func uiTask(n int) string  { return fmt.Sprintf("abcd-%06d", n) }
func uiAgent(n int) string { return fmt.Sprintf("85214b70-4fad-46ec-90fc-ff00efcb5efd-S%d", n) }

// fill writes the cluster into a journal. The first service has 500 instances, the others have 20; some
// fail again and again.
func (s *uiCluster) fill(storage *memory.Storage, agentURL string) {
	s.Helper()
	state := &contents.State{Index: 1000, Epoch: 1}
	put := func(key string, m proto.Message) {
		value, err := proto.Marshal(m)
		require.NoError(s, err)
		state.Put(key, value)
	}
	put(record.KeyCluster, &record.Cluster{
		Incarnation:     "abcd",
		FrameworkId:     "fw-1",
		SequenceThrough: 1_000_000,
		Secret:          []byte("0123456789abcdef0123456789abcdef"),
	})
	for n := range shownAgents {
		a := placement.Agent{ID: uiAgent(n), Host: fmt.Sprintf("agent-%04d.example.com", n),
			URL: agentURL, Active: true,
			Attributes: placement.Attributes{{Name: "rack", Value: fmt.Sprint("r", n%40)}},
			Total:      placement.Amounts{CPUs: 64_000, Memory: 262_144_000, Disk: 1_000_000_000}}
		s.agents = append(s.agents, a)
		put(record.AgentKey(a.ID), &record.Agent{Id: a.ID, Host: a.Host, JoinedAt: time.Now().UnixMilli()})
	}
	now, n := time.Now().UnixMilli(), 0
	for j := 0; n < shownTasks; j++ {
		job, instances := uiJob(j), 20
		if j == 0 {
			instances = 500
		}
		put(record.JobKey(job), &record.Job{
			Key:        job,
			Deploy:     1,
			LastDeploy: 1,
			Stable:     1,
			Instances:  uint32(instances),
			Revision:   1,
			CreatedAt:  now,
			UpdatedAt:  now,
		})
		put(record.DeployKey(job, 1), &record.Deploy{Job: job, Number: 1, Digest: job,
			State: record.DeployState_DEPLOY_STATE_SUCCEEDED, CreatedAt: now, EndedAt: now,
			Author: "ann", Message: "Release 2026.12 of the shop", Spec: fmt.Appendf(nil,
				`{"job":%q,"kind":"service","command":"exec ./app.pex --port {port:http}","instances":%d,"resources":{"cpus":0.1,"memory":"64MiB"},"ports":["http"],"health":{"http":{"port":"http"}}}`, job, instances)})
		for i := range instances {
			a := s.agents[n%shownAgents]
			t := &record.Task{Id: uiTask(n), Job: job, Deploy: 1, Instance: uint32(i), Attempt: 1,
				State: record.TaskState_TASK_STATE_RUNNING, StateAt: now,
				CreatedAt: now - 900, Agent: a.ID, Host: a.Host, AgentUrl: a.URL,
				Ports: []uint32{31000 + uint32(n)%1000}, LaunchedAt: now - 800, RunningAt: now - 100, ReadyAt: now,
				Healthy: true, HasHealth: true, Ready: true, Started: true, Successes: 1,
				SandboxRoot: "/var/lib/mesos/slaves/" + a.ID + "/frameworks/f", Sandbox: fmt.Sprintf("%x", n)}
			if j%100 == 99 && i == 0 {
				t.Healthy, t.Ready, t.QuickFailures, t.Message = false, false, 5,
					"the health check failed: connection refused"
			}
			put(record.TaskKey(t.Id), t)
			s.tasks = append(s.tasks, core.Update{
				Task: t.Id, Agent: a.ID, State: core.MesosRunning, Source: core.SourceExecutor,
			})
			n++
		}
	}
	j := storage.Open()
	at, err := j.Lead(s.Context(), state)
	require.NoError(s, err)
	require.NoError(s, j.Append(s.Context(), []*record.Entry{{Epoch: at.Epoch, Index: at.Index}}))
	state.Index, state.Epoch = at.Index, at.Epoch
	require.NoError(s, j.Compact(s.Context(), source{state}))
	require.NoError(s, j.Close())
}

// source implements journal.Source.
type source struct{ *contents.State }

func (s source) Index() uint64 { return s.State.Index }

// Perform implements engine.Caller. This Mesos knows every task and makes no offers.
func (s *uiCluster) Perform(calls []core.Call) {
	var responses []core.Input
	for _, c := range calls {
		switch c := c.(type) {
		case core.Subscribe:
			responses = append(responses, core.Subscribed{FrameworkID: "fw-1", Master: "master:5050"},
				core.Agents{Agents: s.agents})
		case core.Reconcile:
			for _, t := range c.Tasks {
				responses = append(responses, core.Update{
					Task: t.Task, Agent: t.Agent, State: core.MesosRunning, Source: core.SourceMaster,
				})
			}
		}
	}
	if len(responses) > 0 {
		go func() { _ = s.engine.Deliver(context.Background(), responses...) }()
	}
}

func beginUICluster(b *testing.B) *uiCluster {
	b.Helper()
	s := &uiCluster{B: b}
	dir := b.TempDir()
	require.NoError(b, os.MkdirAll(filepath.Join(dir, "logs"), 0o755))
	require.NoError(b, os.WriteFile(filepath.Join(dir, "logs", "stdout"),
		[]byte(strings.Repeat("GET /checkout 200 in 12 ms\n", 1000)), 0o644))
	agent := httptest.NewServer(sandbox.New(func(string) (string, bool) { return dir, true }).Handler())
	b.Cleanup(agent.Close)
	storage := new(memory.Storage)
	s.fill(storage, agent.URL)
	quiet := slog.New(slog.DiscardHandler)
	s.engine = engine.New(engine.Options{Journal: storage.Open(),
		Lease: new(leases.Election).Open("http://127.0.0.1:1"), Caller: s, MaxEvents: 10_000, Logger: quiet,
		Core:    core.Config{Policy: admit.Policy{DefaultUser: "nobody"}},
		Elected: core.Elected{Scheduler: "bench", Address: "http://127.0.0.1:1", Incarnation: "abcd"}})
	front, follow := daemon.PagesOf(s.engine)
	api, err := httpapi.New(httpapi.Options{
		Scheduler: s.engine, Cluster: "bench", Log: quiet, Metrics: prometheus.NewRegistry(), Front: front,
	})
	require.NoError(b, err)
	server := httptest.NewServer(api.Handler())
	s.whole = &benchCluster{TB: b, engine: s.engine, url: server.URL}
	s.whole.client.Transport = &http.Transport{MaxIdleConnsPerHost: 256, DisableCompression: true}
	ctx, cancel := context.WithCancel(context.Background())
	var parts sync.WaitGroup
	for _, run := range []func(context.Context) error{s.engine.Run, follow} {
		parts.Go(func() {
			if err := run(ctx); err != nil && !errors.Is(err, context.Canceled) {
				b.Error(err)
			}
		})
	}
	b.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		cancel()
		parts.Wait()
	})
	require.Eventually(b, func() bool { return s.engine.View().Leads }, time.Minute, time.Millisecond)
	require.NoError(b, s.engine.Deliver(ctx, core.Connecting{}))
	require.Eventually(b, func() bool { return len(s.engine.View().Observed.Agents) == shownAgents },
		time.Minute, time.Millisecond)
	s.whole.send("PUT", "/v1/jobs/etl/prod/load",
		`{"kind":"batch","command":"./work","resources":{"cpus":0.1,"memory":"64MiB"}}`)
	s.whole.send("POST", "/v1/jobs/etl/prod/load/runs", `{"runs":[{}`+strings.Repeat(",{}", uiRuns-1)+`]}`)
	s.whole.send("PUT", "/v1/jobs/"+uiJob(1),
		`{"kind":"service","command":"exec ./next.pex","instances":20,"resources":{"cpus":0.1,"memory":"64MiB"}}`)
	return s
}

// uiPages returns the measured pages, by name.
func uiPages() map[string]string {
	return map[string]string{
		"start":          "/ui",
		"jobs":           "/ui/jobs",
		"jobs-failing":   "/ui/jobs?state=attention",
		"jobs-deploying": "/ui/jobs?state=deploying",
		"jobs-by-name":   "/ui/jobs?name=42",
		"jobs-by-kind":   "/ui/jobs?kind=batch",
		"job-20":         "/ui/jobs/" + uiJob(7),
		"job-500":        "/ui/jobs/" + uiJob(0),
		"deploy":         "/ui/jobs/" + uiJob(1) + "/deploys/2",
		"runs":           "/ui/jobs/etl/prod/load/runs",
		"agents":         "/ui/agents",
		"agent":          "/ui/agents/" + uiAgent(999),
		"search":         "/ui/search?q=shop",
		"search-job":     "/ui/search?q=service42",
		"search-port":    "/ui/search?q=31744",
		"task":           "/ui/tasks/" + uiTask(50_000),
	}
}

// BenchmarkPages reports the time for each page, from the request to the last byte over loopback, and its
// size on the wire. The cluster has 100,000 running tasks in 5,000 jobs on 1,000 agents, and 500 tasks
// change per second.
func BenchmarkPages(b *testing.B) {
	s := beginUICluster(b)
	ctx, cancel := context.WithCancel(b.Context())
	var changes sync.WaitGroup
	changes.Go(func() { s.change(ctx) })
	defer changes.Wait()
	defer cancel()
	pages := uiPages()
	names := make([]string, 0, len(pages))
	for name := range pages {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		b.Run(name, func(b *testing.B) {
			var took []time.Duration
			size := 0
			s.read(b, pages[name]) // the first request fills caches
			before := cpuTime(b)
			for b.Loop() {
				began := time.Now()
				size = s.read(b, pages[name])
				took = append(took, time.Since(began))
			}
			cpu := cpuTime(b).own - before.own
			slices.Sort(took)
			b.ReportMetric(float64(cpu.Microseconds())/1000/float64(len(took)), "cpu-ms")
			b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "p50-ms")
			b.ReportMetric(float64(took[(len(took)-1)*99/100].Microseconds())/1000, "p99-ms")
			b.ReportMetric(float64(size)/1000, "kB")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// read requests a page like a browser, and returns its size.
func (s *uiCluster) read(b *testing.B, path string) int {
	b.Helper()
	r, err := http.NewRequestWithContext(b.Context(), http.MethodGet, s.whole.url+path, nil)
	require.NoError(b, err)
	r.Header.Set("Accept-Encoding", "gzip")
	resp, err := s.whole.client.Do(r)
	require.NoError(b, err)
	defer resp.Body.Close()
	n, err := io.Copy(io.Discard, resp.Body)
	require.NoError(b, err)
	require.Equal(b, http.StatusOK, resp.StatusCode, path)
	return int(n)
}

// change changes the health of 500 tasks a second until ctx ends.
func (s *uiCluster) change(ctx context.Context) {
	const each = 10
	tick := time.NewTicker(time.Second * each / 500)
	defer tick.Stop()
	sick := map[int]bool{}
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		inputs := make([]core.Input, each)
		for i := range inputs {
			n := rand.IntN(len(s.tasks))
			sick[n] = !sick[n]
			u := s.tasks[n]
			u.Healthy, u.Report = new(!sick[n]), &api.Report{Phase: api.PhaseRun, Successes: 1}
			inputs[i] = u
		}
		if s.engine.Deliver(ctx, inputs...) != nil {
			return
		}
	}
}

// openTabs opens 200 tabs, most of them on pages with everything.
func (s *uiCluster) openTabs(ctx context.Context, tabs *sync.WaitGroup) {
	var paths []string
	open := func(n int, path func(int) string) {
		for i := range n {
			paths = append(paths, path(i))
		}
	}
	open(60, func(int) string { return "/ui" })
	open(40, func(int) string { return "/ui/jobs" })
	open(20, func(int) string { return "/ui/jobs?state=attention" })
	open(10, func(i int) string { return fmt.Sprintf("/ui/jobs?team=team%02d", i) })
	open(40, func(i int) string { return "/ui/jobs/" + uiJob(i) })
	open(10, func(int) string { return "/ui/agents" })
	open(10, func(i int) string { return "/ui/agents/" + uiAgent(i) })
	open(10, func(i int) string { return "/ui/tasks/" + uiTask(i*1000) })
	for _, path := range paths {
		tabs.Go(func() {
			r, err := http.NewRequestWithContext(ctx, http.MethodGet,
				s.whole.url+"/ui/live?at="+strings.NewReplacer("?", "%3F", "=", "%3D").Replace(path), nil)
			if err != nil {
				s.Error(err)
				return
			}
			resp, err := s.whole.client.Do(r)
			if err != nil {
				s.Error(err)
				return
			}
			defer resp.Body.Close()
			lines := bufio.NewScanner(resp.Body)
			lines.Buffer(nil, 1<<20)
			for lines.Scan() {
				if strings.HasPrefix(lines.Text(), "event: part") {
					s.updates.Add(1)
				}
			}
			if ctx.Err() == nil {
				s.Errorf("the stream of %s ended: %v", path, lines.Err())
			}
		})
	}
}

// BenchmarkTabs reports how much of a core 200 open tabs take while 500 tasks change per second: the
// process's usage with the tabs, including their browser side, minus its usage without them.
func BenchmarkTabs(b *testing.B) {
	const lasts = 15 * time.Second
	s := beginUICluster(b)
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	var changes sync.WaitGroup
	changes.Go(func() { s.change(ctx) })
	follower, err := s.engine.Follow("")
	require.NoError(b, err)
	changes.Go(func() {
		for {
			events, err := follower.Next(ctx)
			if err != nil {
				return
			}
			for _, e := range events {
				if e.Event.Type == "task.healthy" || e.Event.Type == "task.unhealthy" {
					s.changes.Add(1)
				}
			}
		}
	})
	defer changes.Wait()
	defer cancel()
	cores := func() float64 {
		before, began := cpuTime(b), time.Now()
		time.Sleep(lasts)
		return (cpuTime(b).own - before.own).Seconds() / time.Since(began).Seconds()
	}
	var without, with, updates, rate float64
	for b.Loop() {
		time.Sleep(lasts / 5)
		without += cores()
		watching, leave := context.WithCancel(ctx)
		var tabs sync.WaitGroup
		s.openTabs(watching, &tabs)
		time.Sleep(lasts / 2) // skip the first rendering, which contains the whole page
		seen, changed := s.updates.Load(), s.changes.Load()
		with += cores()
		updates += float64(s.updates.Load()-seen) / lasts.Seconds()
		rate += float64(s.changes.Load()-changed) / lasts.Seconds()
		leave()
		tabs.Wait()
	}
	b.ReportMetric(100*without/float64(b.N), "%core-without")
	b.ReportMetric(rate/float64(b.N), "changes/s")
	b.ReportMetric(updates/float64(b.N), "updates/s")
	b.ReportMetric(100*(with-without)/float64(b.N), "%core-tabs")
	b.ReportMetric(0, "ns/op")
}
