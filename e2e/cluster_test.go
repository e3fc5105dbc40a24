package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/s3test"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// shared is the cluster and scheduler of most tests.
var shared cluster

// sharedDocker is like shared, but its agents run images only with Docker.
var sharedDocker = cluster{withDocker: true}

type cluster struct {
	withDocker bool
	engine     *dockertest.Engine // started by open, with withDocker
	// schedulerIP is where schedulers listen, if containers on a bridge must reach them; "" for loopback.
	schedulerIP string

	once      sync.Once
	err       error
	master    string             // host:port
	real      *mesostest.Cluster // nil with devcluster
	ports     []*testport.Range  // of schedulers, and of devcluster's agents
	scheduler *scheduler
	store     *s3test.Server // of outputs; nil without one

	operator    *http.Client // for the operator API at operatorURL, if that needs TLS or credentials
	operatorURL string

	mu        sync.Mutex
	processes []*program.Process // devcluster and schedulers
}

func (c *cluster) open() error {
	c.once.Do(func() {
		if c.withDocker {
			c.engine, c.err = dockertest.Start()
			if c.err != nil {
				return
			}
			c.schedulerIP = c.engine.IP()
		}
		racks := agents(3)
		for i := range racks {
			racks[i].Attributes = fmt.Sprintf("rack:r%d", i+1)
			racks[i].Images, racks[i].Docker = !c.withDocker && checkImages() == nil, c.engine
		}
		c.err = c.startMesos("shared", mesostest.Options{Agents: racks})
		if c.err != nil {
			return
		}
		args := []string{"--mesos-usage-interval", "2s",
			"--images-volumes",
			strings.Join([]string{volumeDir("models") + ":ro", volumeDir("shared"), volumeDir("missing")}, ",")}
		if store, err := s3test.Run(filepath.Join(built.dir, program.UniqueName("s3"))); err == nil {
			c.store = store
			args = append(args, store.Flags()...)
		}
		c.scheduler, c.err = c.startScheduler(context.Background(), "shared", args...)
	})
	return c.err
}

// scheduler is a scheduler that tests may kill and restart.
type scheduler struct {
	*program.Process
	cluster   *cluster
	name      string
	framework string
	url       string
	args      []string
}

// startScheduler starts a scheduler with its own journal.
func (c *cluster) startScheduler(ctx context.Context, name string, more ...string) (*scheduler, error) {
	name = program.UniqueName(name)
	framework := fmt.Sprintf("e2e-%d-%s", os.Getpid(), name)
	s := &scheduler{cluster: c, name: name, framework: framework,
		args: append([]string{"scheduler", "--config", os.DevNull,
			"--mesos-master", c.master, "--mesos-framework-name", framework, "--mesos-failover-timeout", "10m",
			"--mesos-usage-interval", "0s",
			"--journal-url", "file://" + filepath.Join(built.dir, "journal-"+name),
			"--executor-cache-dir", filepath.Join(built.dir, "cache")}, more...)}
	if c.schedulerIP != "" { // beyond loopback, it has no default
		s.args = slices.Insert(s.args, 1, "--access-mode", "open")
	}
	port, err := testport.Claim(1) // an ephemeral port could be taken during a restart
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	c.ports = append(c.ports, port)
	c.mu.Unlock()
	return s, s.start(ctx, fmt.Sprintf("%s:%d", cmp.Or(c.schedulerIP, "127.0.0.1"), port.First))
}

// ownScheduler starts a scheduler that ends with the test, together with its tasks.
func (c *cluster) ownScheduler(t *testing.T, name string, more ...string) *scheduler {
	t.Helper()
	s, err := c.startScheduler(t.Context(), name, more...)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, errors.Join(s.End(context.Background(), syscall.SIGTERM), c.tearDown(s.framework)))
	})
	return s
}

// start starts the process and waits until it leads and is subscribed.
func (s *scheduler) start(ctx context.Context, listen string) error {
	p, err := program.StartDetached(built.dir, "scheduler-"+s.name,
		exec.Command(built.perigee, append(s.args, "--api-listen", listen)...))
	if err != nil {
		return err
	}
	s.Process = p
	s.cluster.mu.Lock()
	s.cluster.processes = append(s.cluster.processes, p)
	s.cluster.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	line, err := p.Stdout.Await(ctx, "answers at ")
	if err != nil {
		return fmt.Errorf("scheduler: %w", err)
	}
	_, s.url, _ = strings.Cut(line, "answers at ")
	return awaitSchedulerReady(ctx, s.url)
}

// awaitSchedulerReady waits until the scheduler at a URL is ready to work.
func awaitSchedulerReady(ctx context.Context, url string, options ...client.Option) error {
	c, err := client.New(url, options...)
	if err != nil {
		return err
	}
	for {
		err := c.Ready(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

// restart kills the scheduler with SIGKILL and starts it again at the same address.
func (s *scheduler) restart(ctx context.Context) error {
	if err := s.End(ctx, syscall.SIGKILL); err != nil {
		return err
	}
	return s.start(ctx, strings.TrimPrefix(s.url, "http://"))
}

// close ends the schedulers and Mesos, with all tasks.
func (c *cluster) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var errs []error
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range slices.Backward(c.processes) {
		errs = append(errs, p.End(ctx, syscall.SIGTERM))
	}
	if c.real != nil {
		errs = append(errs, c.real.Close())
	}
	if c.engine != nil {
		errs = append(errs, c.engine.Close())
	}
	if c.store != nil {
		c.store.Close()
	}
	for _, ports := range c.ports {
		ports.Release()
	}
	return errors.Join(errs...)
}
