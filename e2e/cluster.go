package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/s3test"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// Shared is the cluster and scheduler of most tests.
var Shared Cluster

// SharedDocker is like shared, but its agents run images only with Docker.
var SharedDocker = Cluster{withDocker: true}

// Cluster is Mesos or devcluster, with the schedulers that tests have started on it.
type Cluster struct {
	withDocker bool
	Engine     *dockertest.Engine // started by open, with withDocker
	// SchedulerIP is where schedulers listen, if containers on a bridge must reach them; "" for loopback.
	SchedulerIP string

	once      sync.Once
	err       error
	Master    string             // host:port
	Real      *mesostest.Cluster // nil with devcluster
	ports     []*testport.Range  // of schedulers, and of devcluster's agents
	scheduler *Scheduler
	Store     *s3test.Server // of outputs; nil without one

	operator    *http.Client // for the operator API at operatorURL, if that needs TLS or credentials
	operatorURL string

	mu        sync.Mutex
	processes []*program.Process // devcluster and schedulers
}

// Open starts a shared cluster and its scheduler, unless they run already.
func (c *Cluster) Open() error {
	c.once.Do(func() {
		if c.withDocker {
			c.Engine, c.err = dockertest.Start()
			if c.err != nil {
				return
			}
			c.SchedulerIP = c.Engine.IP()
		}
		racks := Agents(3)
		for i := range racks {
			racks[i].Attributes = fmt.Sprintf("rack:r%d", i+1)
			racks[i].Images, racks[i].Docker = !c.withDocker && CheckImages() == nil, c.Engine
		}
		c.err = c.startMesos("shared", mesostest.Options{Agents: racks})
		if c.err != nil {
			return
		}
		args := []string{"--mesos-usage-interval", "2s",
			"--images-volumes",
			strings.Join([]string{VolumeDir("models") + ":ro", VolumeDir("shared"), VolumeDir("missing")}, ",")}
		if store, err := s3test.Run(filepath.Join(Built.Dir, program.UniqueName("s3"))); err == nil {
			c.Store = store
			args = append(args, store.Flags()...)
		}
		c.scheduler, c.err = c.StartScheduler(context.Background(), "shared", args...)
	})
	return c.err
}

// Close ends the schedulers and Mesos, with all tasks.
func (c *Cluster) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	var errs []error
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range slices.Backward(c.processes) {
		errs = append(errs, p.End(ctx, syscall.SIGTERM))
	}
	if c.Real != nil {
		errs = append(errs, c.Real.Close())
	}
	if c.Engine != nil {
		errs = append(errs, c.Engine.Close())
	}
	if c.Store != nil {
		c.Store.Close()
	}
	for _, ports := range c.ports {
		ports.Release()
	}
	return errors.Join(errs...)
}

// The directories of agents that jobs may have as volumes.
func VolumeDir(name string) string { return filepath.Join(Built.Dir, "volumes", name) }
