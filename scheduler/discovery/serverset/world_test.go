package serverset_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/discovery/serverset"
	"github.com/perigee-sched/perigee/scheduler/discovery/serverset/reader"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

var server zktest.Shared

func TestMain(m *testing.M) {
	code := m.Run()
	server.Close()
	os.Exit(code)
}

// cluster is the state that schedulers share. Tests of the whole scheduler cover the real engine's View.
type cluster struct {
	testing.TB
	mu      sync.Mutex
	whole   *record.Cluster
	jobs    map[string]*record.Job
	deploys map[string][]*record.Deploy
	tasks   map[string][]*record.Task // by job
	changed chan struct{}
	log     []string // changed jobs in order
	clock   int64
	number  int
}

func newCluster(t testing.TB) *cluster {
	return &cluster{TB: t, jobs: map[string]*record.Job{}, deploys: map[string][]*record.Deploy{},
		tasks:   map[string][]*record.Task{},
		changed: make(chan struct{}), clock: 1_790_000_000_000,
		// Each cluster has its own registry.
		whole: &record.Cluster{Incarnation: "life", CreatedAt: time.Now().UnixNano()}}
}

// Cluster and the following methods implement serverset.View.
func (c *cluster) Cluster() *record.Cluster { return c.whole }

func (c *cluster) Jobs(_ string, yield func(*record.Job) bool) {
	c.mu.Lock()
	all := maps.Clone(c.jobs)
	c.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if !yield(all[key]) {
			return
		}
	}
}

func (c *cluster) Job(key string) *record.Job {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs[key]
}

func (c *cluster) Deploy(job string, n uint32) *record.Deploy {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.deploys[job] {
		if d.Number == n {
			return d
		}
	}
	return nil
}

func (c *cluster) Deploys(job string, yield func(*record.Deploy) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.deploys[job] {
		if !yield(d) {
			return
		}
	}
}

func (c *cluster) Reachable(r *record.Job) (all []*record.Task, _ bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.tasks[r.Key] {
		if service.RouteOf(r, nil, t).IsEndpoint || t.Proven {
			all = append(all, t)
		}
	}
	return all, false
}

// change modifies jobs like a single entry of the journal.
func (c *cluster) change(change func(), jobs ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	c.log = append(c.log, jobs...)
	close(c.changed)
	c.changed = make(chan struct{})
}

// deploy gives a job another spec for its new tasks. If sameTasks is true, the deploy does not restart tasks.
func (c *cluster) deploy(job string, announce *api.Announce, sameTasks bool) uint32 {
	c.Helper()
	s := api.Spec{Job: job, Kind: api.KindService, Ports: []string{"http", "admin"}, Announce: announce}
	spec, err := s.Canonical()
	require.NoError(c, err)
	var n uint32
	c.change(func() {
		r := &record.Job{Key: job, CreatedAt: c.clock}
		if prev := c.jobs[job]; prev != nil {
			r.CreatedAt, r.Deploy = prev.CreatedAt, prev.Deploy
		}
		c.clock++
		n = r.Deploy + 1
		d := &record.Deploy{Job: job, Number: n, Spec: spec, Digest: api.Digest(spec)}
		if sameTasks {
			d.Kind = record.DeployKind_DEPLOY_KIND_IN_PLACE
			d.Generation = c.deploys[job][len(c.deploys[job])-1].TaskGeneration()
		}
		r.Deploy, r.LastDeploy, r.Stable = n, n, n
		if sameTasks && announce != nil {
			r.Stable = c.jobs[job].Stable // until it is announced
		}
		c.jobs[job] = r
		c.deploys[job] = append(c.deploys[job], d)
	}, job)
	return n
}

// start makes instances of a deploy ready, and returns their addresses.
func (c *cluster) start(job string, deploy uint32, instances ...uint32) (at []string) {
	c.change(func() {
		for _, i := range instances {
			t := c.task(job, deploy, i)
			c.tasks[job] = append(c.tasks[job], t)
			at = append(at, addressOf(t))
		}
	}, job)
	return at
}

func addressOf(t *record.Task) string { return fmt.Sprintf("%s:%d", t.Host, t.Ports[0]) }

// readyAddresses returns the addresses of a job's ready instances.
func readyAddresses(c *cluster, job string) (at []string) {
	all, _ := c.Reachable(c.Job(job))
	for _, t := range all {
		at = append(at, addressOf(t))
	}
	return at
}

func (c *cluster) task(job string, deploy, instance uint32) *record.Task {
	c.number++
	return &record.Task{Id: fmt.Sprintf("life-%06d", c.number), Job: job, Deploy: deploy, Instance: instance,
		LaunchedAt: c.clock,
		State:      record.TaskState_TASK_STATE_RUNNING, Ready: true,
		Host:  fmt.Sprintf("agent%d.example.com", c.number),
		Ports: []uint32{uint32(31000 + c.number%1000), 32000}}
}

// stop removes the tasks of a deploy, or all if deploy is 0.
func (c *cluster) stop(job string, deploy uint32) {
	c.change(func() {
		c.tasks[job] = slices.DeleteFunc(slices.Clone(c.tasks[job]), func(t *record.Task) bool {
			return deploy == 0 || t.Deploy == deploy
		})
	}, job)
}

func (c *cluster) remove(job string) {
	c.change(func() {
		delete(c.jobs, job)
		delete(c.tasks, job)
	}, job)
}

