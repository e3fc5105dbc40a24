package usage_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage"
)

const mib = 1 << 20

// cluster simulates agents whose tasks use half a CPU each. It has its own clock.
type cluster struct {
	mu       sync.Mutex
	begun    time.Time
	memory   float64
	shared   float64
	peak     float64             // as executors report it
	tasks    map[string][]string // by host
	later    map[string]string   // current tasks of executors that have run others
	down     map[string]bool
	leads    bool
	perAgent int // tasks that each agent is said to have
	requests []time.Time
	latency  time.Duration // response time of the agent "slow"
}

func (c *cluster) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Host == "slow" {
		var latency time.Duration
		c.set(func() { latency = c.latency })
		time.Sleep(latency)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests = append(c.requests, time.Now())
	if c.down[r.Host] {
		return nil, errors.New("no route")
	}
	var entries []string
	for _, task := range c.tasks[r.Host] {
		since := time.Since(c.begun).Seconds()
		entries = append(entries,
			fmt.Sprintf(`{"executor_id": %q, "statistics": {"timestamp": %f, "cpus_user_time_secs": %f, "cpus_system_time_secs": %f, "mem_rss_bytes": %f, "disk_used_bytes": 4096}}`,
				task, 1e9+since, since/4, since/4, c.memory))
	}
	entries = append(entries,
		`{"executor_id": "of-another-framework", "statistics": {"timestamp": 1, "mem_rss_bytes": 1}}`,
		`{"executor_id": "just-started"}`)
	return &http.Response{
		StatusCode: 200, Body: io.NopCloser(strings.NewReader("[" + strings.Join(entries, ",") + "]")),
	}, nil
}

// set changes the cluster during the measurement.
func (c *cluster) set(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func (c *cluster) meter() *usage.Meter {
	return usage.New(usage.Options{Interval: 30 * time.Second, Transport: c,
		IsLeader: func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.leads
		},
		Agents: func() (all []*usage.Agent) {
			c.mu.Lock()
			defer c.mu.Unlock()
			for host := range c.tasks {
				all = append(all, &usage.Agent{URL: "http://" + host, Host: host, Tasks: c.perAgent, CurrentTasks: c.later})
			}
			return all
		},
		Running: func(task string) *record.Task {
			c.mu.Lock()
			defer c.mu.Unlock()
			for _, tasks := range c.tasks {
				if slices.Contains(tasks, task) && c.later[task] == "" ||
					slices.Contains(slices.Collect(maps.Values(c.later)), task) {
					return &record.Task{Id: task, LaunchedAt: c.begun.UnixMilli(), SharedMemory: uint32(c.shared / 1024),
						PeakMemory: uint32(c.peak / 1024)}
				}
			}
			return nil
		}})
}

// withMeter runs a meter in simulated time while the test checks it.
func withMeter(t *testing.T, c *cluster, check func(m *usage.Meter)) {
	synctest.Test(t, func(t *testing.T) {
		c.begun = time.Now().Add(-time.Minute)
		m := c.meter()
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = m.Run(ctx) })
		synctest.Wait()
		check(m)
		cancel()
		running.Wait()
	})
}

func now(t *testing.T, m *usage.Meter, task string) usage.Sample {
	t.Helper()
	u, _, known := m.Latest(task)
	require.True(t, known, "%s was measured", task)
	return u
}

// With the posix isolators, a response can cost an agent seconds of CPU time.
func TestMeter_ThrottlesSlowAgents(t *testing.T) {
	c := &cluster{leads: true, memory: mib, latency: 2 * time.Second, tasks: map[string][]string{"slow": {"one"}}}
	withMeter(t, c, func(m *usage.Meter) {
		time.Sleep(time.Hour)
		c.set(func() {
			require.InDelta(t, 3600/120, len(c.requests), 3, "for at most 2 %% of the time")
		})
		require.EqualValues(t, mib, now(t, m, "one").Memory)
	})
}

