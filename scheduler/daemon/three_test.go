package daemon_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

var zooKeeper zktest.Shared

// executorPath stands in for the executor, which no agent runs here. It is small, since each scheduler hashes it.
const executorPath = "testdata/executor"

func TestMain(m *testing.M) {
	flag.Parse()
	if flag.Lookup("test.bench").Value.String() != "" {
		daemon.TuneGC(slog.New(slog.DiscardHandler)) // as perigee scheduler does; it ends with the process
	}
	code := m.Run()
	zooKeeper.Close()
	os.Exit(code)
}

// schedulerGroup is a group of schedulers that share a journal and a Mesos master with simulated agents. The journal is
// in memory in a bubble, and in ZooKeeper in real time.
type schedulerGroup struct {
	*testing.T
	storage daemon.MemoryStorage
	chroot  string
	master  string
	http    *http.Client // waits for quiescence after each request
	all     []*process
}

// process is a scheduler in the test's process.
type process struct {
	*schedulerGroup
	*client.Client
	proxy *zktest.Proxy // to ZooKeeper; nil in a bubble
	stop  context.CancelFunc
	ended chan error
	over  sync.Once
	err   error
}

func beginGroup(t *testing.T, n int) *schedulerGroup {
	return beginGroupWithTaskTime(t, n, 10*time.Millisecond)
}

// beginGroupWithTaskTime is beginGroup with tasks that run for the given time, or forever if it is 0.
func beginGroupWithTaskTime(t *testing.T, n int, tasks time.Duration) *schedulerGroup {
	t.Helper()
	bubble.Require(t)
	s := &schedulerGroup{T: t, chroot: "/perigee", http: http.DefaultClient}
	s.storage.SetLag(time.Microsecond) // a request that races with replication always wins, not just on a busy machine
	if !bubble.IsActive() {
		zooKeeper.Server(t)
		s.chroot = zooKeeper.Chroot(t)
	}
	quiet := slog.New(slog.DiscardHandler)
	o := devcluster.Options{
		Dir:                t.TempDir(),
		Listen:             "127.0.0.1:0",
		Ephemeral:          true,
		AllocationInterval: 50 * time.Millisecond,
		Logger:             quiet,
	}
	for range 3 {
		o.Agents = append(o.Agents, devcluster.AgentOptions{
			Resources: "cpus:100;mem:100000;disk:100000;ports:[31000-32000]",
			Simulated: &devcluster.Simulation{Duration: tasks}})
	}
	cluster, err := devcluster.Open(o)
	require.NoError(t, err)
	s.master = cluster.MasterAddr()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = cluster.Run(ctx) })
	t.Cleanup(func() {
		for _, p := range s.all {
			if err := p.end(); err != nil {
				t.Errorf("a scheduler failed: %v", err)
			}
			if p.proxy != nil {
				p.proxy.Close()
			}
		}
		cancel()
		running.Wait()
	})
	for range n {
		s.start()
	}
	return s
}

// zooKeeperAddress returns the address of the shared ZooKeeper, which a bubble lacks.
func (s *schedulerGroup) zooKeeperAddress() string {
	if bubble.IsActive() {
		return bubble.ClosedAddress
	}
	return zooKeeper.Server(s).Address
}

// config returns the configuration of a scheduler with its journal in the given ZooKeeper.
func (s *schedulerGroup) config(zookeeper string) *config.Server {
	s.Helper()
	c, _, err := config.LoadServer("", nil, nil)
	require.NoError(s, err)
	c.Cluster, c.API.Listen, c.Mesos.Master = "three", "127.0.0.1:0", s.master
	c.Journal.URL, c.Journal.Credentials = "zk://"+zookeeper+s.chroot, "perigee:hush"
	// Long enough that a busy machine does not end a leadership.
	c.Journal.SessionTimeout = api.Duration(30 * time.Second)
	c.Executor.Path, c.Defaults.User = executorPath, "nobody"
	c.History.URL = "sqlite://" + filepath.Join(s.TempDir(), "history.db")
	return c
}

// start starts a scheduler and waits until it is ready.
func (s *schedulerGroup) start(change ...func(*daemon.Options)) *process {
	s.Helper()
	p := s.launch(change...)
	p.eventually("it is ready", func() bool { return p.Ready(context.Background()) == nil })
	return p
}