// leader is a scheduler that leads until it is deposed. It may not notice that if it hangs.
type leader struct {
	*cluster
	epoch     uint64
	announcer *serverset.Announcer
	log       *logBuffer
	ctx       context.Context
	depose    context.CancelFunc
	deposed   func() bool
	end       func()
}

type changes struct {
	c     *cluster
	at    int
	began bool
}

func (c *changes) Next(ctx context.Context) ([]string, bool, error) {
	for {
		c.c.mu.Lock()
		news, changed := c.c.log[c.at:], c.c.changed
		if !c.began {
			c.began, c.at = true, len(c.c.log)
			c.c.mu.Unlock()
			return nil, true, nil
		}
		c.at = len(c.c.log)
		c.c.mu.Unlock()
		if len(news) > 0 {
			return news, false, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, false, ctx.Err()
		}
	}
}

func (c *changes) SetWatched(string, bool) {}

// Announced makes tasks ready, like core.
func (l *leader) Announced(_ context.Context, tasks []string, deploys map[string]uint32) error {
	var jobs []string
	l.change(func() {
		for job, number := range deploys {
			if r := proto.CloneOf(l.jobs[job]); r.GetDeploy() == number {
				r.Stable = number
				l.jobs[job] = r
				jobs = append(jobs, job)
			}
		}
		for job, all := range l.tasks {
			for i, t := range all {
				if t.Proven && slices.Contains(tasks, t.Id) {
					t = t.Copy()
					t.Ready, t.Proven = true, false
					all[i] = t
					jobs = append(jobs, job)
				}
			}
		}
	})
	l.change(func() {}, jobs...)
	return nil
}

func (l *leader) LeaderContext(ctx context.Context) (context.Context, context.CancelFunc, uint64, error) {
	if l.ctx.Err() != nil {
		<-ctx.Done()
		return nil, nil, 0, ctx.Err()
	}
	runCtx, cancel := context.WithCancel(ctx)
	context.AfterFunc(l.ctx, cancel)
	return runCtx, cancel, l.epoch, nil
}

func (l *leader) Leads() bool                { return l.ctx.Err() == nil && !l.deposed() }
func (l *leader) View() serverset.View       { return l.cluster }
func (l *leader) Changes() serverset.Changes { return &changes{c: l.cluster} }

// lead starts a leader that announces in the test's own part of the shared ZooKeeper.
func (c *cluster) lead(epoch uint64, o serverset.Options) *leader {
	c.Helper()
	l := &leader{cluster: c, epoch: epoch, log: new(logBuffer), deposed: func() bool { return false }}
	l.ctx, l.depose = context.WithCancel(context.Background())
	o.Scheduler, o.Log = l, slog.New(slog.NewTextHandler(l.log, nil))
	var err error
	l.announcer, err = serverset.New(o)
	require.NoError(c, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- l.announcer.Run(ctx) }()
	l.end = sync.OnceFunc(func() {
		cancel()
		require.NoError(c, <-ended)
	})
	c.Cleanup(l.end)
	return l
}

// awaitLog waits until the leader has logged a text.
func (l *leader) awaitLog(text string) {
	l.Helper()
	require.Eventually(l, func() bool { return strings.Contains(l.log.String(), text) }, timeout,
		10*time.Millisecond, text)
}

// awaitIdle waits until everything is announced.
func (l *leader) awaitIdle() {
	l.Helper()
	require.Eventually(l, func() bool {
		f := l.announcer.Gauges()
		return f.Waiting == 0 && f.Unavailable == 0
	}, timeout, time.Millisecond)
}

// registry returns the name of the cluster's registry.
func (c *cluster) registry() string { return "life-" + strconv.FormatInt(c.whole.CreatedAt, 36) }

// awaitExternals waits until n ensembles are stored in the registry.
func (l *leader) awaitExternals(s *otherClient, n int) {
	l.Helper()
	require.Eventually(l, func() bool {
		names, _, err := s.Children("/perigee-serversets/" + l.registry())
		recorded := slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "else:") })
		return err == nil && len(recorded) == n
	}, timeout, 10*time.Millisecond)
}

// awaitProblem waits until a job reports why it is not announced.
func (l *leader) awaitProblem(job, reason string) {
	l.Helper()
	require.Eventually(l, func() bool { return strings.Contains(l.announcer.Problem(job), reason) }, timeout,
		10*time.Millisecond, "%s: want %s", job, reason)
}

// logBuffer collects log output.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

const timeout = time.Minute

func connect(t testing.TB, address string) *reader.Reader {
	t.Helper()
	r, err := reader.Connect(address)
	require.NoError(t, err)
	t.Cleanup(r.Close)
	return r
}

// addressesOf returns the addresses of members.
func addressesOf(members []reader.Member) []string {
	var out []string
	for _, m := range members {
		out = append(out, m.Service.String())
	}
	return out
}

// awaitMembers waits until a ServerSet has exactly these endpoints, in the order of their instances.
func awaitMembers(t testing.TB, r *reader.Reader, path string, want ...string) {
	t.Helper()
	require.NoError(t, r.Await(path, timeout, func(m []reader.Member) bool {
		return slices.Equal(addressesOf(m), want)
	}), "want %v", want)
}

// awaitGone waits until a path does not exist.
func awaitGone(t testing.TB, r *reader.Reader, path string) {
	t.Helper()
	require.Eventually(t, func() bool {
		_, _, err := r.Members(path)
		return err != nil && strings.Contains(err.Error(), reader.ErrNotFound.Error())
	}, timeout, 10*time.Millisecond, "%s is gone", path)
}
