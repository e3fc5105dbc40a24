package httpapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/devcluster/sandbox"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/events/webhook"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/problemscan"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
	leases "github.com/perigee-sched/perigee/scheduler/store/lease/memory"
	"github.com/perigee-sched/perigee/scheduler/verify/gate"
)

// world is a scheduler with its API, a journal in memory, and a fake Mesos with one agent, whose
// sandboxes are directories.
type world struct {
	testing.TB
	*client.Client
	url     string
	header  string // for requests that have none, as "Name: value"
	engine  *engine.Engine
	storage *memory.Storage
	mesos   *mesos
	shelf   historyProxy
	options httpapi.Options
	server  *httpapi.Server
	api     *httptest.Server
	heard   atomic.Pointer[func(*http.Request)]
	handler atomic.Pointer[http.Handler] // of one scheduler of a pair

	webhooks *webhook.Runner
	renewals problemscan.Renewals
	stop     func()

	closeHistory func() // nil without a history
}

// begin starts a world; change may adjust the options of the API.
func begin(t testing.TB, change ...func(*world)) *world {
	t.Helper()
	return beginOn(t, new(memory.Storage), change...)
}

// beginOn starts a world on a journal that may contain data.
func beginOn(t testing.TB, storage *memory.Storage, change ...func(*world)) *world {
	t.Helper()
	return beginWithConfig(t, storage, core.Config{Policy: admit.Policy{Balancer: true, Vault: true}}, change...)
}

// restart stops a world, and starts another on its journal. Two that run at once would keep fencing each other.
func (w *world) restart(change ...func(*world)) *world {
	w.Helper()
	w.stop()
	return beginOn(w.TB, w.storage, change...)
}

// beginWithConfig starts a world whose core has a configuration of its own.
func beginWithConfig(t testing.TB, storage *memory.Storage, cfg core.Config, change ...func(*world)) *world {
	t.Helper()
	w := &world{TB: t, storage: storage}
	w.mesos = newMesos(t)
	gates := gate.New(gate.Options{
		Deliver: func(ctx context.Context, events ...core.Input) error { return w.engine.Deliver(ctx, events...) },
	})
	w.engine = engine.New(engine.Options{
		Journal: w.storage.Open(), Lease: new(leases.Election).Open("http://127.0.0.1:1"), Caller: w.mesos,
		MaxEvents: 1000, QueryGates: gates.Enqueue, History: &w.shelf,
		Core: cfg,
		Elected: core.Elected{
			Scheduler: "test", Address: "http://127.0.0.1:1", Incarnation: "i1", Secret: []byte("the cluster's secret"),
		},
	})
	w.mesos.engine = w.engine
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.Cleanup(func() { cancel(); running.Wait() }) // also if a change skips the test
	running.Go(func() {
		if err := w.engine.Run(ctx); err != nil {
			t.Errorf("the engine failed: %v", err)
		}
	})
	running.Go(func() { w.mesos.run(ctx) })
	running.Go(func() { _ = gates.Run(ctx) }) // never fails
	w.webhooks = webhook.New(webhook.Options{Engine: w.engine, Cluster: "test", Log: slog.New(slog.DiscardHandler)})
	running.Go(func() { _ = w.webhooks.Run(ctx) }) // never fails
	w.options = httpapi.Options{
		Scheduler: w.engine, Cluster: "test", Policy: cfg.Policy, Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Metrics: prometheus.NewRegistry(), Webhooks: w.webhooks, TokensIssued: w.renewals.MarkIssued,
	}
	for _, c := range change {
		c(w)
	}
	s, err := httpapi.New(w.options)
	require.NoError(t, err)
	w.server = s
	w.api = bubble.NewServer(s.Handler())
	w.url = w.api.URL
	w.Client, err = client.New(w.url, client.WithActor("tester"), client.WithHTTPClient(http.DefaultClient))
	require.NoError(t, err)
	w.stop = sync.OnceFunc(func() {
		w.api.CloseClientConnections()
		w.api.Close()
		cancel()
		running.Wait()
	})
	t.Cleanup(w.stop)
	w.eventually("the scheduler leads", func() bool { return w.engine.View().Leads })
	w.deliver(core.Connecting{})
	w.eventually("the scheduler is ready", func() bool { return w.Ready(ctx) == nil })
	return w
}

// deliver passes inputs to the engine, as Mesos would, and waits for quiescence.
func (w *world) deliver(inputs ...core.Input) {
	w.Helper()
	require.NoError(w, w.engine.Deliver(context.Background(), inputs...))
	bubble.Wait()
}

// execute passes a request to the engine, bypassing the API, and waits for quiescence.
func (w *world) execute(r core.Request) {
	w.Helper()
	_, _, err := w.engine.Do(context.Background(), r)
	require.NoError(w, err)
	bubble.Wait()
}

const timeout = bubble.Timeout

// eventually lets time pass until a condition holds. Only timers need it: each request waits for quiescence.
func (w *world) eventually(desc string, cond func() bool) {
	w.Helper()
	bubble.Eventually(w, desc, cond)
}

// response is the API's response to one request.
type response struct {
	testing.TB
	status int
	header http.Header
	body   string
}

