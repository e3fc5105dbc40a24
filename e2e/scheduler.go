package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// Scheduler is a scheduler that tests may kill and restart.
type Scheduler struct {
	*program.Process
	cluster   *Cluster
	Name      string
	Framework string
	URL       string
	Args      []string
}

// StartScheduler starts a scheduler with its own journal.
func (c *Cluster) StartScheduler(ctx context.Context, name string, more ...string) (*Scheduler, error) {
	name = program.UniqueName(name)
	framework := fmt.Sprintf("e2e-%d-%s", os.Getpid(), name)
	s := &Scheduler{cluster: c, Name: name, Framework: framework,
		Args: append([]string{"scheduler", "--config", os.DevNull,
			"--mesos-master", c.Master, "--mesos-framework-name", framework, "--mesos-failover-timeout", "10m",
			"--mesos-usage-interval", "0s",
			"--journal-url", "file://" + filepath.Join(Built.Dir, "journal-"+name),
			"--executor-cache-dir", filepath.Join(Built.Dir, "cache")}, more...)}
	if c.SchedulerIP != "" { // beyond loopback, it has no default
		s.Args = slices.Insert(s.Args, 1, "--access-mode", "open")
	}
	port, err := testport.Claim(1) // an ephemeral port could be taken during a restart
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	c.ports = append(c.ports, port)
	c.mu.Unlock()
	return s, s.Start(ctx, fmt.Sprintf("%s:%d", cmp.Or(c.SchedulerIP, "127.0.0.1"), port.First))
}

// OwnScheduler starts a scheduler that ends with the test, together with its tasks.
func (c *Cluster) OwnScheduler(t *testing.T, name string, more ...string) *Scheduler {
	t.Helper()
	s, err := c.StartScheduler(t.Context(), name, more...)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, errors.Join(s.End(context.Background(), syscall.SIGTERM), c.TearDown(s.Framework)))
	})
	return s
}

// Start starts the process and waits until it leads and is subscribed.
func (s *Scheduler) Start(ctx context.Context, listen string) error {
	p, err := program.StartDetached(Built.Dir, "scheduler-"+s.Name,
		exec.Command(Built.Perigee, append(s.Args, "--api-listen", listen)...))
	if err != nil {
		return err
	}
	s.Process = p
	s.cluster.mu.Lock()
	s.cluster.processes = append(s.cluster.processes, p)
	s.cluster.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	line, err := p.Stdout.Await(ctx, "answers at ")
	if err != nil {
		return fmt.Errorf("scheduler: %w", err)
	}
	_, s.URL, _ = strings.Cut(line, "answers at ")
	return AwaitSchedulerReady(ctx, s.URL)
}

// Restart kills the scheduler with SIGKILL and starts it again at the same address.
func (s *Scheduler) Restart(ctx context.Context) error {
	if err := s.End(ctx, syscall.SIGKILL); err != nil {
		return err
	}
	return s.Start(ctx, strings.TrimPrefix(s.URL, "http://"))
}

// AwaitSchedulerReady waits until the scheduler at a URL is ready to work.
func AwaitSchedulerReady(ctx context.Context, url string, options ...client.Option) error {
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