// Two queries wait for the stall.
func TestMeter_IgnoresASingleStall(t *testing.T) {
	c := &cluster{leads: true, memory: mib, latency: 45 * time.Second, tasks: map[string][]string{"slow": {"one"}}}
	withMeter(t, c, func(m *usage.Meter) {
		time.Sleep(20 * time.Second)
		c.set(func() { c.latency = 16 * time.Second })
		time.Sleep(20 * time.Second)
		c.set(func() { c.latency = 0 })
		time.Sleep(40 * time.Second)
		c.set(func() { c.requests = nil })
		time.Sleep(2 * time.Minute)
		c.set(func() { require.GreaterOrEqual(t, len(c.requests), 3) })
	})
}

func TestMeter_NowAndLastHour(t *testing.T) {
	c := &cluster{leads: true, memory: 100 * mib, tasks: map[string][]string{"a": {"one", "two"}}}
	withMeter(t, c, func(m *usage.Meter) {
		first := now(t, m, "one")
		require.InDelta(t, .5, first.CPUs, .01, "since the launch")
		require.EqualValues(t, 100*mib, first.Memory)
		require.EqualValues(t, 4096, first.Disk)

		c.set(func() { c.memory = 300 * mib })
		time.Sleep(20 * time.Minute)
		c.set(func() { c.memory = 50 * mib })
		time.Sleep(20 * time.Minute)
		require.InDelta(t, .5, now(t, m, "one").CPUs, .01)
		require.EqualValues(t, 50*mib, now(t, m, "one").Memory)
		hour := m.Hour("one")
		require.EqualValues(t, 300*mib, hour.Peak().Memory)
		measured := 0
		for _, u := range hour {
			if u.Memory > 0 {
				measured++
			}
		}
		require.InDelta(t, 20, measured, 1, "points of two minutes each")

		time.Sleep(time.Hour)
		hour = m.Hour("one")
		require.EqualValues(t, 50*mib, hour.Peak().Memory, "what is longer ago is forgotten")
		require.NotZero(t, hour[0].Memory)
	})
}

// The CPU usage of an executor's first task does not count for the next one.
func TestMeter_PeakIncludesSpikesBetweenMeasurements(t *testing.T) {
	t.Parallel()
	c := &cluster{memory: 61 * mib, peak: 124 * mib, leads: true, tasks: map[string][]string{"a": {"one"}}}
	withMeter(t, c, func(m *usage.Meter) {
		peakAfter := func(m *usage.Meter, d time.Duration) float32 {
			time.Sleep(d)
			synctest.Wait()
			hour := m.Hour("one")
			return hour.Peak().Memory / mib
		}
		require.EqualValues(t, 124, peakAfter(m, time.Minute))
		require.EqualValues(t, 61*mib, now(t, m, "one").Memory)
		require.EqualValues(t, 61, peakAfter(m, 2*time.Hour), "the spike was not in the last hour")

		c.set(func() { c.leads = false })
		require.Zero(t, peakAfter(m, time.Minute))
		c.set(func() { c.leads = true })
		require.EqualValues(t, 61, peakAfter(m, 2*time.Minute), "nor does a new leader think so")

		c.set(func() { c.peak = 200 * mib })
		require.EqualValues(t, 200, peakAfter(m, time.Minute))
	})
}

func TestMeter_LaterTaskOfAnExecutor(t *testing.T) {
	c := &cluster{
		leads:  true,
		memory: 100 * mib,
		tasks:  map[string][]string{"a": {"one"}},
		later:  map[string]string{"one": "two"},
	}
	withMeter(t, c, func(m *usage.Meter) {
		time.Sleep(time.Minute)
		require.InDelta(t, .5, now(t, m, "two").CPUs, .01)
		hour := m.Hour("two")
		require.InDelta(t, .5, hour.Peak().CPUs, .01)
		_, _, known := m.Latest("one")
		require.False(t, known)
	})
}

func TestMeter_PrunesEndedTasks(t *testing.T) {
	c := &cluster{leads: true, memory: mib, tasks: map[string][]string{"a": {"stays", "ends"}}}
	withMeter(t, c, func(m *usage.Meter) {
		now(t, m, "ends")
		c.set(func() { c.tasks["a"] = []string{"stays"} })
		time.Sleep(time.Minute)
		_, _, known := m.Latest("ends")
		require.False(t, known)
		now(t, m, "stays")

		c.set(func() { c.leads = false })
		time.Sleep(time.Minute)
		_, _, known = m.Latest("stays")
		require.False(t, known, "another scheduler leads")
		c.set(func() { c.requests = nil })
		time.Sleep(time.Hour)
		c.set(func() { require.Empty(t, c.requests, "only the leader sends requests") })
	})
}

