package httpapi_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage"
)

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// withUsage makes the world's agent report that each task uses 10 MiB more than the one before.
func withUsage(w *world) {
	live := func(yield func(*record.Task)) {
		w.engine.View().Tasks("", func(t *record.Task) bool {
			if !t.State.Terminal() {
				yield(t)
			}
			return true
		})
	}
	var queries atomic.Int64
	meter := usage.New(usage.Options{
		Interval: 5 * time.Millisecond, IsLeader: func() bool { return true },
		Agents: func() []*usage.Agent { return []*usage.Agent{{URL: "http://agent", Host: "agent"}} },
		Running: func(task string) *record.Task {
			if t := w.engine.View().Task(task); t == nil || t.State.Terminal() {
				return nil
			}
			return &record.Task{Id: task, LaunchedAt: time.Now().Add(-10 * time.Second).UnixMilli()}
		},
		Transport: roundTrip(func(*http.Request) (*http.Response, error) {
			var entries []string
			n := queries.Add(1)
			live(func(t *record.Task) {
				entries = append(entries,
					fmt.Sprintf(`{"executor_id": %q, "statistics": {"timestamp": %d, "cpus_user_time_secs": %d, "cpus_system_time_secs": %d, "mem_rss_bytes": %d}}`,
						t.Id, 20*n, 4*n, n, (len(entries)+1)*10<<20))
			})
			return &http.Response{
				StatusCode: 200, Body: io.NopCloser(strings.NewReader("[" + strings.Join(entries, ",") + "]")),
			}, nil
		}),
	})
	w.options.Usage = meter
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = meter.Run(ctx)
	}()
	w.Cleanup(func() { cancel(); <-ended })
}

// awaitUsage waits until all matching tasks have been measured.
func (w *world) awaitUsage(f client.UsageFilter, tasks int) *api.UsageReport {
	w.Helper()
	var u *api.UsageReport
	w.eventually("tasks are measured", func() bool {
		var err error
		u, err = w.Usage(context.Background(), f)
		require.NoError(w, err)
		return u.Total.Tasks == tasks
	})
	return u
}

func TestUsage(t *testing.T) { bubble.Run(t, testUsage) }
func testUsage(t *testing.T) {
	w := begin(t, withUsage)
	w.put("web/prod/shop", service)
	w.put("ads/prod/bids", service)
	w.awaitRunning("web/prod/shop", 2)
	w.awaitRunning("ads/prod/bids", 2)

	all := w.awaitUsage(client.UsageFilter{Sort: "memory", Points: true}, 4)
	require.Len(t, all.Items, 4)
	for i := range 3 {
		require.GreaterOrEqual(t, all.Items[i].Now.Memory, all.Items[i+1].Now.Memory, "most first")
	}
	first := all.Items[0]
	require.InDelta(t, .25, first.Now.CPUs, .01, "2.5 s in the 10 s since the launch")
	require.Equal(t, first.Now.Memory, first.Peak.Memory)
	require.Nil(t, first.Now.Disk, "the agent does not measure it")
	require.GreaterOrEqual(t, first.Asked.Memory, 64*api.MiB)
	require.NotNil(t, first.Instance)
	require.NotEmpty(t, first.Points)
	require.NotEmpty(t, first.Host)

	jobs := w.awaitUsage(client.UsageFilter{By: "job", Sort: "memory"}, 4)
	require.Len(t, jobs.Items, 2)
	require.Equal(t, 2, jobs.Items[0].Tasks)
	require.Empty(t, jobs.Items[0].Task)
	require.Equal(t, jobs.Total.Now.Memory, jobs.Items[0].Now.Memory+jobs.Items[1].Now.Memory)

	require.Equal(t, "ads/prod/bids", w.awaitUsage(client.UsageFilter{Team: "ads"}, 2).Items[0].Job)
	require.Equal(t, "web/prod/shop", w.awaitUsage(client.UsageFilter{Job: "web/*/shop"}, 2).Items[0].Job)
	one := w.awaitUsage(client.UsageFilter{Task: first.Task}, 1)
	require.Equal(t, first.Task, one.Items[0].Task)
	require.True(t, w.awaitUsage(client.UsageFilter{Limit: 3}, 4).More)

	w.do("GET", "/v1/usage?sort=network", "").problem(http.StatusUnprocessableEntity)
	w.do("GET", "/v1/usage?job=a/b", "").problem(http.StatusUnprocessableEntity)
}

// TestUsage_Metrics checks that Prometheus can parse the usage of each task.
func TestUsage_Metrics(t *testing.T) { bubble.Run(t, testUsage_Metrics) }
func testUsage_Metrics(t *testing.T) {
	w := begin(t, withUsage)
	w.put("web/prod/shop", service)
	w.awaitRunning("web/prod/shop", 2)
	w.awaitUsage(client.UsageFilter{}, 2)
	a := w.do("GET", "/metrics/tasks", "")
	require.Equal(t, 200, a.status)
	parser := expfmt.NewTextParser(model.UTF8Validation)
	metrics, err := parser.TextToMetricFamilies(strings.NewReader(a.body))
	require.NoError(t, err)
	used := metrics["perigee_task_memory_used_bytes"].GetMetric()
	require.Len(t, used, 2)
	labels := map[string]string{}
	for _, l := range used[1].GetLabel() {
		labels[l.GetName()] = l.GetValue()
	}
	require.Equal(t, "web/prod/shop", labels["job"])
	require.Equal(t, "1", labels["instance_number"])
	require.EqualValues(t, 20<<20, used[1].GetGauge().GetValue())
	require.NotContains(t, metrics, "perigee_task_disk_used_bytes")
}

func TestUsage_CountsUnmeasuredTasks(t *testing.T) { bubble.Run(t, testUsage_CountsUnmeasuredTasks) }
func testUsage_CountsUnmeasuredTasks(t *testing.T) {
	w := begin(t, func(w *world) { w.options.Usage = usage.New(usage.Options{}) })
	w.put("web/prod/shop", service)
	w.awaitRunning("web/prod/shop", 2)
	require.Equal(t, 2, w.awaitUsage(client.UsageFilter{}, 0).Unmeasured)
	require.Zero(t, w.awaitUsage(client.UsageFilter{Team: "ads"}, 0).Unmeasured)
}
