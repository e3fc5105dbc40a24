package serverset_test

import (
	"context"
	"fmt"
	"path"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/discovery/serverset"
	"github.com/perigee-sched/perigee/scheduler/discovery/serverset/reader"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// endpoints is the number of announced endpoints.
const endpoints = 10_000

// benchEngine is an engine with a journal on disk and a simulated Mesos whose tasks start when the benchmark
// says so.
type benchEngine struct {
	*engine.Engine
	launched chan core.Update // updates to TASK_RUNNING
	calls    chan core.Call
}

func (r *benchEngine) LeaderContext(ctx context.Context) (context.Context, context.CancelFunc, uint64, error) {
	runCtx, cancel, v, err := r.Engine.LeaderContext(ctx)
	if err != nil {
		return nil, nil, 0, err
	}
	return runCtx, cancel, v.Epoch, nil
}

func (r *benchEngine) View() serverset.View       { return r.Engine.View() }
func (r *benchEngine) Changes() serverset.Changes { return r.JobChanges() }
func (r *benchEngine) Announced(ctx context.Context, tasks []string, deploys map[string]uint32) error {
	return r.Deliver(ctx, core.Announced{Tasks: tasks, Deploys: deploys})
}

// Perform implements engine.Caller.
func (r *benchEngine) Perform(calls []core.Call) {
	for _, c := range calls {
		r.calls <- c
	}
}

const agents = 200

func (r *benchEngine) mesos(ctx context.Context) {
	n := 0
	offer := func(agent string) placement.Offer {
		n++
		return placement.Offer{ID: strconv.Itoa(n), Agent: agent, Host: agent + ".example.com", URL: "http://" + agent,
			Free:  placement.Amounts{CPUs: 1e9, Memory: 1e12, Disk: 1e12},
			Ports: []placement.PortRange{{First: 10000, Last: 60000}}}
	}
	all := func() (o core.Offers) {
		for i := range agents {
			o.Offers = append(o.Offers, offer(fmt.Sprintf("agent%03d", i)))
		}
		return o
	}
	for {
		var news []core.Input
		select {
		case c := <-r.calls:
			switch c := c.(type) {
			case core.Subscribe:
				news = []core.Input{core.Subscribed{FrameworkID: "f", Master: "master:5050"}, all()}
			case core.Accept:
				done := core.Accepted{}
				for _, l := range c.Launches {
					done.Tasks = append(done.Tasks, l.Task)
					r.launched <- core.Update{
						Task:   l.Task,
						Agent:  c.Agent,
						State:  core.MesosRunning,
						UUID:   []byte(l.Task),
						Source: core.SourceExecutor,
					}
				}
				news = []core.Input{done, core.Offers{Offers: []placement.Offer{offer(c.Agent)}}}
			}
		case <-ctx.Done():
			return
		}
		if len(news) > 0 && r.Deliver(ctx, news...) != nil {
			return
		}
	}
}

// startEngine starts an engine with the given number of services. Their instances are all launched, but none
// is running.
func startEngine(b *testing.B, services int) (r *benchEngine, running []core.Update) {
	b.Helper()
	j, err := file.Open(b.TempDir(), file.Options{})
	require.NoError(b, err)
	r = &benchEngine{launched: make(chan core.Update, endpoints), calls: make(chan core.Call, 4*endpoints)}
	r.Engine = engine.New(engine.Options{Journal: j, Caller: r,
		Core:    core.Config{Policy: admit.Policy{MaxInstances: endpoints}, MaxPending: endpoints},
		Elected: core.Elected{Scheduler: "bench", Address: "127.0.0.1:1", Incarnation: "life"}})
	ctx, cancel := context.WithCancel(context.Background())
	var parts sync.WaitGroup
	parts.Go(func() { require.NoError(b, r.Run(ctx)) })
	parts.Go(func() { r.mesos(ctx) })
	b.Cleanup(func() {
		cancel()
		parts.Wait()
		require.NoError(b, j.Close())
	})
	_, err = r.Await(ctx, func(v *engine.View) bool { return v.Leads })
	require.NoError(b, err)
	n, at := endpoints/services, api.Duration(0)
	for i := range services {
		s := api.Spec{Job: benchService(i), Kind: api.KindService, Instances: &n, Command: "./serve",
			Ports: []string{"http"}, Ready: &api.Ready{After: &at},
			Resources: api.Resources{CPUs: 0.1, Memory: 64 * api.MiB}}
		job, err := admit.Expand(&s, nil)
		require.NoError(b, err)
		_, _, err = r.Do(ctx, core.Request{Actor: "bench", Op: core.PutJob{Job: job}})
		require.NoError(b, err)
	}
	require.NoError(b, r.Deliver(ctx, core.Connecting{}))
	for len(running) < endpoints {
		select {
		case u := <-r.launched:
			running = append(running, u)
		case <-time.After(time.Minute):
			b.Fatalf("%d of %d instances were launched", len(running), endpoints)
		}
	}
	return r, running
}

func benchService(i int) string { return fmt.Sprintf("web/prod/service-%04d", i) }

// startAnnouncer starts a ZooKeeper that syncs to disk, and announces the engine's instances there.
func startAnnouncer(b *testing.B, r *benchEngine, written *times) (*serverset.Announcer, string) {
	b.Helper()
	s, err := zktest.Start(b.TempDir(), zktest.Options{Sync: true, Tick: 2 * time.Second, Heap: 1024})
	testenv.Require(b, err)
	b.Cleanup(s.Close)
	a, err := serverset.New(serverset.Options{
		Scheduler: r, ZooKeeper: "zk://" + s.Address + "/services", Path: "/{name}",
	})
	require.NoError(b, err)
	a.Stats.OnAnnounced = written.add
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { _ = a.Run(ctx); close(ended) }()
	b.Cleanup(func() { cancel(); <-ended })
	return a, s.Address
}

// times collects durations.
type times struct {
	mu  sync.Mutex
	all []time.Duration
}

func (t *times) add(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.all = append(t.all, d)
}

func (t *times) report(b *testing.B, name string, quantiles ...float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	slices.Sort(t.all)
	for _, q := range quantiles {
		b.ReportMetric(float64(t.all[int(float64(len(t.all)-1)*q)].Microseconds())/1000,
			fmt.Sprintf("%s-p%g-ms", name, 100*q))
	}
}

// probe measures how long other changes take to reach a reader with a watch, until end is called. That
// is the baseline of this machine, its disk and ZooKeeper.
func probe(b *testing.B, address string) (took *times, end func()) {
	var conns [2]*zk.Conn
	for i := range conns {
		var err error
		conns[i], _, err = zk.Connect([]string{address}, 10*time.Second, zk.WithLogInfo(false))
		require.NoError(b, err)
	}
	_, err := conns[0].Create("/probe", nil, 0, zk.WorldACL(zk.PermAll))
	require.NoError(b, err)
	took = new(times)
	over := make(chan struct{})
	var parts sync.WaitGroup
	parts.Go(func() {
		for {
			select {
			case <-over:
				return
			case <-time.After(50 * time.Millisecond):
			}
			_, _ = conns[0].Set("/probe", []byte(strconv.FormatInt(time.Now().UnixNano(), 10)), -1)
		}
	})
	parts.Go(func() {
		for {
			data, _, changed, err := conns[1].GetW("/probe")
			if at, bad := strconv.ParseInt(string(data), 10, 64); err == nil && bad == nil {
				took.add(time.Since(time.Unix(0, at)))
			}
			select {
			case <-changed:
			case <-over:
				return
			}
		}
	})
	return took, func() {
		close(over)
		parts.Wait()
		conns[0].Close()
		conns[1].Close()
	}
}

// observations records when each task was ready in the journal, and when a reader saw it.
type observations struct {
	mu          sync.Mutex
	ready, read map[string]time.Time
}

func (s *observations) record(in map[string]time.Time, tasks ...string) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range tasks {
		if _, ok := in[t]; !ok {
			in[t] = now
		}
	}
}