// launch starts a scheduler and waits until it listens.
func (s *schedulerGroup) launch(change ...func(*daemon.Options)) *process {
	s.Helper()
	p := &process{schedulerGroup: s, ended: make(chan error, 1)}
	address := s.zooKeeperAddress()
	if !bubble.IsActive() {
		proxy, err := zktest.NewProxy(address)
		require.NoError(s, err)
		p.proxy, address = proxy, proxy.Address
	}
	c := s.config(address)
	s.all = append(s.all, p)
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	urls := make(chan string, 1)
	log := slog.New(slog.NewTextHandler(testLog{s.T}, &slog.HandlerOptions{ReplaceAttr: withoutTime})).With("scheduler",
		len(s.all))
	o := daemon.Options{Config: c, Log: log, NewCluster: len(s.all) == 1, Listening: func(url string) { urls <- url }}
	for _, c := range change {
		c(&o)
	}
	if _, _, isShared := c.Journal.ZooKeeper(); isShared && bubble.IsActive() {
		o.UseStorage(&s.storage)
	}
	go func() { p.ended <- daemon.Run(ctx, o) }()
	select {
	case url := <-urls:
		var err error
		p.Client, err = client.New(url,
			client.WithActor("tester"), client.WithPatience(bubble.Timeout), client.WithHTTPClient(s.http))
		require.NoError(s, err)
	case err := <-p.ended:
		p.ended <- nil // for end
		s.Fatalf("the scheduler ended: %v", err)
	}
	return p
}

const shortSession = 8 * time.Second

// withShortSession bounds the wait after a scheduler is cut off from ZooKeeper.
func withShortSession(o *daemon.Options) {
	o.Config.Journal.SessionTimeout = api.Duration(shortSession)
}

func withoutTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		a.Value = slog.StringValue(a.Value.Time().Format("05.000"))
	}
	return a
}

type testLog struct{ *testing.T }

func (l testLog) Write(b []byte) (int, error) {
	l.Log(strings.TrimSpace(string(b)))
	return len(b), nil
}

// end stops a scheduler, as SIGTERM does.
func (p *process) end() error {
	p.over.Do(func() {
		p.stop()
		p.err = <-p.ended
		bubble.Wait()
	})
	return p.err
}

func (s *schedulerGroup) eventually(desc string, cond func() bool) {
	s.Helper()
	bubble.Eventually(s, desc, cond)
}

func (p *process) status() *api.Scheduler {
	p.Helper()
	status, err := p.Scheduler(context.Background())
	require.NoError(p, err)
	return status
}

// leader waits until all of these schedulers agree on the leader, and returns the leader and the rest.
func (s *schedulerGroup) leader(among ...*process) (leader *process, standbys []*process) {
	s.Helper()
	s.eventually("one leads, and all know", func() bool {
		leader, standbys = nil, nil
		for _, p := range among {
			if p.status().Role == api.RoleLeader {
				leader = p
			} else {
				standbys = append(standbys, p)
			}
		}
		if leader == nil || len(standbys) != len(among)-1 {
			return false
		}
		for _, p := range standbys {
			if p.status().Leader != leader.Base() {
				return false
			}
		}
		return leader.Ready(context.Background()) == nil
	})
	return leader, standbys
}

// run starts runs through any scheduler, and requires that they can be read there immediately.
func (p *process) run(n int) []string {
	p.Helper()
	w, err := p.StartRuns(context.Background(), "etl/prod/load", make([]api.NewRun, n), client.WriteOptions{})
	require.NoError(p, err)
	require.Len(p, w.Runs, n)
	_, err = p.Run(context.Background(), "etl/prod/load", w.Runs[n-1])
	require.NoError(p, err, "what was written here is read here")
	return w.Runs
}

// awaitSuccess waits until this scheduler shows that the runs have succeeded.
func (p *process) awaitSuccess(runs []string) {
	p.Helper()
	for _, id := range runs {
		p.eventually("run "+id+" succeeds", func() bool {
			r, err := p.Run(context.Background(), "etl/prod/load", id)
			return err == nil && r.State == "succeeded"
		})
	}
}

