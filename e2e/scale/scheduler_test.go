package scale

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
)

// scheduler is a scheduler process with the default configuration, except that requests are not rate-limited.
type scheduler struct {
	*cluster
	process *program.Process
	url     string
	api     *client.Client
}

// startScheduler starts a scheduler, and waits until it is ready.
func (c *cluster) startScheduler(name string, flags ...string) *scheduler {
	c.Helper()
	s := &scheduler{cluster: c}
	command := append([]string{
		c.perigee, "scheduler", "--config", os.DevNull, "--mesos-master", c.master, "--api-listen", "127.0.0.1:0",
		"--journal-url", c.journal, "--history-url", "sqlite://" + filepath.Join(c.dir, name+".db"),
		"--limits-requests", "0",
	}, flags...)
	if memory > 0 {
		command = c.limitMemory(memory, command)
	}
	s.process = c.start(name, schedulerNiceness, command...)
	s.url = c.awaitOutput(s.process, "answers at ")
	var err error
	s.api, err = client.New(s.url)
	require.NoError(c, err)
	c.await(name+" is ready", 10*time.Millisecond, func() bool {
		_, err := s.get(c.Context(), "/readyz")
		return err == nil
	})
	return s
}

func (s *scheduler) get(ctx context.Context, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s: %s", path, resp.Status, body)
	}
	return body, err
}

// metrics returns the value of each series, by its name with labels.
func (s *scheduler) metrics() map[string]float64 {
	s.Helper()
	text, err := s.get(s.Context(), "/metrics")
	require.NoError(s, err)
	values := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		if i := strings.LastIndexByte(line, ' '); !strings.HasPrefix(line, "#") {
			values[line[:i]], err = strconv.ParseFloat(strings.TrimSpace(line[i:]), 64)
			require.NoError(s, err)
		}
	}
	return values
}

// renice sets the niceness of all threads. It takes effect because all processes share one autogroup: see sched(7).
func (s *scheduler) renice(niceness int) {
	s.Helper()
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", s.process.Cmd.Process.Pid))
	require.NoError(s, err)
	for _, thread := range threads {
		id, err := strconv.Atoi(thread.Name())
		require.NoError(s, err)
		require.NoError(s, syscall.Setpriority(syscall.PRIO_PROCESS, id, niceness))
	}
}

// peakMiB returns the most memory that was ever resident.
func (s *scheduler) peakMiB() float64 {
	s.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.process.Cmd.Process.Pid))
	require.NoError(s, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	_, err = fmt.Sscan(rest, &kib)
	require.NoError(s, err)
	return kib / 1024
}

// liveHeapMiB returns the size of the heap after a collection, which a heap profile causes.
func (s *scheduler) liveHeapMiB() float64 {
	s.Helper()
	_, err := s.get(s.Context(), "/v1/profiles/heap")
	require.NoError(s, err)
	return s.metrics()["go_memstats_heap_alloc_bytes"] / (1 << 20)
}

// requireNoLoss fails if the scheduler had to reconnect or has lost a task.
func (s *scheduler) requireNoLoss() {
	s.Helper()
	m := s.metrics()
	require.EqualValues(s, 1, m["perigee_mesos_subscriptions_total"], "subscriptions")
	require.Zero(s, m[`perigee_events_total{type="task.lost"}`], "lost tasks")
	require.Zero(s, m["perigee_core_failures_total"], "failed steps")
}