func (s *observations) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.read)
}

// follow records when tasks are ready, and when a reader that watches all services sees them.
func (s *observations) follow(b *testing.B, r *benchEngine, address string, services int) {
	b.Helper()
	events, err := r.Follow("")
	require.NoError(b, err)
	ctx, cancel := context.WithCancel(context.Background())
	var parts sync.WaitGroup
	parts.Go(func() {
		for {
			all, err := events.Next(ctx)
			if err != nil {
				return
			}
			for _, e := range all {
				if e.Event.Type == "task.ready" {
					s.record(s.ready, e.Event.Task)
				}
			}
		}
	})
	watcher := connect(b, address)
	var watched sync.WaitGroup // one watch per service
	watched.Add(services)
	for i := range services {
		first := sync.OnceFunc(watched.Done)
		parts.Go(func() {
			for ctx.Err() == nil {
				members, changed, err := watcher.Members(path.Join("/services", path.Base(benchService(i))))
				if err == nil {
					s.record(s.read, tasksOf(members)...)
					first()
				}
				select {
				case <-changed:
				case <-ctx.Done():
				}
			}
		})
	}
	b.Cleanup(func() { cancel(); parts.Wait() })
	watched.Wait()
}

func tasksOf(members []reader.Member) (tasks []string) {
	for _, m := range members {
		tasks = append(tasks, m.Metadata["task"])
	}
	return tasks
}