// do sends a request with method, path, body, and headers in the form "Name: value".
func (w *world) do(method, path, body string, headers ...string) response {
	w.Helper()
	req, err := http.NewRequest(method, w.url+path, strings.NewReader(body))
	require.NoError(w, err)
	if len(headers) == 0 && w.header != "" {
		headers = []string{w.header}
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Set(name, value)
	}
	resp, err := http.DefaultClient.Do(req)
	require.NoError(w, err)
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	require.NoError(w, err)
	w.requireDeclared(method, path, resp.StatusCode)
	require.NotContains(w, string(b), `"0001-01-01T`, "%s %s: what has no time leaves it out", method, path)
	return response{w.TB, resp.StatusCode, resp.Header, string(b)}
}

// problem requires that the response is a problem with this status.
func (a response) problem(status int) api.Problem {
	a.Helper()
	require.Equal(a, status, a.status, a.body)
	require.Equal(a, "application/problem+json", a.header.Get("Content-Type"), a.body)
	var p api.Problem
	require.NoError(a, json.Unmarshal([]byte(a.body), &p), a.body)
	require.Equal(a, status, p.Status, a.body)
	require.NotEmpty(a, p.Title, a.body)
	return p
}

// read returns the decoded response to a GET request.
func read[T any](w *world, path string, headers ...string) (out T) {
	w.Helper()
	a := w.do("GET", path, "", headers...)
	require.Equal(w, http.StatusOK, a.status, a.body)
	require.NoError(w, json.Unmarshal([]byte(a.body), &out))
	return out
}

const (
	service = `{"kind":"service","command":"./serve","instances":2,"resources":{"cpus":0.1,"memory":"64MiB"},"ports":["http","admin"],"labels":{"tier":"front"}}`
	batch   = `{"kind":"batch","command":"./work","resources":{"cpus":0.1,"memory":"64MiB"},"parameters":{"n":{"type":"int","default":"1"}},"retries":2}`
	cronjob = `{"kind":"cron","command":"./tick","resources":{"cpus":0.1,"memory":"64MiB"},"schedule":{"cron":"0 3 * * *"}}`
)

// put deploys a spec and requires that it is accepted.
func (w *world) put(job, spec string) api.Written {
	w.Helper()
	a := w.do("PUT", "/v1/jobs/"+job, spec)
	require.Contains(w, []int{http.StatusOK, http.StatusCreated}, a.status, a.body)
	var out api.Written
	require.NoError(w, json.Unmarshal([]byte(a.body), &out))
	return out
}

// awaitRunning waits until n tasks of a job are running, and returns them.
func (w *world) awaitRunning(job string, n int) []api.Task {
	w.Helper()
	return w.awaitTasks("running", job, n)
}

// awaitStarting waits until n tasks of a job are starting, and returns them.
func (w *world) awaitStarting(job string, n int) []api.Task {
	w.Helper()
	return w.awaitTasks("starting", job, n)
}

func (w *world) awaitTasks(state, job string, n int) []api.Task {
	w.Helper()
	var tasks []api.Task
	w.eventually(fmt.Sprintf("%d tasks of %s are %s", n, job, state), func() bool {
		page, err := w.Tasks(context.Background(), client.TaskFilter{Job: job, State: state})
		require.NoError(w, err)
		tasks = page.Items
		return len(tasks) == n
	})
	return tasks
}

// mesos is a fake Mesos. It repeatedly offers one big agent, and runs launched tasks immediately, unless it is held.
type mesos struct {
	begun  time.Time // when its tasks started to write
	t      testing.TB
	engine *engine.Engine
	dir    string // contains each task's sandbox
	agent  *httptest.Server

	mu           sync.Mutex
	calls        []core.Call
	more         chan struct{}
	offers       int
	held         bool // no offers are made
	offerPending bool // an offer is outstanding

	watched  func(core.Call)
	stuck    bool         // launched tasks do not start to run
	starting []core.Input // updates that make them run
}

func newMesos(t testing.TB) *mesos {
	bubble.Require(t)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	m := &mesos{t: t, dir: dir, more: make(chan struct{}, 1)}
	m.agent = bubble.NewServer(sandbox.New(func(path string) (string, bool) {
		task, ok := strings.CutPrefix(path, "/frameworks/fw-1/executors/")
		task, ok2 := strings.CutSuffix(task, "/runs/latest")
		return m.sandbox(task), ok && ok2 && !strings.Contains(task, "/")
	}).Handler())
	t.Cleanup(m.agent.Close)
	return m
}

func (m *mesos) sandbox(task string) string { return filepath.Join(m.dir, task) }

// write writes a file to a task's sandbox.
func (m *mesos) write(task, name, content string) {
	m.t.Helper()
	path := filepath.Join(m.sandbox(task), name)
	require.NoError(m.t, os.MkdirAll(filepath.Dir(path), 0o755))
	// Atomically: a follower that sees the file truncated reads it again from the start.
	staged := filepath.Join(m.t.TempDir(), "staged")
	require.NoError(m.t, os.WriteFile(staged, []byte(content), 0o644))
	require.NoError(m.t, os.Chtimes(staged, time.Now(), time.Now())) // the file system has real time
	require.NoError(m.t, os.Rename(staged, path))
}

