package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/s3test"
	"github.com/perigee-sched/perigee/internal/testport"
)

// shared is the cluster and scheduler of most tests.
var shared cluster

type cluster struct {
	once      sync.Once
	err       error
	master    string // host:port
	processes []*program.Process
	ports     []*testport.Range // of its agents
	scheduler *scheduler
	store     *s3test.Server // of outputs; nil without one
}

func (c *cluster) open() error {
	c.once.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if c.master = realMesos; c.master == "" {
			if c.err = c.startMesos(ctx); c.err != nil {
				return
			}
		}
		args := []string{"--mesos-usage-interval", "2s",
			"--images-volumes", strings.Join([]string{volumeDir("models") + ":ro", volumeDir("shared"), volumeDir("missing")}, ",")}
		if store, err := s3test.Run(filepath.Join(built.dir, "s3")); err == nil {
			c.store = store
			args = append(args, store.Flags()...)
		}
		c.scheduler, c.err = c.startScheduler(ctx, "shared", args...)
	})
	return c.err
}

func (c *cluster) startMesos(ctx context.Context) error {
	args := []string{"--agents", "3", "--attributes", "rack:r{n}"}
	if devcluster.CheckImages(built.dir) == nil {
		args = append(args, "--images")
	}
	for range 3 {
		ports, err := testport.Claim(100)
		if err != nil {
			return err
		}
		c.ports = append(c.ports, ports)
		args = append(args, "--resources", withPorts("cpus:8;mem:8192;disk:20480", ports))
	}
	return c.startDevcluster(ctx, "mesos", args...)
}

// startDevcluster starts a Mesos cluster that ends with the tests.
func (c *cluster) startDevcluster(ctx context.Context, name string, args ...string) error {
	name = program.Again(name)
	args = append([]string{"devcluster", "--dir", filepath.Join(built.dir, name), "--listen", "127.0.0.1:0",
		"--allocation-interval", "200ms", "--ephemeral"}, args...)
	p, err := program.Start(built.dir, "devcluster-"+name, built.perigee, args...)
	if err != nil {
		return err
	}
	c.processes = append(c.processes, p)
	line, err := p.Stdout.Await(ctx, "master http://")
	if err != nil {
		return fmt.Errorf("devcluster: %w", err)
	}
	_, c.master, _ = strings.Cut(line, "master http://")
	return nil
}

// withPorts adds ports to the resources of an agent. Agents share this machine's ports with each other and with other
// tests, so they must be claimed.
func withPorts(resources string, ports *testport.Range) string {
	return fmt.Sprintf("%s;ports:[%d-%d]", resources, ports.First, ports.Last)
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
	name = program.Again(name)
	framework := fmt.Sprintf("e2e-%d-%s", os.Getpid(), name)
	s := &scheduler{cluster: c, name: name, framework: framework, args: append([]string{"scheduler", "--config", os.DevNull,
		"--mesos-master", c.master, "--mesos-framework-name", framework, "--mesos-failover-timeout", "10m", "--mesos-usage-interval", "0s",
		"--journal-url", "file://" + filepath.Join(built.dir, "journal-"+name),
		"--executor-cache-dir", filepath.Join(built.dir, "cache")}, more...)}
	return s, s.start(ctx, "127.0.0.1:0")
}

// start starts the process and waits until it leads and is subscribed.
func (s *scheduler) start(ctx context.Context, listen string) error {
	p, err := program.Start(built.dir, "scheduler-"+s.name, built.perigee, append(s.args, "--api-listen", listen)...)
	if err != nil {
		return err
	}
	s.Process = p
	line, err := p.Stdout.Await(ctx, "answers at ")
	if err != nil {
		return fmt.Errorf("scheduler: %w", err)
	}
	_, s.url, _ = strings.Cut(line, "answers at ")
	return ready(ctx, s.url)
}

// ready waits until the scheduler at a URL is ready to work.
func ready(ctx context.Context, url string, options ...client.Option) error {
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

// close ends everything. On a real cluster, it tears down the frameworks, because their tasks would keep
// running.
func (c *cluster) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	var errs []error
	if c.scheduler != nil && c.scheduler.Process != nil {
		errs = append(errs, c.scheduler.End(ctx, syscall.SIGTERM))
	}
	if realMesos != "" && c.master != "" {
		errs = append(errs, c.tearDown(""))
	}
	if c.store != nil {
		c.store.Close()
	}
	for _, p := range c.processes {
		errs = append(errs, p.End(ctx, syscall.SIGTERM))
	}
	for _, ports := range c.ports {
		ports.Release()
	}
	return errors.Join(errs...)
}

// tearDown removes the framework of that name, or all of these tests' frameworks if the name is "".
func (c *cluster) tearDown(framework string) error {
	var answer struct {
		GetFrameworks struct {
			Frameworks []struct {
				FrameworkInfo struct {
					Name string
					ID   struct{ Value string }
				} `json:"framework_info"`
			}
		} `json:"get_frameworks"`
	}
	if err := c.operate(map[string]any{"type": "GET_FRAMEWORKS"}, &answer); err != nil {
		return err
	}
	ours := fmt.Sprintf("e2e-%d-", os.Getpid())
	for _, f := range answer.GetFrameworks.Frameworks {
		if info := f.FrameworkInfo; strings.HasPrefix(info.Name, ours) && (framework == "" || framework == info.Name) {
			err := c.operate(map[string]any{"type": "TEARDOWN", "teardown": map[string]any{
				"framework_id": map[string]any{"value": info.ID.Value}}}, nil)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// operate calls the master's operator API.
func (c *cluster) operate(call, answer any) error {
	body, err := json.Marshal(call)
	if err != nil {
		return err
	}
	req, err := http.NewRequest(http.MethodPost, "http://"+c.master+"/api/v1", bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode > 299 {
		return fmt.Errorf("operator call %s: %s %s %w", body, resp.Status, text, err)
	}
	if answer == nil {
		return nil
	}
	return json.Unmarshal(text, answer)
}