// TestMeter_QueriesEachAgentOnce checks that queries are evenly spread, and that an unreachable agent does
// not delay others.
func TestMeter_QueriesEachAgentOnce(t *testing.T) {
	c := &cluster{leads: true, memory: mib, tasks: map[string][]string{}, down: map[string]bool{"host-3": true}}
	for i := range 60 {
		c.tasks[fmt.Sprint("host-", i)] = []string{fmt.Sprint("task-", i)}
	}
	withMeter(t, c, func(m *usage.Meter) {
		time.Sleep(10*time.Minute - time.Second/4) // after the last query of the 20th round
		c.set(func() {
			require.Len(t, c.requests, 60*20)
			for i := 1; i < len(c.requests); i++ {
				require.Equal(t, time.Second/2, c.requests[i].Sub(c.requests[i-1]))
			}
		})
		require.EqualValues(t, 20, m.Failed.Load())
		now(t, m, "task-4")
	})
}

// TestMeter_ClockSetBack covers an agent whose clock jumps.
func TestMeter_ClockSetBack(t *testing.T) {
	c := &cluster{leads: true, memory: mib, tasks: map[string][]string{"a": {"one"}}}
	withMeter(t, c, func(m *usage.Meter) {
		time.Sleep(time.Minute)
		c.set(func() { c.begun = c.begun.Add(90 * time.Second) })
		time.Sleep(2 * time.Minute)
		require.InDelta(t, .5, now(t, m, "one").CPUs, .01)
	})
}

func TestMeter_StretchesTheIntervalForAMillionTasks(t *testing.T) {
	c := &cluster{leads: true, memory: mib, perAgent: 500_000, tasks: map[string][]string{"a": {"one"}, "b": {"two"}}}
	withMeter(t, c, func(m *usage.Meter) {
		time.Sleep(2 * time.Minute)
		c.set(func() { require.Equal(t, 100*time.Second, c.requests[2].Sub(c.requests[0])) })
		require.Equal(t, 2, m.Measured())
	})
}

// The average since its launch says nothing about what a task uses now.
func TestMeter_FirstMeasurementOfAnOldTaskIsTheStartingPoint(t *testing.T) {
	c := &cluster{memory: mib, shared: 2 * mib, tasks: map[string][]string{"a": {"one"}}}
	withMeter(t, c, func(m *usage.Meter) {
		time.Sleep(time.Hour)
		c.set(func() { c.leads = true })
		time.Sleep(2 * time.Second)
		_, _, known := m.Latest("one")
		require.False(t, known)
		time.Sleep(30 * time.Second)
		require.InDelta(t, 0.5, now(t, m, "one").CPUs, 0.01)
		require.EqualValues(t, 3*mib, now(t, m, "one").Memory, "with its shared memory")
	})
}

func TestMeter_TellsMissingStatisticsFromLateOnes(t *testing.T) {
	c := &cluster{leads: true, tasks: map[string][]string{"a": {"one"}}}
	withMeter(t, c, func(m *usage.Meter) {
		require.False(t, m.IsUnreported("one"), "its container may be starting")
		time.Sleep(31 * time.Second)
		require.True(t, m.IsUnreported("one"))
		c.set(func() { c.memory = mib })
		time.Sleep(30 * time.Second)
		require.False(t, m.IsUnreported("one"))
	})
}

func TestMeter_FormerLeaderAbandonsItsRound(t *testing.T) {
	t.Parallel()
	c := &cluster{leads: true, memory: mib, tasks: map[string][]string{"a": {"1"}, "b": {"2"}, "c": {"3"}}}
	withMeter(t, c, func(m *usage.Meter) {
		c.set(func() { c.leads = false })
		time.Sleep(time.Minute)

		c.set(func() { require.Len(t, c.requests, 1, "only the first agent was queried") })
	})
}
