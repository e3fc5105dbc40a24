package mesos_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	osuser "os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/devcluster/container"
	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// asExecutor makes this program a small executor instead of running tests.
const asExecutor = "PERIGEE_TEST_EXECUTOR"

func TestMain(m *testing.M) {
	if code, supervisor := container.Supervise(); supervisor { // of devcluster's agents
		os.Exit(code)
	}
	if os.Getenv(asExecutor) != "" {
		if err := executor(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// executor runs its task until it is killed, and reports its ports as the phase.
func executor() error {
	endpoint := "http://" + os.Getenv("MESOS_AGENT_ENDPOINT") + "/api/v1/executor"
	type object = map[string]any
	id := func(env string) object { return object{"value": os.Getenv(env)} }
	call := func(kind string, more object) (*http.Response, error) {
		more["type"], more["framework_id"], more["executor_id"] = kind, id("MESOS_FRAMEWORK_ID"),
			id("MESOS_EXECUTOR_ID")
		body, err := json.Marshal(more)
		if err != nil {
			return nil, err
		}
		return http.Post(endpoint, "application/json", bytes.NewReader(body))
	}
	stream, err := call("SUBSCRIBE", object{"subscribe": object{}})
	if err != nil {
		return err
	}
	defer stream.Body.Close()
	update := func(state string) error {
		uuid := make([]byte, 16)
		rand.Read(uuid)
		uuid[6], uuid[8] = uuid[6]&0x0f|0x40, uuid[8]&0x3f|0x80
		resp, err := call("UPDATE",
			object{"update": object{"status": object{"task_id": id("MESOS_EXECUTOR_ID"), "state": state,
				"source": "SOURCE_EXECUTOR", "uuid": uuid, "data": []byte(`{"phase":"run"}`), "healthy": true}}})
		if err != nil {
			return err
		}
		return resp.Body.Close()
	}
	for r, killed := bufio.NewReader(stream.Body), false; ; {
		line, err := r.ReadString('\n')
		if err != nil {
			return err
		}
		n, err := strconv.Atoi(strings.TrimSpace(line))
		if err != nil {
			return err
		}
		record := make([]byte, n)
		if _, err := io.ReadFull(r, record); err != nil {
			return err
		}
		var event struct{ Type string }
		if err := json.Unmarshal(record, &event); err != nil {
			return err
		}
		switch {
		case event.Type == "LAUNCH":
			err = update("TASK_RUNNING")
		case event.Type == "KILL":
			killed, err = true, update("TASK_KILLED")
		case event.Type == "SHUTDOWN", event.Type == "ACKNOWLEDGED" && killed:
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// startMaster returns the address of a master with one agent, and a pattern for the agent's work directory. It is real
// Mesos under `make test-mesos`, and otherwise devcluster.
func startMaster(t *testing.T) (address, workDir string) {
	const resources, attributes = "cpus:4;mem:8192;disk:20480", "rack:r1;speed:2.5"
	if mesostest.Enabled() {
		c := mesostest.New(t, mesostest.Options{
			Agents: []mesostest.AgentOptions{{Resources: resources, Attributes: attributes}},
		})
		return c.Master(), c.Agents[0].WorkDir()
	}
	dir := t.TempDir()
	cluster, err := devcluster.Open(devcluster.Options{Dir: dir, Listen: "127.0.0.1:0", Ephemeral: true,
		AllocationInterval: 50 * time.Millisecond,
		Agents: []devcluster.AgentOptions{
			{Resources: resources + ";ports:[31000-31999]", Attributes: attributes},
		}})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- cluster.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-ended)
	})
	return cluster.MasterAddr(), filepath.Join(dir, "agents/*")
}

// engine responds to Connecting and hands out events by type.
type engine struct {
	*mesos.Driver
	t         *testing.T
	framework string

	mu     sync.Mutex
	events []core.Input
	more   chan struct{}
}

func (e *engine) deliver(_ context.Context, events ...core.Input) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, event := range events {
		switch event := event.(type) {
		case core.Connecting:
			e.Perform([]core.Call{core.Subscribe{FrameworkID: e.framework}})
		case core.Subscribed:
			e.framework = event.FrameworkID
		}
	}
	e.events = append(e.events, events...)
	select {
	case e.more <- struct{}{}:
	default:
	}
	return nil
}

// next waits for an event that fits, and removes it. Other events stay.
func next[T core.Input](e *engine, fits func(T) bool) T {
	e.t.Helper()
	late := time.After(30 * time.Second)
	for {
		e.mu.Lock()
		for i, event := range e.events {
			if event, ok := event.(T); ok && fits(event) {
				e.events = slices.Delete(e.events, i, i+1)
				e.mu.Unlock()
				return event
			}
		}
		seen := fmt.Sprintf("%+v", e.events)
		e.mu.Unlock()
		select {
		case <-e.more:
		case <-late:
			var want T
			e.t.Fatalf("no %T within 30 s; other events: %s", want, seen)
		}
	}
}

func anyEvent[T core.Input](T) bool { return true }

// script is an executor that agents fetch.
func script(t *testing.T, content string) mesos.ExecutorOptions {
	file := filepath.Join(t.TempDir(), "executor.sh")
	require.NoError(t, os.WriteFile(file, []byte(content), 0o755))
	sum := sha256.Sum256([]byte(content))
	return mesos.ExecutorOptions{URL: "file://" + file, SHA256: hex.EncodeToString(sum[:]),
		Environment: map[string]string{asExecutor: "yes"}}
}

func user(t *testing.T) string {
	current, err := osuser.Current()
	require.NoError(t, err)
	return current.Username
}

// startDriver runs a driver until stop is called.
func startDriver(t *testing.T, master string, executor mesos.ExecutorOptions, e *engine) (stop func()) {
	e.t, e.more = t, make(chan struct{}, 1)
	e.Driver = mesos.New(mesos.Options{
		Master:    master,
		Framework: mesos.FrameworkOptions{Name: t.Name(), User: user(t), FailoverTimeout: time.Minute},
		Executor:  executor,
		Deliver:   e.deliver,
		Logger:    slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- e.Run(ctx) }()
	return sync.OnceFunc(func() {
		cancel()
		require.NoError(t, <-ended)
	})
}

// The whole lifecycle of a task.
func TestCluster_TaskLifecycle(t *testing.T) {
	program, err := os.Executable()
	require.NoError(t, err)
	master, _ := startMaster(t)
	e := &engine{}
	executor := script(t, "#!/bin/sh\nexec '"+program+"'\n")
	stop := startDriver(t, master, executor, e)
	defer func() { stop() }()

	next(e, anyEvent[core.Subscribed])
	offer := next(e, anyEvent[core.Offers]).Offers[0]
	require.NotEmpty(t, offer.URL)
	require.NotEmpty(t, offer.Ports)
	agents := next(e, anyEvent[core.Agents])
	require.True(t, agents.Agents[0].Active)
	require.GreaterOrEqual(t, agents.Agents[0].Total.CPUs, offer.Free.CPUs)
	require.Equal(t, placement.Attributes{{Name: "rack", Value: "r1"}, {Name: "speed", Value: "2.5"}}, offer.Attributes)
	require.Equal(t, placement.Amounts{CPUs: 4000, Memory: 8_192_000, Disk: 20_480_000}, offer.Free)
	require.Equal(t, offer.Attributes, agents.Agents[0].Attributes)

	task := fmt.Sprintf("task-%x", sha256.Sum256([]byte(offer.ID)))[:20]
	e.Perform([]core.Call{core.Accept{Agent: offer.Agent, Offers: []string{offer.ID}, Launches: []core.Launch{{
		Task: task, Name: "web/test/hello/0", Needs: placement.Amounts{CPUs: 100, Memory: 32_000},
		Ports:      []uint32{offer.Ports[0].First},
		Definition: []byte(`{"task":"` + task + `"}`), ShutdownGrace: 5000}}}})
	require.Equal(t, core.Accepted{Tasks: []string{task}}, next(e, anyEvent[core.Accepted]))

	inState := func(states ...core.MesosState) func(core.Update) bool {
		return func(u core.Update) bool {
			if slices.Contains(states, u.State) {
				return u.Task == task
			}
			return false
		}
	}
	running := next(e, inState(core.MesosRunning, core.MesosFailed, core.MesosError, core.MesosDropped))
	require.Equal(t, core.MesosRunning, running.State, running.Message)
	require.Equal(t, offer.Agent, running.Agent)
	require.Equal(t, core.SourceExecutor, running.Source)
	require.Equal(t, &api.Report{Phase: api.PhaseRun}, running.Report)
	require.True(t, *running.Healthy)
	require.Len(t, running.UUID, 16)
	e.Perform([]core.Call{core.Acknowledge{Task: task, Agent: offer.Agent, UUID: running.UUID}})

	rest := next(e, anyEvent[core.Offers]).Offers[0]
	require.Equal(t, offer.Free.CPUs-110, rest.Free.CPUs, "task and executor")
	require.Equal(t, offer.Free.Memory-64_000, rest.Free.Memory)
	require.Equal(t, offer.Ports[0].First+1, rest.Ports[0].First)

	// Updates with an id are sent again, since their acknowledgement was still in flight.
	reconciled := func() core.Update {
		update := next(e, inState(core.MesosRunning))
		for update.UUID != nil {
			e.Perform([]core.Call{core.Acknowledge{Task: task, Agent: offer.Agent, UUID: update.UUID}})
			update = next(e, inState(core.MesosRunning))
		}
		return update
	}
	e.Perform([]core.Call{core.Reconcile{Tasks: []core.TaskAgent{{Task: task, Agent: offer.Agent}}}})
	require.Equal(t, "RECONCILIATION", reconciled().Reason)

	// Another scheduler of the framework takes over, and the task continues.
	stop()
	e = &engine{framework: e.framework}
	stop = startDriver(t, master, executor, e)
	require.NotEmpty(t, next(e, anyEvent[core.Subscribed]).FrameworkID)
	e.Perform([]core.Call{core.Reconcile{}})
	require.Equal(t, "RECONCILIATION", reconciled().Reason)

	e.Perform([]core.Call{core.Suppress{}, core.Kill{Task: task, Agent: offer.Agent}})
	// The first scheduler may have stopped before it sent its acknowledgement. The agent then retries that update, and
	// holds back the next one.
	for killed := false; !killed; {
		update := next(e, inState(core.MesosRunning, core.MesosKilled))
		e.Perform([]core.Call{core.Acknowledge{Task: task, Agent: offer.Agent, UUID: update.UUID}})
		killed = update.State == core.MesosKilled
	}
	require.Eventually(t, func() bool { return e.Stats().Queued+e.Stats().InFlight == 0 },
		10*time.Second, time.Millisecond)
	e.Perform([]core.Call{core.Reconcile{Tasks: []core.TaskAgent{{Task: task, Agent: offer.Agent}}}})
	next(e, inState(core.MesosGone))
	stats := e.Stats()
	require.Empty(t, stats.Failures)
	require.Zero(t, stats.Malformed)
}

// If two schedulers both believe that they lead, Mesos fences neither. The one that was failed over asks
// its engine before it subscribes again.
func TestCluster_FailedOver(t *testing.T) {
	master, _ := startMaster(t)
	executor := script(t, "")
	first := &engine{}
	defer startDriver(t, master, executor, first)()
	next(first, anyEvent[core.Connecting])
	framework := next(first, anyEvent[core.Subscribed]).FrameworkID
	second := &engine{framework: framework}
	stop := startDriver(t, master, executor, second)
	next(second, anyEvent[core.Subscribed])
	require.Contains(t, next(first, anyEvent[core.Disconnected]).Reason, "Framework failed over")
	stop()
	next(first, anyEvent[core.Connecting])
	next(first, anyEvent[core.Subscribed])
}

// An executor that was modified in transit is not started, and the sandbox says why.
func TestCluster_WrongExecutor(t *testing.T) {
	master, dir := startMaster(t)
	e := &engine{}
	executor := script(t, "#!/bin/sh\nexit 0\n")
	right := executor.SHA256
	executor.SHA256 = strings.Repeat("0", 64)
	defer startDriver(t, master, executor, e)()
	offer := next(e, anyEvent[core.Offers]).Offers[0]
	e.Perform([]core.Call{core.Accept{Agent: offer.Agent, Offers: []string{offer.ID}, Launches: []core.Launch{{
		Task: "t", Name: "t", Needs: placement.Amounts{CPUs: 100, Memory: 32_000}}}}})
	failed := next(e, func(u core.Update) bool { return u.Task == "t" })
	require.Equal(t, core.MesosFailed, failed.State)
	require.Equal(t, core.SourceAgent, failed.Source)
	require.Equal(t, "EXECUTOR_TERMINATED", failed.Reason)
	found, err := filepath.Glob(filepath.Join(dir, "slaves/*/frameworks/*/executors/t/runs/latest/stderr"))
	require.NoError(t, err)
	require.Len(t, found, 1)
	stderr, err := os.ReadFile(found[0])
	require.NoError(t, err)
	require.Contains(t, string(stderr), "perigee-executor is not started: its SHA-256 is "+right)
	e.Perform([]core.Call{core.Acknowledge{Task: "t", Agent: offer.Agent, UUID: failed.UUID}})
}

// Three masters elect their leader in ZooKeeper, and use TLS with certificates for host names, not for
// addresses. When the leader is killed, the driver finds the next one.
func TestCluster_MastersElectedInZooKeeper(t *testing.T) {
	t.Parallel()
	server, err := zktest.Start(t.TempDir(), zktest.Options{})
	testenv.Require(t, err)
	t.Cleanup(server.Close)
	dir := t.TempDir()
	authority := tlstest.NewAuthority(t, dir)
	authority.IssueMesos(dir+"/cert.pem", dir+"/key.pem", "*.mesos.test")
	pair, err := tls.LoadX509KeyPair(dir+"/cert.pem", dir+"/key.pem")
	require.NoError(t, err)
	trusted, err := os.ReadFile(authority.File)
	require.NoError(t, err)
	secure, err := libprocess.New(string(trusted))
	require.NoError(t, err)

	zk := "zk://mesos:hush@" + server.Address + "/mesos"
	cluster, err := devcluster.Open(devcluster.Options{Dir: dir, Listen: "127.0.0.1:0", Masters: 3, ZooKeeper: zk,
		Domain: "mesos.test",
		TLS:    &tls.Config{Certificates: []tls.Certificate{pair}},
		Agents: []devcluster.AgentOptions{{Simulated: &devcluster.Simulation{}}}})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		work.Wait()
	})
	work.Go(func() { assert.NoError(t, cluster.Run(ctx)) })

	subscribed := make(chan string)
	var d *mesos.Driver
	framework := ""
	d = mesos.New(mesos.Options{Master: zk, TLS: secure, Logger: slog.New(slog.DiscardHandler),
		Executor: mesos.ExecutorOptions{URL: "http://127.0.0.1/x", SHA256: strings.Repeat("0", 64)},
		Deliver: func(ctx context.Context, events ...core.Input) error {
			for _, e := range events {
				switch e := e.(type) {
				case core.Connecting:
					d.Perform([]core.Call{core.Subscribe{FrameworkID: framework}})
				case core.Subscribed:
					framework = e.FrameworkID
					select {
					case subscribed <- e.Master:
					case <-ctx.Done():
					}
				case core.Offers:
					assert.True(t, strings.HasPrefix(e.Offers[0].URL, "https://127.0.0.1:"), e.Offers[0].URL)
				}
			}
			return nil
		}})
	work.Go(func() { assert.NoError(t, d.Run(ctx)) })
	next := func() string {
		select {
		case master := <-subscribed:
			return master
		case <-time.After(time.Minute):
			require.Fail(t, "no master takes the framework")
			return ""
		}
	}
	first := next()
	require.Contains(t, cluster.Masters(), first)
	require.NoError(t, cluster.KillMaster(first))
	second := next()
	require.Contains(t, cluster.Masters(), second)
	require.NotEqual(t, first, second)
	require.NoError(t, cluster.RestartMaster(first))
	require.NoError(t, cluster.KillMaster(second))
	require.NotEqual(t, second, next())
}