// BenchmarkAnnounce makes 10,000 instances ready within a minute or all at once. It reports the delay
// until a reader that watches all services has seen each, the time to write the changes, and the delay
// of unrelated changes meanwhile.
func BenchmarkAnnounce(b *testing.B) {
	for _, c := range []struct {
		name     string
		services int
		within   time.Duration
	}{
		{"1000services/minute", 1000, time.Minute}, {"10services/minute", 10, time.Minute},
		{"1000services/burst", 1000, 0},
	} {
		b.Run(c.name, func(b *testing.B) {
			for range b.N {
				r, running := startEngine(b, c.services)
				written := new(times)
				a, address := startAnnouncer(b, r, written)
				s := &observations{ready: map[string]time.Time{}, read: map[string]time.Time{}}
				s.follow(b, r, address, c.services)
				time.Sleep(2 * time.Second) // until the announcer has checked all new sets
				written.all = nil
				anything, end := probe(b, address)
				start, before := time.Now(), cpu(b)
				for i, u := range running {
					time.Sleep(time.Until(start.Add(c.within * time.Duration(i) / endpoints)))
					require.NoError(b, r.Deliver(b.Context(), u))
				}
				for late := time.Now().Add(time.Minute); s.count() < endpoints; time.Sleep(10 * time.Millisecond) {
					require.True(b, time.Now().Before(late), "%d were seen, and %+v", s.count(), a.Gauges())
				}
				b.ReportMetric(time.Since(start).Seconds(), "s")
				b.ReportMetric((cpu(b) - before).Seconds(), "cpu-s") // includes the engine and the reader
				require.Zero(b, a.Stats.Failures())
				end()
				s.times().report(b, "seen", 0.5, 0.99)
				written.report(b, "written", 0.99)
				anything.report(b, "anything-seen", 0.5, 0.99)
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

func (s *observations) times() *times {
	s.mu.Lock()
	defer s.mu.Unlock()
	took := new(times)
	for t, read := range s.read {
		took.add(max(read.Sub(s.ready[t]), 0))
	}
	return took
}

// BenchmarkAtRest reports the cost of 10,000 announced endpoints without changes, and how long a new
// leader takes to check them.
func BenchmarkAtRest(b *testing.B) {
	const services, rest = 1000, 10 * time.Second
	for range b.N {
		r, running := startEngine(b, services)
		require.NoError(b, r.Deliver(b.Context(), inputs(running)...))
		time.Sleep(2 * time.Second) // until the engine is idle
		alone, memory := idleCPU(b, rest), heap()
		a, _ := startAnnouncer(b, r, new(times))
		start := time.Now()
		rests := func() bool { f := a.Gauges(); return f.Announced == endpoints && f.Waiting == 0 }
		require.Eventually(b, rests, time.Minute, 50*time.Millisecond)
		b.ReportMetric(time.Since(start).Seconds(), "announce-s")
		time.Sleep(2 * time.Second) // until watches for its own changes have fired
		b.ReportMetric(float64(heap()-memory)/endpoints, "B/endpoint")
		b.ReportMetric(float64((idleCPU(b, rest)-alone).Microseconds())/rest.Seconds(), "cpu-µs/s")
	}
	b.ReportMetric(0, "ns/op")
}

func inputs(updates []core.Update) (all []core.Input) {
	for _, u := range updates {
		all = append(all, u)
	}
	return all
}

func idleCPU(b *testing.B, d time.Duration) time.Duration {
	before := cpu(b)
	time.Sleep(d)
	return cpu(b) - before
}

// cpu returns the CPU time of this process, without ZooKeeper's.
func cpu(b *testing.B) time.Duration {
	var u syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// heap returns the memory in use, including stacks.
func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapInuse + m.StackInuse
}