// Perform implements engine.Caller.
func (m *mesos) Perform(calls []core.Call) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls = append(m.calls, calls...)
	select {
	case m.more <- struct{}{}:
	default:
	}
}

func (m *mesos) run(ctx context.Context) {
	for {
		select {
		case <-m.more:
		case <-ctx.Done():
			return
		}
		m.mu.Lock()
		calls, watched := m.calls, m.watched
		m.calls = nil
		m.mu.Unlock()
		for _, c := range calls {
			if watched != nil {
				watched(c)
			}
			if m.engine.Deliver(ctx, m.react(c)...) != nil {
				return
			}
		}
	}
}

func (m *mesos) react(c core.Call) []core.Input {
	switch c := c.(type) {
	case core.Subscribe:
		return []core.Input{core.Subscribed{FrameworkID: "fw-1", Master: "master:5050"},
			core.Agents{
				Agents: []placement.Agent{
					{
						ID:     "agent-1",
						Host:   "host-1",
						URL:    m.agent.URL,
						Active: true,
						Total:  big,
						Images: placement.Images{Mesos: placement.Support{Run: true}},
					},
				},
			}, m.offer()}
	case core.Revive:
		return []core.Input{m.offer()}
	case core.Decline:
		m.taken()
	case core.Accept:
		m.taken()
		events := []core.Input{}
		accepted := core.Accepted{}
		for _, l := range c.Launches {
			accepted.Tasks = append(accepted.Tasks, l.Task)
			if err := os.MkdirAll(m.sandbox(l.Task), 0o755); err != nil {
				m.t.Error(err)
			}
			events = append(events, m.begin(l)...)
		}
		return append(append([]core.Input{accepted}, events...), m.offer())
	case core.ForceKill:
		return []core.Input{m.update(c.Task, core.MesosKilled, &api.Report{Phase: api.PhaseEnd})}
	case core.Kill:
		return []core.Input{m.update(c.Task, core.MesosKilled, &api.Report{Phase: api.PhaseEnd})}
	}
	return nil
}

// begin starts a task, which runs, or does what its command is named after.
func (m *mesos) begin(l core.Launch) []core.Input {
	run := m.update(l.Task, core.MesosRunning, &api.Report{Phase: api.PhaseRun})
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.stuck:
		m.starting = append(m.starting, run)
		return []core.Input{m.update(l.Task, core.MesosStarting, &api.Report{Phase: api.PhaseFetch})}
	case bytes.Contains(l.Definition, []byte("./slow")):
		return []core.Input{m.update(l.Task, core.MesosStarting, &api.Report{Phase: api.PhaseFetch})}
	case bytes.Contains(l.Definition, []byte("./broken")):
		end := m.update(l.Task, core.MesosFailed, &api.Report{Phase: api.PhaseEnd, Exited: true, ExitCode: 3})
		end.Message = "exited with status 3"
		return []core.Input{run, end}
	}
	return []core.Input{run}
}

var big = placement.Amounts{CPUs: 1_000_000, Memory: 16_384_000, Disk: 16_384_000}

func (m *mesos) offer() core.Input {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.held || m.offerPending {
		return core.Offers{}
	}
	m.offerPending = true
	m.offers++
	return core.Offers{Offers: []placement.Offer{{
		ID: fmt.Sprintf("offer-%d", m.offers), Agent: "agent-1", Host: "host-1", URL: m.agent.URL,
		Attributes: placement.Attributes{{Name: "rack", Value: "r1"}}, Free: big,
		Ports: []placement.PortRange{{First: uint32(31000 + m.offers*100), Last: uint32(31099 + m.offers*100)}},
	}}}
}

func (m *mesos) update(task string, state core.MesosState, report *api.Report) core.Update {
	return core.Update{Task: task, Agent: "agent-1", State: state, UUID: []byte(task + state.String()),
		Source: core.SourceExecutor, Report: report}
}

// end makes a task exit.
func (w *world) end(task string, code int) {
	w.Helper()
	state := core.MesosFinished
	if code != 0 {
		state = core.MesosFailed
	}
	w.deliver(w.mesos.update(task, state,
		&api.Report{Phase: api.PhaseEnd, Exited: true, ExitCode: code}))
	w.eventually("task "+task+" is over", func() bool {
		t := w.engine.View().Task(task)
		return t == nil || t.State.Terminal()
	})
}

func (m *mesos) taken() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.offerPending = false
}

// hold stops or resumes offers.
func (m *mesos) hold(held bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held = held
}

// watch registers a function that sees every call before it takes effect.
func (m *mesos) watch(see func(core.Call)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.watched = see
}

// setStuck keeps tasks launched from now on from running, or lets all of them run.
func (m *mesos) setStuck(stuck bool) {
	m.t.Helper()
	m.mu.Lock()
	m.stuck = stuck
	run := m.starting
	m.starting = nil
	m.mu.Unlock()
	if !stuck {
		require.NoError(m.t, m.engine.Deliver(context.Background(), run...))
		bubble.Wait()
	}
}