func TestThreeSchedulers(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s := beginGroup(t, 1)
	s.start(withShortSession) // the next leader, which is cut off
	s.start()
	leader, standbys := s.leader(s.all...)
	ctx := context.Background()

	// A write through a standby can be read there immediately, and soon everywhere.
	spec, err := api.DecodeSpec([]byte(
		`{"job":"etl/prod/load","kind":"batch","command":"./work","resources":{"cpus":0.1,"memory":"64MiB"}}`))
	require.NoError(t, err)
	_, err = standbys[0].PutJob(ctx, spec, client.PutOptions{})
	require.NoError(t, err)
	_, err = standbys[0].Job(ctx, "etl/prod/load")
	require.NoError(t, err)
	resp, err := http.Get(standbys[0].Base() + "/v1/jobs")
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, "standby", resp.Header.Get("X-Perigee-Role"))
	require.Equal(t, leader.Base(), resp.Header.Get("X-Perigee-Leader"))
	agents, err := standbys[1].Agents(ctx)
	require.NoError(t, err)
	require.Len(t, agents, 3, "what only the leader knows")
	all := standbys[1].run(20)
	standbys[0].awaitSuccess(all)
	s.eventually("it is not behind", func() bool { lag := standbys[0].status().Lag; return lag != nil && *lag == 0 })
	require.ElementsMatch(t, []string{s.all[0].Base(), s.all[1].Base(), s.all[2].Base()},
		standbys[0].status().Schedulers)
	require.Equal(t, leader.Base(), standbys[0].status().Schedulers[0])

	// The leader steps down immediately and stands by.
	prev, err := standbys[0].StepDown(ctx)
	require.NoError(t, err)
	require.Equal(t, leader.Base(), prev.Address)
	old := leader
	leader, standbys = s.leader(s.all...)
	require.NotSame(t, old, leader)
	all = append(all, old.run(20)...)
	leader.awaitSuccess(all)

	// Cut off from ZooKeeper, the leader still serves reads but rejects writes. Another scheduler takes over, and
	// executes the writes made meanwhile.
	cut := leader
	cut.proxy.Cut(true)
	// it rejects writes until then.
	s.eventually("it does not say that it leads", func() bool { return cut.status().Role == api.RoleStandby })
	impatient, err := client.New(standbys[0].Base(), client.WithPatience(0))
	require.NoError(t, err)
	written, err := impatient.StartRuns(ctx, "etl/prod/load", make([]api.NewRun, 20), client.WriteOptions{})
	require.NoError(t, err)
	all = append(all, written.Runs...)
	leader, _ = s.leader(standbys...)
	all = append(all, leader.run(20)...)
	require.NotEmpty(t, cut.status().NotWritable)
	require.Error(t, cut.Ready(ctx))
	_, err = cut.Job(ctx, "etl/prod/load")
	require.NoError(t, err)
	impatient, err = client.New(cut.Base(), client.WithPatience(0))
	require.NoError(t, err)
	_, err = impatient.PauseJob(ctx, "etl/prod/load", "", client.WriteOptions{})
	var p *api.Problem
	require.ErrorAs(t, err, &p)
	require.Equal(t, http.StatusServiceUnavailable, p.Status)
	cut.proxy.Restore()
	s.eventually("it is a standby again", func() bool { return cut.Ready(ctx) == nil })
	all = append(all, cut.run(20)...)
	cut.awaitSuccess(all)

	// SIGTERM hands over immediately.
	began := time.Now()
	require.NoError(t, leader.end())
	var rest []*process
	for _, p := range s.all {
		if p != leader {
			rest = append(rest, p)
		}
	}
	s.leader(rest...)
	t.Logf("SIGTERM to subscribed: %s", time.Since(began))
	all = append(all, rest[0].run(20)...)
	rest[1].awaitSuccess(all)
	require.Len(t, all, 120)

	// The remaining schedulers show the same events.
	require.Equal(t, fmt.Sprint(eventsOf(t, rest[0], all)), fmt.Sprint(eventsOf(t, rest[1], all)))
}

// eventsOf reads the final events of runs from the beginning, and requires each exactly once.
func eventsOf(t *testing.T, p *process, runs []string) []string {
	t.Helper()
	var ids []string
	seen := map[string]bool{}
	ctx, cancel := context.WithTimeout(context.Background(), bubble.Timeout)
	defer cancel()
	_, err := p.Events(ctx, client.EventFilter{After: "none-0-0"})
	var gone *api.Problem
	require.ErrorAs(t, err, &gone)
	oldest, ok := gone.Errors[0].Value.(string)
	require.True(t, ok, gone)
	stream, err := p.Events(ctx, client.EventFilter{After: oldest, Type: "run.succeeded"})
	require.NoError(t, err)
	defer stream.Close()
	for e, err := range stream.All(ctx) {
		require.NoError(t, err)
		require.False(t, seen[e.ID], "%s comes twice", e.ID)
		seen[e.ID] = true
		if ids = append(ids, e.ID); len(ids) == len(runs) {
			break
		}
	}
	return ids
}
